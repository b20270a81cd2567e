use labrpc::MessageKind::Request;
use labrt::sim::{self, Config};
use labtester::forced::Choice::{Cut, Hold, Isolate, Rejoin};

use super::*;

/// A time at which every outage that began at time zero is still in effect.
const SOON: Duration = Duration::from_millis(100);

/// Applies each `(choice, from, to)` at time zero, and returns the resulting outages. Each `choice` is a fault that is
/// triggered by a request from server `from` to server `to`.
fn after(choices: &'static [(Choice, usize, usize)]) -> Outages {
    let choose = move || {
        let mut outages = Outages::default();
        for &(choice, from, to) in choices {
            let (from, to) = (ServerId(from), ServerId(to));
            let what = Trigger::Message { kind: Request, method: "", from, to };
            outages.choose(choice, what, Duration::ZERO);
        }
        outages
    };
    sim::run(Config::with_seed(1), choose).result.unwrap()
}

/// Lists the links in a cluster of three that would lose (`0x1`) or delay (`0~1`) a message sent at `now`.
fn links(outages: &Outages, now: Duration) -> Vec<String> {
    let describe = |(from, to)| match outages.decide(ServerId(from), ServerId(to), now)? {
        Decision::Lost => Some(format!("{from}x{to}")),
        Decision::Late(_) => Some(format!("{from}~{to}")),
        Decision::Default => None,
    };
    [(0, 1), (1, 0), (0, 2), (2, 0), (1, 2), (2, 1)].into_iter().filter_map(describe).collect()
}

#[test]
fn a_cut_fails_one_direction_for_a_while() {
    let outages = after(&[(Cut, 0, 1)]);
    assert_eq!(links(&outages, SOON), ["0x1"]);
    assert!(links(&outages, outages.end().unwrap()).is_empty());
}

#[test]
fn held_messages_arrive_afterwards_and_in_order() {
    let outages = after(&[(Hold, 0, 1)]);
    assert_eq!(links(&outages, SOON), ["0~1", "1~0", "1~2", "2~1"]);
    let arrival = |sent| match outages.decide(ServerId(0), ServerId(1), sent) {
        Some(Decision::Late(delay)) => Some(sent + delay),
        _ => None,
    };
    assert!(outages.end() < arrival(SOON / 2) && arrival(SOON / 2) < arrival(SOON));
}

#[test]
fn rejoining_ends_only_the_servers_own_isolation() {
    let outages = after(&[(Isolate, 0, 1), (Isolate, 2, 1), (Cut, 0, 1), (Rejoin, 0, 1)]);
    assert_eq!(links(&outages, SOON), ["0x1", "0x2", "2x0", "1x2", "2x1"]);
}

#[test]
fn a_hold_does_not_get_messages_past_an_isolation() {
    let outages = after(&[(Hold, 0, 1), (Isolate, 0, 2)]);
    assert_eq!(links(&outages, SOON), ["0x1", "1x0", "0x2", "2x0", "1~2", "2~1"]);
}
