//! Tests the hunt on toy systems with known bugs.

use std::fs;

use labworld::ServerId;
use labworld::forced::{Choice, Point, Trigger};

use super::*;

const SAVE: Trigger = Trigger::Saved { server: ServerId(0), times: 0 };

fn point(input: &Input, number: u32, state: u64) -> Point {
    let choices = &[Choice::Crash, Choice::Restart];
    let chosen = input.forced.get(&number).copied().filter(|choice| choices.contains(choice));
    Point {
        at: Duration::from_secs(number.into()),
        what: SAVE,
        choices,
        chosen,
        state,
        shape: state,
    }
}

/// A toy system that fails only if the server crashes at each of the first twelve choice points. Its state is the
/// number of consecutive crashes so far.
fn combination_lock(input: &Input) -> Tried {
    let crashes =
        (1..=12).take_while(|n| input.forced.get(n) == Some(&Choice::Crash)).last().unwrap_or(0);
    let points = (1..=30).map(|n| point(input, n, crashes.min(n - 1).into())).collect();
    Tried { points, failure: (crashes == 12).then(String::new) }
}

fn try_for(batches: u32, hunter: &mut Hunter) -> Option<(Input, String)> {
    (0..batches).find_map(|_| hunter.step(&combination_lock))
}

#[test]
fn coverage_finds_what_chance_does_not() {
    let find =
        |guide| try_for(100, &mut Hunter::new(Seed(1), guide, &[Mix::Harsh], Corpus::default()));
    assert_eq!(find(Guide::None), None);
    assert!(find(Guide::Coverage).is_some());
    assert_eq!(find(Guide::Coverage), find(Guide::Coverage));
}

#[test]
fn a_hunt_continues_from_its_corpus() {
    let scratch = tempfile::tempdir().unwrap();
    let file = scratch.path().join("hunt.corpus");
    let begin = |seed| {
        Hunter::new(Seed(seed), Guide::Coverage, &[Mix::Harsh], Corpus::read(&file).unwrap())
    };
    let mut first = begin(1);
    try_for(100, &mut first);
    first.corpus.write(&file).unwrap();
    begin(2).corpus.write(&file).unwrap(); // keeps the inputs that have not been rerun yet
    let mut second = begin(3);
    try_for(8, &mut second);
    assert!(first.corpus.states()[0] > 8 && second.corpus.states() >= first.corpus.states());

    fs::write(&file, "0x1, 2 crash \r\n \r\n0x2,3 lose\n\n").unwrap();
    let inputs = ["0x1, 2 crash", "0x2, 3 lose"].map(|line| line.parse::<Input>().unwrap());
    assert_eq!(Corpus::read(&file).unwrap().inherited, inputs);

    fs::write(&file, "0x1, 2 crash\n0x1, 2 explode\n").unwrap();
    assert!(Corpus::read(&file).is_err_and(|error| error.contains("cannot parse line 2")));
}

#[test]
fn a_large_corpus_does_not_hold_up_new_runs() {
    let mut corpus = Corpus::default();
    corpus.inherited = vec!["0x1".parse().unwrap(); 1000];
    let mut hunter = Hunter::new(Seed(1), Guide::Coverage, &[Mix::Harsh], corpus);
    try_for(5, &mut hunter);
    let repeated = 1000 - hunter.corpus.inherited.len() as u64;
    assert!((1..hunter.runs / 2).contains(&repeated), "{repeated} of {}", hunter.runs);
}

#[test]
fn shrinking_follows_an_event_whose_number_changes() {
    // In this toy system, each restart adds an extra choice point at the same instant, which renumbers the later
    // points. Only a crash at 10 s causes a failure.
    let run = |input: &Input| {
        let (mut points, mut seconds, mut failure) = (Vec::new(), 1, None);
        for number in 1..=20 {
            let point = Point { at: Duration::from_secs(seconds), ..point(input, number, 0) };
            if (seconds, point.chosen) == (10, Some(Choice::Crash)) {
                failure = Some(String::new());
            }
            seconds += u64::from(point.chosen != Some(Choice::Restart));
            points.push(point);
        }
        Tried { points, failure }
    };
    let input = "0x1, 2 restart, 5 restart, 7 crash, 12 crash, 15 restart".parse().unwrap();
    assert_eq!(Ok(shrink::shrink(input, run, || true)), "0x1, 10 crash".parse());
}
