//! Tests of the environment variables.

use std::time::Duration;

use labrt::sim::{Backend, Engine};
use labrun::{Seed, Seeds, Settings, Topics};

use crate::child::{GRADED, run};

fn settings(variables: &[(&str, &str)]) -> Result<Settings, String> {
    let variables = variables.iter().map(|&(name, value)| (name.to_owned(), value.to_owned()));
    Settings::read(variables)
}

#[test]
fn settings_have_defaults() {
    let read = settings(&[("LAB_SEED", ""), ("LAB_LOG", "")]).unwrap();
    assert_eq!(read.seeds, Seeds::Derived(10));
    assert_eq!((read.records, read.log, read.check_determinism), (None, None, false));
}

#[test]
fn a_seed_is_hexadecimal_or_decimal() {
    for text in ["0x5eed", "0X5EED", "24301"] {
        let read = settings(&[("LAB_SEED", text), ("LAB_RUNS", "3")]).unwrap();
        assert_eq!(read.seeds, Seeds::One(Seed(0x5eed)));
        assert_eq!(read.seeds_of("any").collect::<Vec<_>>(), [Seed(0x5eed)]);
    }
}

#[test]
fn a_wrong_value_is_named() {
    let seed = "expected a seed in hexadecimal (0x5eed) or decimal (24301)";
    let log = "expected topics, servers, or both, as in `vote,fault@S1,@S2`; or `all`";
    let wrong = [
        ("LAB_SEED", "zz", seed),
        ("LAB_SEED", "0x", seed),
        ("LAB_SEED", "0x+5", seed),
        ("LAB_SEED", "-1", seed),
        ("LAB_SEED", "5eed", seed),
        ("LAB_LOG", "vote@", log),
        ("LAB_LOG", "vote,,fault", log),
        ("LAB_LOG", "@", log),
        ("LAB_RUNS", "abc", "expected a number of seeds, 1 or more"),
        ("LAB_RUNS", "0", "expected a number of seeds, 1 or more"),
        ("LAB_RUNS", "4000000000", "a test runs at most 100000000 seeds"),
        ("LAB_CHECK", "all", "expected `determinism`"),
        ("LAB_SUPERVISOR", "3", "expected `stdin` or `session`"),
        ("LAB_CLOCK", "wall", "expected `real` or `virtual`"),
        ("LAB_BACKEND", "fibers", "expected `coroutines` or `threads`"),
        ("LAB_SEARCH", "0", "expected a number of runs, 1 or more"),
        ("LAB_DEVIATIONS", "few", "expected the maximum number of forced choices"),
        ("LAB_SHRINK", "0", "expected `yes`, `no`, or a number of seconds"),
        ("LAB_TRACE", "sometimes", "expected `failures`, `always` or `never`"),
        ("LAB_VIEW", "off", "expected `yes`, `no-log`, `no` or `strict`"),
    ];
    for (variable, value, accepted) in wrong {
        let error = settings(&[(variable, value)]).unwrap_err();
        assert_eq!(error, format!("invalid {variable} `{value}`: {accepted}"));
    }
    let error = settings(&[("LAB_SUPERVISOR", "stdin"), ("LAB_REPLAY", "f")]).unwrap_err();
    assert_eq!(
        error,
        "invalid LAB_REPLAY `f`: with LAB_SUPERVISOR, the supervisor selects the runs"
    );
}

#[test]
fn the_manual_has_every_variable() {
    let manual = include_str!("../../../docs/variables.md");
    for variable in labsupervisor::variables::VARIABLES {
        assert!(manual.contains(&format!("`{}=", variable.name)), "{}", variable.name);
    }
}

#[test]
fn an_unknown_name_is_named() {
    let meant = [
        ("LAB_SEEDS", "LAB_SEED"),
        ("LAB_RUN", "LAB_RUNS"),
        ("LAB_LOGFILE", "LAB_LOG_FILE"),
        ("LAB_REPLY", "LAB_REPLAY"),
        ("LAB_TARCE", "LAB_TRACE"),
    ];
    for (name, meant) in meant {
        let error = settings(&[("LAB_RUNS", "3"), (name, "7")]).unwrap_err();
        assert_eq!(error, format!("invalid {name} `7`: unknown variable; did you mean {meant}?"));
    }
    let error = settings(&[("LAB_MACHINES", "7")]).unwrap_err();
    assert_eq!(
        error,
        "invalid LAB_MACHINES `7`: unknown variable; unset it, or use one of \
         LAB_BACKEND, LAB_CHECK, LAB_CLOCK, \
         LAB_CORPUS, LAB_DEVIATIONS, LAB_GUIDE, LAB_HUNT, LAB_ISOLATE, LAB_LOG, LAB_LOG_FILE, \
         LAB_RECORDS, LAB_REMEMBER, LAB_REPLAY, LAB_RUNS, LAB_SCHEDULE, LAB_SEARCH, \
         LAB_SEED, LAB_SHRINK, LAB_SPEC, LAB_STOP, LAB_SUPERVISOR, LAB_TESTS, LAB_TRACE, LAB_VIEW, \
         LAB_WHEN"
    );
    // Variables with another prefix are ignored, and so are empty ones.
    settings(&[("LABEL", "7"), ("SLAB_SEEDS", "7"), ("LAB_SEEDS", "")]).unwrap();
}

#[test]
fn a_variable_that_is_not_understood_fails_a_test() {
    for (name, value) in [("LAB_SEEDS", "3"), ("LAB_VIEW", "off")] {
        let mut command = GRADED.command();
        command.args(["raft_3A::initial_election", "--exact", "--nocapture"]);
        let output = run(command.env(name, value));
        let printed = String::from_utf8_lossy(&output.stderr);
        let said = format!("error: invalid {name} `{value}`: ");
        assert!(printed.starts_with(&said), "{printed}");
    }
}

/// On the wall clock a test runs once by default, and its runs cannot be compared.
#[test]
fn the_real_clock_changes_what_makes_sense() {
    let read = settings(&[("LAB_CLOCK", "real")]).unwrap();
    assert_eq!((read.engine, read.seeds), (Engine::Real, Seeds::Derived(1)));
    let read = settings(&[("LAB_CLOCK", "real"), ("LAB_RUNS", "3")]).unwrap();
    assert_eq!(read.seeds, Seeds::Derived(3));
    let error = settings(&[("LAB_CLOCK", "real"), ("LAB_CHECK", "determinism")]).unwrap_err();
    assert!(error.ends_with("runs on the wall clock are never deterministic"), "{error}");
    assert_eq!(settings(&[("LAB_BACKEND", "threads")]).unwrap().backend, Backend::Threads);
}

#[test]
fn topics_are_a_list_or_all() {
    let read = |value| settings(&[("LAB_LOG", value)]).unwrap().log.unwrap().topics;
    assert!(read("vote, rpc").include("vote", &[]) && read("vote, rpc").include("rpc", &[]));
    assert!(read("vote,all").include("rpc", &[]));
    assert!(!read("vote").include("rpc", &[]) && !read("vote").may_include("rpc"));
    assert!(read("VOTE").include("vote", &[]), "as older guides write it");
    // With a file for the log and no topics, everything is logged.
    let log = settings(&[("LAB_LOG_FILE", "run.log")]).unwrap().log.unwrap();
    assert_eq!((log.topics, log.file), (Topics::all(), Some("run.log".into())));
}

#[test]
fn a_topic_may_be_of_one_server() {
    let read = |value| settings(&[("LAB_LOG", value)]).unwrap().log.unwrap().topics;
    let topics = read("vote@S1,fault,@S2");
    assert!(topics.include("vote", &["S1"]) && !topics.include("vote", &["S0"]));
    assert!(topics.include("fault", &["main"]) && topics.include("apply", &["S2"]));
    // A message concerns both of its ends.
    assert!(
        read("rpc@S1").include("rpc", &["S0", "S1"]) && !read("rpc@S1").include("rpc", &["S0"])
    );
    assert!(read("all@S1").include("rpc", &["S1"]) && !read("all@S1").include("rpc", &["S0"]));
}

#[test]
fn shrinking_is_off_in_batch_and_debugging_modes() {
    let shrink = |variables: &[(&str, &str)]| settings(variables).unwrap().shrink;
    let usual = Some(Settings::ANALYSIS);
    assert_eq!((shrink(&[]), shrink(&[("LAB_SEED", "1")])), (usual, usual));
    let busy = [
        ("LAB_RUNS", "9"),
        ("LAB_RECORDS", "f"),
        ("LAB_LOG", "all"),
        ("LAB_CLOCK", "real"),
        ("LAB_SUPERVISOR", "stdin"),
    ];
    for busy in busy {
        assert_eq!(shrink(&[busy]), None);
        assert_eq!(settings(&[busy]).unwrap().when, None);
        let is_possible = !["LAB_CLOCK", "LAB_SUPERVISOR"].contains(&busy.0);
        assert_eq!(shrink(&[busy, ("LAB_SHRINK", "yes")]), usual.filter(|_| is_possible));
    }
    assert_eq!(shrink(&[("LAB_SHRINK", "no")]), None);
    assert_eq!(shrink(&[("LAB_SHRINK", "60")]), Some(Duration::from_mins(1)));
}

/// The seeds of a test never change, so that a report can be repeated next year.
#[test]
fn seeds_follow_from_the_name() {
    let settings = settings(&[("LAB_RUNS", "3")]).unwrap();
    let seeds: Vec<String> =
        settings.seeds_of("raft_3A::re_election").map(|seed| seed.to_string()).collect();
    assert_eq!(seeds, ["0x8dd5454f", "0xc0630b6f", "0xb0083e8d"]);
    assert_ne!(Seed::derived("a", 0), Seed::derived("b", 0));
}
