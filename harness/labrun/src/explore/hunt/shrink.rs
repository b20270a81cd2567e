//! Shrinks a hunt's failing input by removing unnecessary forced choices.
//!
//! Removing a choice renumbers the later choice points, so each remaining choice is retargeted at the nearest event of
//! the same kind.

use std::ops::Range;

use labrt::time::Duration;
use labworld::forced::Point;

use super::input::{Input, Tried};

/// Removes as many forced choices from `input` as possible, while keeping the same failure. Stops early if `may_go_on`
/// returns `false`.
pub(super) fn shrink(
    input: Input,
    run: impl Fn(&Input) -> Tried,
    may_go_on: impl Fn() -> bool,
) -> Input {
    let tried = run(&input);
    let mut smallest = Smallest { input, tried, run: &run, may_go_on: &may_go_on };
    let mut chunk = smallest.input.forced.len().div_ceil(2);
    while chunk > 0 {
        let before = smallest.input.forced.len();
        for start in (0..before).step_by(chunk).rev() {
            smallest.try_without(start..start + chunk);
        }
        // Keep trying single choices until none can be removed, because removing one can make another unnecessary.
        if chunk > 1 || smallest.input.forced.len() == before {
            chunk /= 2;
        }
    }
    smallest.input
}

/// The smallest failing input so far, and its result.
struct Smallest<'a> {
    input: Input,
    tried: Tried,
    run: &'a dyn Fn(&Input) -> Tried,
    may_go_on: &'a dyn Fn() -> bool,
}

impl Smallest<'_> {
    /// Tries to remove the forced choices at the positions in `chunk`.
    ///
    /// The choices after `chunk` are removed too, and then restored one at a time until the original failure recurs.
    /// If the failure never recurs, the input is left unchanged.
    fn try_without(&mut self, chunk: Range<usize>) {
        let Some(first) = self.input.forced.keys().nth(chunk.start) else { return };
        let mut smaller = self.input.clone();
        smaller.forced.split_off(first);
        let mut later =
            self.tried.points.iter().filter(|point| point.chosen.is_some()).skip(chunk.end);

        while (self.may_go_on)() {
            let tried = (self.run)(&smaller);
            if tried.failure == self.tried.failure {
                self.input = Input::of(smaller.seed, &tried.points);
                self.tried = tried;
                return;
            }
            let last = smaller.forced.keys().next_back().copied().unwrap_or(0);
            // A choice whose event no longer occurs is skipped.
            let aimed =
                later.find_map(|wanted| nearest(wanted, &tried.points, last).zip(wanted.chosen));
            let Some((point, choice)) = aimed else { return };
            smaller.forced.insert(point, choice);
        }
    }
}

/// Returns the number of the choice point that best matches `wanted`. The point must come after point number `last`,
/// and have the same kind of event as `wanted`. A point is a better match if it is close in time and has the same
/// state.
fn nearest(wanted: &Point, points: &[Point], last: u32) -> Option<u32> {
    const OTHER_STATE: Duration = Duration::from_millis(200);
    let later = (1..).zip(points).skip(last as usize);
    let alike = later.filter(|(_, point)| point.what.unnumbered() == wanted.what.unnumbered());
    let distance = |point: &Point| {
        point.at.abs_diff(wanted.at) + OTHER_STATE * u32::from(point.state != wanted.state)
    };
    alike.min_by_key(|(_, point)| distance(point)).map(|(number, _)| number)
}
