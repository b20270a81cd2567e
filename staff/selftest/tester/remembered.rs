//! A seed that has failed keeps being run.

use std::path::PathBuf;
use std::{env, fs, process};

use labrecord::{About, Record, RunRecord, Seed, Verdict};
use labrun::Test;
use labsupervisor::remembered::{MAX_FAILING, MAX_PASSING, Remembered};
use labworld::{Failure, Premise};

use super::screen::screen;
use crate::child::{command, words};

/// Says what the test `victim` does on the seed [`RARE`].
const BUG: &str = "SELFTEST_BUG";

const RARE: Seed = Seed(0x5eed);
const VICTIM: &str = "tester::remembered::victim";
const FULL_MARKS: &str = "\nPoints: 1 of 1 in 9R\n";
const STILL_FAILS: &str =
    "\nPoints: a remembered seed fails; the default seeds give 1 of 1 in 9R\n";

#[test]
#[ignore = "it fails on purpose"]
fn victim() {
    const RUNS: Premise = Premise::new("the scenario runs", "nothing");
    let test = Test::new("9R", "has a rare bug").solution(&["staff/selftest/solution"]);
    test.worth(1, &[RUNS]).ignored().run_as(VICTIM.to_owned(), |world, seed| {
        world.witness(RUNS);
        world.set_conditions(labworld::UNRELIABLE);
        match env::var(BUG).unwrap_or_default().as_str() {
            "unwritten" => todo!("Part 9R: begin"),
            "fails" if seed == RARE && world.all_faults_applied() => {
                Failure::safety("a rare bug").raise()
            }
            "exits" if seed == RARE => process::exit(0),
            "killed" => _ = process::Command::new("sh").args(["-c", "kill -9 $PPID"]).status(),
            "hoards" => loop {
                std::mem::forget(std::hint::black_box(Vec::<u8>::with_capacity(1 << 20)));
                labrt::thread::yield_now();
            },
            _ => {}
        }
    });
}

fn failure(seed: Seed) -> RunRecord {
    let [test, lab, part, title] = [VICTIM, "", "9R", ""].map(str::to_owned);
    let about = About { test, lab, part, title, points: 1 };
    RunRecord::new(Record { verdict: Verdict::Safety, ..Record::new(&about, seed) })
}

/// A target folder with this test binary in it, and thus with its own remembered seeds.
struct Target(PathBuf);

impl Target {
    fn new(name: &str) -> Target {
        let folder = testkit::scratch!(name);
        fs::create_dir_all(folder.join("debug/deps")).unwrap();
        let target = Target(folder);
        fs::hard_link(env::current_exe().unwrap(), target.binary()).unwrap();
        target
    }

    fn binary(&self) -> PathBuf {
        self.0.join("debug/deps/lab-0").with_extension(env::consts::EXE_EXTENSION)
    }

    fn run(&self, bug: &str, variables: &str) -> String {
        let mut test = command(self.binary());
        test.args([VICTIM, "--exact", "--ignored"]).args(variables.split_whitespace());
        test.env(BUG, bug).env_remove("LAB_REMEMBER");
        screen(test)
    }

    fn has_timeline(&self) -> bool {
        self.0.join("lab/tester.remembered.victim-0x5eed.html").exists()
    }

    fn list(&self) -> Remembered {
        Remembered::new(&self.0.join("lab"), [])
    }
}

#[test]
fn a_seed_stays_remembered_when_it_passes() {
    let target = Target::new("remembered-after-a-pass");
    target.run("fails", "LAB_SEED=0x5eed");
    assert!(target.run("fails", "LAB_REMEMBER=no").ends_with(FULL_MARKS));
    assert!(target.run("fails", "LAB_SEED=1").contains("1 passed"));
    assert!(target.has_timeline());

    let records = target.0.join("records.jsonl");
    for variables in [String::new(), format!("LAB_RECORDS={}", records.display())] {
        let text = target.run("fails", &variables);
        assert!(text.contains("FAILED: a rare bug (LAB_SEED=0x5eed, remembered)"), "{text}");
        assert!(text.contains("\n  timeline ") && text.ends_with(STILL_FAILS), "{text}");
    }
    assert_eq!(fs::read_to_string(records).unwrap().lines().count(), 10);

    let text = target.run("fixed", "");
    assert!(text.contains("Remembered seeds run: 1.") && text.ends_with(FULL_MARKS), "{text}");
    assert!(!target.has_timeline());

    // That was only an experiment, which is now undone.
    assert!(target.run("fails", "").ends_with(STILL_FAILS));
    fs::remove_dir_all(target.0.join("lab/remembered")).unwrap();
    let text = target.run("fails", "");
    assert!(!text.contains("Remembered") && text.ends_with(FULL_MARKS), "{text}");
}

#[test]
fn few_passing_seeds_are_kept_and_default_ones_do_not_replace_them() {
    let target = Target::new("remembered-passing");
    let fail_and_fix = |seeds: &[Seed]| {
        for seed in seeds {
            target.list().remember(&failure(*seed));
        }
        target.run("fixed", "")
    };
    assert!(fail_and_fix(&[1, 2, 3, 4, RARE.0].map(Seed)).contains("Remembered seeds run: 5."));
    assert_eq!(target.list().seeds(VICTIM), [RARE, Seed(4)]);

    fail_and_fix(&Vec::from_iter((0..10).map(|n| Seed::derived(VICTIM, n))));
    assert_eq!(target.list().seeds(VICTIM).len(), 10 + MAX_PASSING);
    assert!(target.run("fails", "").ends_with(STILL_FAILS));
}

#[test]
#[cfg(unix)]
fn a_worker_that_is_killed_gives_no_score_and_no_seed() {
    let target = Target::new("remembered-killed");
    let text = target.run("killed", "--test-threads=1");
    assert!(text.ends_with("\nNo score: a test has no verdict. Run the tests again.\n"), "{text}");
    assert!(target.list().seeds(VICTIM).is_empty());

    let text = target.run("hoards", "--test-threads=1");
    assert!(
        text.contains("too much memory") && text.ends_with("\nPoints: 0 of 1 in 9R\n"),
        "{text}"
    );
}

#[test]
fn a_seed_that_ends_its_process_is_remembered_but_unwritten_code_is_not() {
    let target = Target::new("remembered-ends");
    target.run("unwritten", "");
    target.run("exits", "LAB_SEED=0x5eed");
    assert_eq!(target.list().seeds(VICTIM), [RARE]);
    assert!(target.run("exits", "").ends_with(STILL_FAILS));
}

#[test]
fn a_seed_that_failed_with_variables_must_pass_with_and_without_them() {
    let target = Target::new("remembered-variables");
    target.run("fails", "LAB_SEED=0x5eed LAB_VIEW=strict");
    assert!(target.run("fails", "").ends_with(STILL_FAILS));
    target.run("fixed", "LAB_SEED=0x5eed");
    assert!(target.has_timeline());
    assert!(target.run("fails", "LAB_VIEW=strict").contains("0x5eed, remembered)"));
}

#[test]
fn a_replay_that_no_longer_matches_gets_the_verdict_of_its_seed() {
    let target = Target::new("remembered-replay");
    let file = target.0.join("old.replay");
    // This run passes, because the file omits the unreliable network.
    fs::write(&file, format!("version 1\ntest {VICTIM}\nseed {RARE}\nfault crash 9")).unwrap();
    let replay = format!("LAB_REPLAY={}", file.display());

    let text = words(&target.run("fails", &replay));
    assert!(
        text.contains("no longer matches") && text.contains("whole seed 0x5eed is run"),
        "{text}"
    );
    assert!(text.contains("FAILED: a rare bug (LAB_SEED=0x5eed)"), "{text}");
    assert_eq!(target.list().seeds(VICTIM), [RARE]);

    let text = target.run("fixed", &replay);
    assert!(
        text.contains("1 passed") && text.ends_with("No score: ran 9R from a replay file\n"),
        "{text}"
    );
}

#[test]
fn the_list_is_bounded_and_survives_damage() {
    let target = Target::new("remembered-damage");
    for seed in 0..100 {
        target.list().remember(&failure(Seed(seed)));
    }
    let seeds = target.list().seeds(VICTIM);
    assert_eq!((seeds.len(), seeds[0]), (MAX_FAILING, Seed(99)));

    let list = target.0.join("lab/remembered");
    for name in
        ["tester.remembered.victim-0x5eed", "tester.remembered.victim-0xzz", "a.renamed-0x1"]
    {
        fs::write(list.join(name), b"\xff\0").unwrap();
    }
    assert!(target.run("fails", "").ends_with(STILL_FAILS));

    fs::remove_dir_all(&list).unwrap();
    fs::write(list, "not a folder").unwrap();
    assert!(target.run("fails", "LAB_SEED=0x5eed").contains("FAILED: a rare bug"));
    assert!(target.run("fails", "").ends_with(FULL_MARKS));
}
