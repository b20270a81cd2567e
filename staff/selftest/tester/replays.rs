//! Tests of failing runs that are shrunk, and repeated from a file.

use std::process::Output;
use std::time::Duration;

use labrun::Replay;
use labsystem::lab;
use labtester::Cluster;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::child::{GRADED, fails, report, root, run, unwrapped};

/// Returns the rest of the line that begins with this label.
fn line(output: &Output, label: &str) -> String {
    let printed = String::from_utf8_lossy(&output.stdout);
    let found = printed.lines().find_map(|line| line.trim_start().strip_prefix(label));
    found.unwrap_or_else(|| panic!("no {label} in:\n{printed}")).trim().to_owned()
}

/// Servers crash right after a save, and then a majority is disconnected.
#[test]
fn crashes_at_saves_are_left_out_as_a_whole() {
    let lab = lab("self", "crashes at saves");
    let output = fails(lab, &[("LAB_SHRINK", "60")], |cluster| {
        let nemesis = cluster.crash_at_saves(0.3);
        for _ in 0..20 {
            for server in cluster.servers() {
                cluster.start(server, &cluster.command());
            }
            cluster.sleep(Duration::from_millis(100));
        }
        drop(nemesis);
        cluster.expect_agreement_of(3);
        lose_a_majority(cluster);
    });
    let shrunk = line(&output, "shrunk ");
    let (from, _) = shrunk.split_once(" faults to 2 (").unwrap_or_else(|| panic!("{shrunk}"));
    assert!(from.parse::<u32>().unwrap() > 5, "{shrunk}");
}

/// The run is lost when the scenario tosses a coin, seconds before it fails.
#[test]
fn the_report_says_when_the_run_was_lost() {
    let output =
        fails(lab("self", "a coin"), &[("LAB_WHEN", "600"), ("LAB_RUNS", "100")], |cluster| {
            let mut rng = cluster.rng("coin");
            cluster.sleep(Duration::from_micros(1_234_500).saturating_sub(labrt::sim::elapsed()));
            if rng.random_bool(0.2) {
                lose_a_majority(cluster);
            }
        });
    let lost = line(&output, "lost ");
    assert!(lost.starts_with("from 1.234 s to 1.235 s, "), "{lost}");
    assert!(lost.contains("% to 100 %: a fault"), "{lost}");
}

#[test]
fn a_search_for_the_trigger_says_if_it_finds_none() {
    let output = fails(lab("self", "no coin"), &[("LAB_WHEN", "yes")], |cluster| {
        cluster.sleep(Duration::from_secs(1));
        lose_a_majority(cluster);
    });
    let lost = line(&output, "lost ");
    assert!(lost.starts_with("unknown: the search found no single event"), "{lost}");
}

fn lose_a_majority(cluster: &Cluster) {
    cluster.disconnect(ServerId(0));
    cluster.disconnect(ServerId(2));
    cluster.expect_agreement_on(&cluster.command(), 2, Duration::from_secs(2));
}

/// A run that fails because of the last two of twelve faults is shrunk to these two, and the replay file repeats it.
#[test]
fn a_failing_run_is_reduced_and_can_be_replayed() {
    let fail = |variables: &[(&str, &str)]| {
        fails(lab("self", "two faults").unreliable(), variables, |cluster| {
            let mut rng = cluster.rng("victims");
            for round in 0..9 {
                let victim = ServerId(rng.random_range(0..3));
                if round % 3 == 0 {
                    cluster.restart(victim);
                } else {
                    cluster.disconnect(victim);
                }
                cluster.connect(victim);
                cluster.expect_agreement_of(2);
            }
            lose_a_majority(cluster);
        })
    };
    let output = fail(&[("LAB_SHRINK", "60")]);
    let shrunk = line(&output, "shrunk ");
    assert!(shrunk.starts_with("12 faults to 2, "), "{shrunk}");
    assert!(shrunk.contains(" lost, late or repeated messages to 0 ("), "{shrunk}");

    let replay = line(&output, "replay ");
    let file = replay.strip_prefix("LAB_REPLAY=").unwrap().split(' ').next().unwrap();
    let file_text = std::fs::read_to_string(root().join(file)).unwrap();
    let faults: Vec<&str> = file_text.lines().filter(|line| line.starts_with("fault ")).collect();
    assert_eq!(faults.len(), 2, "{file_text}");
    assert!(faults[0].starts_with("fault   disconnect 7 ") && faults[0].contains(" # S0, at "));
    assert!(faults[1].starts_with("fault   disconnect 8 ") && faults[1].contains(" # S2, at "));
    let replay: Replay = file_text.parse().unwrap();
    assert_eq!(replay.fails, "no agreement");

    let report = unwrapped(&report(&fail(&[("LAB_REPLAY", file)])));
    assert!(report.starts_with("no agreement\n"), "{report}");
    assert!(report.contains(&format!("rerun      LAB_REPLAY={file} cargo test ")), "{report}");

    // The file can be replayed only by its own test.
    let other = ["raft_3A::initial_election", "--exact"];
    let refused = run(GRADED.command().args(other).env("LAB_REPLAY", file));
    let printed = String::from_utf8_lossy(&refused.stdout);
    let expected =
        format!("LAB_REPLAY={file} was recorded for {}: cargo test {0} -- --exact", replay.test);
    assert!(printed.contains(&expected), "{printed}");
}

/// Runs a file with these bytes as `raft_3A::re_election`, which must pass, and returns all that was printed.
fn replayed(name: &str, contents: &[u8]) -> String {
    let file = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::write(&file, contents).unwrap();
    let output = GRADED
        .command()
        .args(["raft_3A::re_election", "--exact"])
        .env("LAB_REPLAY", file)
        .output()
        .unwrap();
    let printed = crate::child::on_one_line(output);
    assert!(printed.contains("1 passed"), "{printed}");
    printed
}

#[test]
fn a_replay_says_if_its_run_is_not_the_one_in_the_file() {
    let with = |lines: &str| {
        let text = format!("version 1\ntest raft_3A::re_election\nseed 1\ncommand all\n{lines}");
        replayed("misfit.replay", text.as_bytes())
    };
    assert!(!with("fault all").contains("warning"));
    assert!(with("fault all\nfails x").contains("did not recur, but the file has too few details"));
    assert!(
        with("fault all\nfault crash 99")
            .contains("no longer matches this run: `crash 99` did not happen")
    );
    assert!(with("fault all\nchoice 3 lose").contains("`3 lose` did not happen"));

    let moved = with("fault all\nfault disconnect 1 # S0, at 99.000 s");
    let (_, now) =
        moved.split_once("`disconnect 1` was \"S0, at 99.000 s\", and is now \"").unwrap();
    let (now, _) = now.split_once('"').unwrap();
    let same = with(&format!("fault all\nfault disconnect 1 # {now}\nfails x"));
    assert!(same.contains("(x) did not recur, although all its events happened"), "{same}");
    let other_server = with(&format!("fault all\nfault disconnect 1 # S9{}", &now[2..]));
    assert!(other_server.contains("no longer matches"), "{other_server}");
}

#[test]
fn a_replay_may_be_edited_by_hand() {
    let clean = "version 1\ntest raft_3A::re_election\nseed 0x1f\nfault disconnect 1\ncommand all\nmessage S1>S2 reply 4";
    let edited = "\u{feff}Version\t1\r\n\r\n  test raft_3A::re_election \r\nSEED 31\r\nfault\tDisconnect\t1\r\n\
                  command ALL # é\r\nmessage S1 > S2  Reply 4";
    assert_eq!(edited.parse::<Replay>().unwrap(), clean.parse().unwrap());
    replayed(
        "utf-16.replay",
        &edited.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
    );

    let error = format!("{clean}\nseed 2").parse::<Replay>().unwrap_err();
    assert_eq!(error, "line 7 has a second seed, after 0x1f: a replay file describes only one run");
}

/// The runs in `tests/replays`, which failed once, must pass.
#[test]
fn kept_runs_pass() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/replays");
    let mut runs = 0;
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|ending| ending != "replay") {
            continue;
        }
        let text = std::fs::read_to_string(&path).unwrap();
        let replay: Replay = text.parse().unwrap_or_else(|e| panic!("{}: {e}", path.display()));
        let mut command = GRADED.command();
        command.args([replay.test.as_str(), "--exact"]).env("LAB_REPLAY", &path);
        let output = command.output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{}:\n{printed}", path.display());
        assert!(printed.contains("1 passed"), "no test is called {}", replay.test);
        runs += 1;
    }
    assert!(runs > 0, "no run is kept in {folder}");
}

#[test]
fn a_replay_is_text() {
    let text = "\
version 1
test    raft_3C::figure_8
seed    0x5eed
fails   two leaders in one term
fault   crash 17
fault   disconnect 2
command all
message S1>S2 request 44
message S2>S1 reply 7
choice  3 deafen
choice  17 restart
";
    let replay: Replay = text.parse().unwrap();
    assert_eq!(replay.to_string(), text);
    let commented =
        text.replace("crash 17", "crash 17   # S2, at 3.214 s").replace("all", "  all  ");
    assert_eq!(commented.parse(), Ok(replay));

    let error = |text: &str| text.parse::<Replay>().unwrap_err();
    let a_fault = "expected `all`, or a verb and a number, such as `crash 17`";
    let a_message = "expected `all`, or a link, a kind and a number, such as `S1>S2 request 44`";
    let a_choice = "expected a choice point's number and its outcome, such as `17 lose`";
    let a_line = "expected version, test, seed, fails, fault, command, message or choice";
    let wrong = [
        ("fault   crash 17", "fault crash", a_fault),
        ("fault   crash 17", "fault agree 3", a_fault),
        ("command all", "command", "expected `all`, or a verb and a number, such as `agree 3`"),
        ("message S1>S2 request 44", "message S1 44", a_message),
        ("choice  17 restart", "choice restart", a_choice),
        ("choice  17 restart", "choice 0 restart", a_choice),
        ("choice  17 restart", "choice 17 restarts", a_choice),
        ("choice  17 restart", "choice 17 restart 3", a_choice),
        ("seed    0x5eed", "seed zz", "expected a number, such as 0x5eed"),
        ("version 1", "version 9", "this tester supports versions 1 to 8"),
        ("fails", "why", a_line),
    ];
    for (line, instead, accepted) in wrong {
        let message = error(&text.replacen(line, instead, 1));
        assert!(
            message.starts_with("cannot parse line ") && message.ends_with(accepted),
            "{message}"
        );
    }
    assert_eq!(error("version 1\n"), "missing `test` line");
}
