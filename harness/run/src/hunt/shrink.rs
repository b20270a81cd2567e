//! Removes the forced choices that a failure does not need.
//!
//! Without one choice, later points have other numbers. So each remaining choice is aimed again, at the nearest event
//! of the same kind.

use std::time::Instant;

use labrt::time::Duration;
use labworld::forced::Point;

use super::Tried;
use super::input::Input;
use crate::repeat::now;

/// Returns an input that fails in the same way, with as few choices as could be found before the deadline.
pub(super) fn shrink(mut input: Input, run: impl Fn(&Input) -> Tried, deadline: Instant) -> Input {
    let (mut points, failure) = run(&input);
    let mut chunk = input.forced.len().div_ceil(2);
    while chunk > 0 {
        let before = input.forced.len();
        for start in (0..before).step_by(chunk).rev() {
            let Some(&first) = input.forced.keys().nth(start) else { continue };
            let mut later =
                points.iter().filter(|point| point.chosen.is_some()).skip(start + chunk);
            let mut smaller = input.clone();
            smaller.forced.split_off(&first);
            while now() < deadline {
                let (reached, failed) = run(&smaller);
                if failed == failure {
                    (input, points) = (Input::of(input.seed, &reached), reached);
                    break;
                }
                let last = smaller.forced.keys().next_back().copied().unwrap_or(0);
                let aimed =
                    later.find_map(|wanted| nearest(wanted, &reached, last).zip(wanted.chosen));
                let Some((point, choice)) = aimed else { break };
                smaller.forced.insert(point, choice);
            }
        }
        if chunk > 1 || input.forced.len() == before {
            chunk /= 2;
        }
    }
    input
}

/// Returns the number of the point after `last` that is most like `wanted`: preferably in the same state.
fn nearest(wanted: &Point, points: &[Point], last: u32) -> Option<u32> {
    const OTHER_STATE: Duration = Duration::from_millis(200);
    let later = (1..).zip(points).skip(last as usize);
    let alike = later.filter(|(_, point)| point.what.unnumbered() == wanted.what.unnumbered());
    let distance = |point: &Point| {
        point.at.abs_diff(wanted.at) + OTHER_STATE * u32::from(point.state != wanted.state)
    };
    alike.min_by_key(|(_, point)| distance(point)).map(|(number, _)| number)
}
