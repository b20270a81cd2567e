//! `SystemTime`: each machine has its own date.

use labrt::node::Node;
use labrt::sim::{self, Config, run};
use labrt::time::{Duration, SystemTime, sleep};

use crate::{for_many_seeds, really};

const SECOND: Duration = Duration::from_secs(1);

fn date(node: &Node) -> SystemTime {
    node.run(SystemTime::now).expect("it is alive")
}

fn distance(one: SystemTime, other: SystemTime) -> Duration {
    one.max(other).duration_since(one.min(other)).expect("they are in order")
}

#[test]
fn the_seed_and_the_machine_decide_the_date() {
    let dates = |seed, names: [&'static str; 2]| {
        let read = move || names.map(|name| date(&Node::new(name)));
        run(Config::with_seed(seed), read).result.unwrap()
    };
    let [first, second] = dates(1, ["S0", "S1"]);
    assert_eq!(dates(1, ["S1", "S0"]), [second, first]);
    assert!(first != second && distance(first, second) < SECOND);
    assert_ne!(dates(2, ["S0", "S1"])[0], first);
}

#[test]
fn two_readings_are_never_equal() {
    for_many_seeds(|| {
        let node = Node::new("S0");
        let readings = [date(&node), date(&node), date(&Node::new("S0"))];
        assert!(readings.is_sorted_by(|earlier, later| earlier < later));
    });
}

#[test]
fn the_date_follows_the_clock_and_survives_a_restart() {
    for_many_seeds(|| {
        for rate in [0.5, 2.0] {
            let node = Node::new("S0");
            let began = date(&node);
            node.set_clock_rate(rate);
            sleep(10 * SECOND);
            let before = date(&node);
            assert!(distance(before, began + SECOND.mul_f64(10.0 * rate)) < crate::MS);
            node.kill();
            let after = date(&Node::new("S0"));
            assert!(before < after && after < before + crate::MS);
        }
    });
}

#[test]
fn observing_does_not_change_the_date() {
    let second_reading = |observes: bool| {
        let read = move || {
            observes.then(|| sim::observe(SystemTime::now).unwrap());
            SystemTime::now()
        };
        run(Config::with_seed(1), read).result.unwrap()
    };
    assert_eq!(second_reading(true), second_reading(false));
}

#[test]
fn the_date_is_real_in_real_time() {
    let real = SystemTime::from(std::time::SystemTime::now());
    for date in [SystemTime::now(), really(SystemTime::now)] {
        assert!(distance(date, real) < crate::LONG);
    }
}
