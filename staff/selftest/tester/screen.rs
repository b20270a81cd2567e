//! Tests of what a process with many tests prints, and what its last screen has.

use std::io::{self, BufReader, Read as _};
use std::process::{Child, Command};
use std::{env, fs};

use labrun::{Record, RunRecord, Test};
use labtester::Failure;
#[cfg(target_os = "linux")]
use testkit::Output;

use crate::child::{GRADED, command};

/// Says how the tests of `many` end.
const ENDING: &str = "SELFTEST_ENDING";

/// As many tests as the largest part has, and some more. The first in the source is the last by its name.
#[rustfmt::skip]
mod many {
    macro_rules! tests {
        ($($name:ident)*) => {$(
            #[test]
            #[ignore = "it fails on purpose"]
            fn $name() {
                super::test().run(|world| super::scenario(stringify!($name), world));
            }
        )*};
    }

    tests!(z_first);
    tests!(a b c d e f g h i j k l m n o p q r s t u v w x y aa ab ac ad ae af);
}

const TESTS: usize = 32;

/// Graded tests with long reports. Only one test runs them, because it reads the files that they write.
#[cfg(target_os = "linux")]
mod graded {
    const RUNS: labworld::Premise = labworld::Premise::new("the scenario runs", "nothing");

    #[test]
    #[ignore = "it fails on purpose"]
    fn first() {
        super::test().worth(1, &[RUNS]).run(|world| super::scenario("first", world));
    }

    #[test]
    #[ignore = "it fails on purpose"]
    fn second() {
        super::test().worth(1, &[RUNS]).run(|world| super::scenario("second", world));
    }
}

#[track_caller]
fn test() -> Test {
    Test::new("9Z", "one of many").solution(&["staff/selftest/solution"]).ignored()
}

fn scenario(name: &str, world: &labworld::World) {
    let long = |what: &str| vec![format!("{what} of {name}"); 60].join("\n");
    match env::var(ENDING).unwrap_or_default().as_str() {
        "unwritten" => todo!("Part 9Z: let pigs fly"),
        "verbose" => {
            world.set_conditions(labworld::UNRELIABLE);
            if name == "first" {
                world.measures().remarks.lock().push("a view is wrong".to_owned());
            }
            eprintln!("{}", long("a line"));
            let failure = Failure::safety(&format!("the rule of {name} {}", "is long ".repeat(12)));
            failure.expected("it holds").observed(long("a fact")).hint(long("a hint")).raise()
        }
        "one" if name == "y" => Failure::safety("a rule").observed(long("a fact")).raise(),
        _ => {}
    }
}

fn many(ending: &str, options: &[&str]) -> Command {
    let mut tests = command(env::current_exe().unwrap());
    tests.args(["screen::many::", "--ignored"]).args(options).env(ENDING, ending);
    tests
}

/// Starts a command with both of its streams in one pipe, as on a terminal.
pub(super) fn start(mut command: Command) -> (Child, BufReader<io::PipeReader>) {
    let (output, input) = io::pipe().unwrap();
    let child = command.stdout(input.try_clone().unwrap()).stderr(input).spawn().unwrap();
    (child, BufReader::new(output))
}

pub(super) fn screen(command: Command) -> String {
    let (mut child, mut output) = start(command);
    let mut text = String::new();
    output.read_to_string(&mut text).unwrap();
    child.wait().unwrap();
    text
}

/// Checks that there is one report, and that it comes last. Returns all that follows the verdicts.
fn ending(text: &str) -> &str {
    let (_, ending) = text.split_once("test result: FAILED").unwrap();
    let (_, conclusion) = ending.rsplit_once("\n\n").unwrap();
    assert!(!conclusion.starts_with(' ') && conclusion.contains("\n  rerun "), "{text}");
    assert_eq!(text.matches("\n  rerun ").count(), 1, "{text}");
    ending
}

#[test]
fn a_part_that_is_not_written_ends_with_its_first_test() {
    for threads in ["--test-threads=1", "--test-threads=4"] {
        let text = screen(many("unwritten", &[threads]));
        assert_eq!(text.matches("Test (9Z): one of many ... Failed").count(), TESTS, "{text}");
        assert!(text.lines().count() <= TESTS + 14, "{text}");
        assert_eq!(text.matches("\npart 9Z is not written yet\n").count(), 1, "{text}");
        assert!(
            text.ends_with("  start with cargo test tester::screen::many::z_first\n"),
            "{text}"
        );
        assert!(!["rerun", "timeline", "shrunk"].iter().any(|word| text.contains(word)), "{text}");
    }
}

#[test]
fn many_long_failures_end_with_one_report() {
    for option in ["--test-threads=1", "--test-threads=4", "--quiet"] {
        let text = screen(many("verbose", &[option]));
        assert_eq!(text.matches("FAILED: the rule of ").count(), TESTS, "{text}");
        let ending = ending(&text);
        assert!(ending.contains("\n---- tester::screen::many::z_first ----\n"), "{text}");
        for phrase in [
            "  1 test     the rule of z_first",
            "  shrunk ",
            "a line of z_first",
            "  28 tests   other failures\n",
        ] {
            assert!(ending.contains(phrase), "{phrase}: {text}");
        }
    }
}

#[test]
fn a_pipe_gets_the_whole_report() {
    let text = screen(many("one", &[]));
    assert_eq!(text.matches(" ... ok\n").count(), TESTS - 1, "{text}");
    let (_, conclusion) = ending(&text).rsplit_once("\n\n").unwrap();
    assert_eq!(conclusion.matches("a fact of y").count(), 60, "{text}");
}

#[test]
fn an_option_brings_back_all_lines_of_libtest() {
    let text = screen(many("unwritten", &["--format", "pretty", "--test-threads=4"]));
    assert_eq!(text.matches("\n    tester::screen::many::").count(), TESTS, "{text}");
}

#[test]
fn records_keep_every_report_whole() {
    let scratch = tempfile::tempdir().unwrap();
    let file = scratch.path().join("records.jsonl");
    let mut tests = many("verbose", &[]);
    tests.env("LAB_RECORDS", &file).env("LAB_TRACE", "never");
    ending(&screen(tests));
    let text = fs::read_to_string(&file).unwrap();
    assert_eq!(text.lines().count(), TESTS);
    for line in text.lines() {
        let record: RunRecord = serde_json::from_str(line).unwrap();
        assert_eq!(record.report.as_ref().unwrap().observed.lines().count(), 60);
        assert_eq!(serde_json::from_str::<Record>(line).unwrap(), record.into());
    }
}

/// Runs the tests of a module in a terminal, which the program `script` provides.
#[cfg(target_os = "linux")]
fn on_a_terminal(columns: usize, module: &str, variables: &str) -> String {
    let program = env::current_exe().unwrap().display().to_string();
    let tests = format!(
        "stty cols {columns} rows 24; {variables} '{program}' screen::{module}:: --ignored"
    );
    let mut script = command("script");
    script.args(["-qc", &tests, "/dev/null"]).env(ENDING, "verbose");
    script.env("TERM", "xterm").env_remove("NO_COLOR");
    screen(script)
}

#[cfg(target_os = "linux")]
#[test]
fn a_graded_report_fits_a_terminal_and_leads_to_the_whole_one() {
    for columns in [80, 120] {
        let text = on_a_terminal(columns, "graded", "NO_COLOR=1").replace('\r', "");
        let (above, last) = ending(&text).rsplit_once("\n\n").unwrap();
        let rows: usize = last.lines().map(|line| line.chars().count().div_ceil(columns)).sum();
        assert!(rows <= 22, "cargo's last line and the prompt need two rows:\n{text}");
        Output(above.to_owned()).has("Failures by kind").has("a line of first").lacks("shrunk");

        let last = Output(last.to_owned());
        last.has("the rule of first").has("a fact of first ...").has("a hint of first ...");
        last.has("warning a view is wrong");
        let files = testkit::words(&last.0);
        let read = |ending| {
            let file = files.split(' ').find(|word| word.ends_with(ending)).unwrap();
            fs::read_to_string(labrun::workspace().path().join(file)).unwrap()
        };
        let whole = read("/last-9Z.txt");
        assert_eq!(whole.matches("a fact of first").count(), 60, "{whole}");
        assert!(read("/last-9Z.html").contains("</html>"));
    }
    let piped = on_a_terminal(80, "graded", "piped() { \"$@\" | cat; }; piped");
    assert_eq!(piped.matches("a fact of first").count(), 60, "{piped}");
}

#[cfg(target_os = "linux")]
#[test]
fn a_terminal_gets_colours_and_lines_that_fit() {
    assert!(on_a_terminal(80, "many", "").contains("\x1b[31mFAILED"));

    let text = on_a_terminal(80, "many", "NO_COLOR=1");
    assert!(text.contains("0 of 32 tests done"), "{text}");
    // What stays of each line, once the progress is erased.
    let lines: Vec<&str> = text.lines().filter_map(|line| line.rsplit("\x1b[2K").next()).collect();
    for line in &lines {
        // A path stays whole, so that it can be copied.
        assert!(
            (line.chars().count() <= 80 || line.contains("target/")) && !line.contains('\x1b'),
            "{line}"
        );
    }
    // These tests are not graded, so the report is whole.
    assert_eq!(ending(&lines.join("\n")).matches("a fact of z_first").count(), 60, "{text}");
}

#[test]
fn mits_tests_are_counted_separately() {
    let mut tests = GRADED.command();
    tests.env("LAB_RUNS", "1").args(["3A::re_election", "3A::many_elections", "3A::uneven"]);
    let text = screen(tests);
    let scores = "\
MIT's tests passed: 2 of 2 in 3A (1 more not run)
Additional tests passed: 1 of 1 in 3A
No score: ran 3 of the 11 tests of 3A on 1 of 10 seeds
";
    assert!(text.ends_with(scores), "{text}");
    assert_eq!(text.matches("... Passed --").count(), 3, "{text}");
    assert_eq!(text.matches("bytes  cmds\nTest (3A): ").count(), 1, "{text}");
}
