//! Tests of shrinking: the same result on any machine, shorter waits, an interrupt, and faults that a scenario expects.

use std::io::Read as _;
use std::process::Command;
use std::sync::Arc;
use std::{env, fs};

use labrpc::Service;
use labrun::{Test, artefact_folder};
use labworld::{Env, Failure, Group, Running, World};

use super::screen::{screen, start};
use super::{S0, S1, ms};
use crate::child::{command, words};

fn two_servers(world: &World) -> Group {
    world.start_group("", 2, |_: Env| -> Arc<dyn Running> { Arc::new(Service::new()) })
}

/// Crashes S0 in each round, and returns how many of these crashes have happened.
fn crash_often(world: &World, rounds: usize) -> usize {
    let servers = two_servers(world);
    let crash = |_: &usize| {
        servers.crash(S0);
        world.sleep(ms(1000));
        let is_down = servers.node_if_up(S0).is_none();
        servers.bring_up(S0);
        is_down
    };
    (0..rounds).filter(crash).count()
}

mod failing {
    use super::{Failure, S1, Test, crash_often, ms, two_servers};

    #[test]
    #[ignore = "it fails on purpose"]
    fn breaks_a_rule() {
        Test::new("", "three crashes").run(|world| {
            if crash_often(world, 20) >= 3 {
                Failure::safety("a rule")
                    .observed(format!("{} s", labrt::sim::elapsed().as_secs()))
                    .always()
                    .raise();
            }
        });
    }

    #[test]
    #[ignore = "it fails on purpose"]
    fn describes_its_faults() {
        Test::new("", "one crash too many").run(|world| {
            *world.measures().environment.lock() = Some("two crashes".to_owned());
            let servers = two_servers(world);
            servers.servers().for_each(|server| servers.crash(server));
            if !servers.is_running(S1) {
                Failure::liveness("a rule")
                    .expected(servers.circumstances("while both are down"))
                    .raise();
            }
        });
    }

    #[test]
    #[ignore = "it fails on purpose"]
    fn keeps_a_command() {
        Test::new("", "two commands").run(|world| {
            world.client().operation("optional", || ());
            world.client().unshrinkable().operation("needed", || ());
            Failure::safety("a rule").always().raise();
        });
    }

    #[test]
    #[ignore = "it fails on purpose"]
    fn asserts() {
        Test::new("", "three crashes").run(|world| assert!(crash_often(world, 20) < 3));
    }

    #[test]
    #[ignore = "it fails on purpose"]
    fn expects_a_crash() {
        Test::new("", "a crash is noticed").run(|world| {
            let servers = two_servers(world);
            servers.crash(S1);
            let detector_works = false;
            assert!(detector_works && servers.node_if_up(S1).is_none());
        });
    }

    #[test]
    #[ignore = "it fails on purpose"]
    fn takes_long() {
        Test::new("", "many crashes")
            .time_limit(ms(10_000_000))
            .run(|world| assert!(crash_often(world, 5000) < 2000));
    }
}

fn failing(mut program: Command, name: &str) -> Command {
    program.args([&format!("shrinking::failing::{name}"), "--ignored", "LAB_WHEN=no"]);
    program
}

fn this_program() -> Command {
    command(env::current_exe().unwrap())
}

#[test]
fn waits_are_shortened_if_the_rule_holds_in_every_run() {
    let text = words(&screen(failing(this_program(), "breaks_a_rule")));
    assert!(
        text.contains("shrunk 20 faults to 3 (") && text.contains("a rule observed 2 s"),
        "{text}"
    );
}

#[test]
fn a_fault_that_is_gone_is_not_described() {
    let mut test = failing(this_program(), "describes_its_faults");
    test.env("LAB_SHRINK", "no");
    assert!(words(&screen(test)).contains("expected while both are down"));
    let text = words(&screen(failing(this_program(), "describes_its_faults")));
    assert!(text.contains("expected while S0 is up and connected; S1 is down"), "{text}");
    assert!(text.contains("setup before shrinking, two crashes"), "{text}");

    let file = text.split(' ').find_map(|word| word.strip_prefix("LAB_REPLAY=")).unwrap();
    let mut replay = failing(this_program(), "describes_its_faults");
    replay.env("LAB_REPLAY", file);
    let text = words(&screen(replay));
    assert!(text.contains("setup before shrinking, two crashes"), "{text}");
}

#[test]
fn commands_that_cannot_be_omitted_are_counted() {
    let text = words(&screen(failing(this_program(), "keeps_a_command")));
    assert!(text.contains("shrunk 2 commands to 1 ("), "{text}");
}

/// The file must never be rewritten: it shows that version 3 of the format still opens.
#[test]
fn a_file_with_short_waits_repeats_its_run() {
    let mut test = failing(this_program(), "breaks_a_rule");
    test.env("LAB_REPLAY", "staff/stored/short-waits-3.replay");
    let text = words(&screen(test));
    assert!(text.contains("a rule observed 2 s"), "{text}");
}

#[test]
fn an_assertion_keeps_its_faults_only_if_it_fails_without_them() {
    let text = words(&screen(failing(this_program(), "asserts")));
    assert!(text.contains("shrunk 20 faults to 3 ("), "{text}");
    let text = words(&screen(failing(this_program(), "expects_a_crash")));
    assert!(
        text.contains("also fails without any fault") && !text.contains("LAB_REPLAY"),
        "{text}"
    );
}

#[cfg(target_os = "linux")]
#[test]
fn the_report_does_not_depend_on_the_cores() {
    let report = |program| {
        let mut test = failing(program, "takes_long");
        test.env("LAB_TRACE", "never");
        screen(test).split_once("\n---- ").unwrap().1.to_owned()
    };
    let mut on_one_core = command("taskset");
    on_one_core.args(["-c", "0"]).arg(env::current_exe().unwrap());
    let usual = report(this_program());
    assert!(usual.contains("runs, stopped early)"), "{usual}");
    assert_eq!(report(on_one_core), usual);
}

#[test]
fn a_rerun_repeats_its_report_and_the_long_searches_are_offered() {
    let report = |variables: &str| {
        let mut test = command(env::current_exe().unwrap());
        test.args(["shrinking::failing::takes_long", "--ignored", "LAB_TRACE=never"]);
        test.args(variables.split_whitespace());
        words(screen(test).split_once("\n---- ").unwrap().1)
    };
    let variables = |report: &str, label| {
        let (_, command) = report.split_once(&format!(" {label} LAB_")).unwrap();
        format!(
            "LAB_{}",
            command.split_once(" cargo test").unwrap().0.trim_end_matches([' ', '\\'])
        )
    };
    let first = report("");
    assert!(first.contains("runs, stopped early)"), "{first}");
    let rerun = variables(&first, "rerun");
    assert_eq!(variables(&first, "dig deeper"), format!("LAB_SHRINK=10 LAB_WHEN=yes {rerun}"));
    assert_eq!(report(&rerun), first);

    let unshrunk = report("LAB_RUNS=3");
    assert_eq!(variables(&unshrunk, "dig deeper"), variables(&first, "dig deeper"));
    assert_eq!(report(&variables(&unshrunk, "rerun")), unshrunk);

    let longer = report("LAB_SHRINK=2");
    assert_eq!(variables(&longer, "rerun"), format!("LAB_SHRINK=2 {rerun}"));
    assert_eq!(variables(&longer, "dig deeper"), format!("LAB_SHRINK=12 LAB_WHEN=yes {rerun}"));
}

#[test]
fn a_search_is_not_offered_once_it_has_run() {
    let report = |when| {
        let mut test = failing(this_program(), "keeps_a_command");
        test.arg(when);
        words(&screen(test))
    };
    assert!(report("LAB_WHEN=").contains("dig deeper LAB_WHEN=yes LAB_SEED="));
    assert!(!report("LAB_WHEN=1").contains("dig deeper"));
}

#[cfg(unix)]
#[test]
#[expect(clippy::disallowed_methods, reason = "it waits for another process")]
fn an_interrupt_keeps_the_best_run() {
    let file = artefact_folder().join("tester.shrinking.failing.takes_long-0x1.replay");
    let mut test = failing(this_program(), "takes_long");
    test.env("LAB_SEED", "1").env("LAB_SHRINK", "yes");
    let _ = fs::remove_file(&file);
    let (mut child, mut output) = start(test);
    // By the second file, the supervisor has heard of the first.
    for _ in 0..2 {
        while fs::remove_file(&file).is_err() {
            assert!(child.try_wait().unwrap().is_none());
            std::thread::sleep(ms(5));
        }
    }
    Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap();
    let mut text = String::new();
    output.read_to_string(&mut text).unwrap();
    assert!(!child.wait().unwrap().success());
    assert!(
        text.contains("shrunk     5000 faults to 20") && text.contains("replay     LAB_REPLAY="),
        "{text}"
    );
}
