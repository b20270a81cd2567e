//! Tests of the log: its columns, colours and filters.

use std::process::Command;
use std::time::Duration;

use lablog::Columns;
use labrun::log::{old_style, paint};
use labsystem::lab;
use raftapi::ServerId;

#[test]
fn the_log_has_a_column_for_each_server() {
    let columns = Columns { servers: 7, width: 120 };
    let line = |node, text| columns.lay_out(Duration::from_micros(1_840_312), "vote", node, text);
    assert_eq!(line("S0", "asks for votes"), "   1.840312 vote    S0 asks for votes\n");
    assert_eq!(line("S2", "votes for S0"), "   1.840312 vote    |    |    S2 votes for S0\n");
    assert_eq!(line("S2", "S2 votes"), "   1.840312 vote    |    |    S2 votes\n");
    assert_eq!(line("main", "crash S1"), "   1.840312 vote    == crash S1\n");
    assert_eq!(line("C1", "gives up"), "   1.840312 vote    == C1 gives up\n");
    assert_eq!(line("S0", "\x1b[2J\r\x07"), "   1.840312 vote    S0 \\u{1b}[2J \\u{7}\n");
    assert_eq!(line("main", "one\ntwo").lines().count(), 2);
    let long = line("S6", &"words ".repeat(15));
    let lines: Vec<&str> = long.lines().collect();
    assert_eq!(lines.len(), 2, "{long}");
    assert!(lines.iter().all(|line| line.len() <= 120), "{long}");
    assert_eq!(lines[1].find("words"), lines[0].find("S6"), "{long}");
}

#[test]
fn a_line_keeps_its_own_colours() {
    let columns = Columns { servers: 1, width: 60 };
    let line = |text: &str| {
        let lines = columns.lay_out(Duration::ZERO, "vote", "S0", &text.replace('^', "\x1b"));
        lines.lines().map(|line| line[20..].replace('\x1b', "^")).collect::<Vec<_>>()
    };
    assert_eq!(line("^[1;32mS0 wins^[0m T1"), ["^[1;32mS0 wins^[0m T1"]);
    assert_eq!(line("^[38:5:9m never reset"), ["S0^[38:5:9m never reset^[0m"]);
    assert_eq!(line("^[2J^]0;title ^[31"), [r"S0 \u{1b}[2J\u{1b}]0;title \u{1b}[31"]);

    // Codes take no room, are never cut, and continue on the next line.
    let [fits, full] = [37, 40].map(|length| "x".repeat(length));
    assert_eq!(line(&format!("^[31m{fits}^[0m")), [format!("S0 ^[31m{fits}^[0m")]);
    assert_eq!(
        line(&format!("{fits}^[31myyyz\nend^[0m")),
        ["S0", &format!("{fits}^[31myyy^[0m"), "^[31mz^[0m", "^[31mend^[0m"]
    );
    assert_eq!(line(&format!("{full}^[0m")), ["S0", &format!("{full}^[0m")]);
}

#[test]
fn lines_of_older_guides_are_understood() {
    let read = |text| old_style(text).map(|(topic, server, text)| (topic, server, text.to_owned()));
    let vote = Some(("vote".to_owned(), 1, "asks for votes in 4".to_owned()));
    assert_eq!(read("001280 VOTE S1 asks for votes in 4"), vote);
    assert_eq!(read("1.280 VOTE S1: asks for votes in 4"), vote);
    for other in
        ["asks for votes in 4", "001280 asks S1 for votes", "VOTE S1 asks", "12 VOTE C1 asks"]
    {
        assert_eq!(read(other), None, "{other}");
    }
}

#[test]
fn a_topic_has_one_colour() {
    assert_eq!(
        paint("crash S1\nagain\n", "fault"),
        "\x1b[31mcrash S1\x1b[0m\n\x1b[31magain\x1b[0m\n"
    );
    assert_eq!(paint("x\n", "vote"), paint("x\n", "vote"));
    assert_ne!(paint("x\n", "vote"), paint("x\n", "elect"));
}

/// Without `LAB_LOG` a line is not even formatted.
#[test]
fn nothing_is_formatted_when_nobody_listens() {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["tester::logs::logs_what_must_not_be_formatted", "--exact", "--ignored"]);
    let output = command.env_remove("LAB_LOG").env_remove("LAB_LOG_FILE").output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
}

#[test]
#[ignore = "it is run by another"]
fn logs_what_must_not_be_formatted() {
    struct Never;
    impl std::fmt::Debug for Never {
        fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            panic!("it was formatted");
        }
    }
    let outcome = labrt::sim::run(labrt::sim::Config::with_seed(1), || {
        tracing::error!(target: "vote", "{:?}", Never);
        labrt::println!("000000 VOTE S1 {:?}", Never);
    });
    outcome.result.unwrap();
}

/// Logs lines in the style of older guides, and with `tracing`. Run by the test below.
#[test]
#[ignore = "it is run by another"]
fn logs_on_purpose() {
    lab("self", "a log").ignored().run(|cluster| {
        labrt::println!("000012 VOTE S1 asks for votes in {}", 4);
        labrt::println!("000012 VOTE S2 grants one");
        tracing::info!(target: "vote", "counts them");
        tracing::info!("000013 TERM S1 is in 4");
        cluster.disconnect(ServerId(1));
    });
}

/// `LAB_LOG` selects lines by topic and by server, even those in the old style; `LAB_LOG_FILE` receives them.
#[test]
fn the_log_is_filtered_and_goes_to_a_file() {
    let scratch = tempfile::tempdir().unwrap();
    let file = scratch.path().join("run.log");
    let log = |topics: &str| {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["tester::logs::logs_on_purpose", "--exact", "--ignored"]);
        command.env("LAB_SEED", "1").env("LAB_LOG", topics).env("LAB_LOG_FILE", &file);
        assert!(command.output().unwrap().status.success());
        let text = std::fs::read_to_string(&file).unwrap();
        let words = |line: &str| line[12..].split_whitespace().collect::<Vec<_>>().join(" ");
        text.lines().skip(1).map(words).collect::<Vec<_>>()
    };
    assert_eq!(log("vote@S1,term"), ["vote | S1 asks for votes in 4", "term | S1 is in 4"]);
    assert_eq!(
        log("vote"),
        ["vote | S1 asks for votes in 4", "vote | | S2 grants one", "vote == counts them"]
    );
}
