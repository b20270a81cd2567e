//! Extracts the frames of lab code from a backtrace, and formats them for a failure report.
//!
//! Solutions are compiled with optimization, and the optimizer can merge similar calls. The frame of a merged call has
//! a file name but no line number. `Backtrace`'s `Display` output omits the file name of such a frame, so this module
//! parses the `Debug` output instead.

use std::backtrace::Backtrace;
use std::env;
use std::path::Path;

use crate::blame::is_in_workspace;
use crate::place::{Owner, is_in_crates, owner, with_slashes, without_build_folder};

/// The maximum number of callers that a report lists. Only recursive code has a deeper call stack.
const MAX_CALLERS: usize = 40;

/// Returns the function name and location of each frame of lab code in a backtrace. This takes a few milliseconds.
///
/// A location is `file:line`, or just `file` if the line was optimized out. Frames in system libraries, std, labrt,
/// labrpc, labheap and registry crates are skipped.
pub(crate) fn frames_of_lab_code(backtrace: &Backtrace) -> Vec<(String, String)> {
    const RUNTIME: [&str; 4] = ["/rustc/", "/rustlib/src/", "/labheap/src/", "/registry/src/"];
    let here = env::current_dir().unwrap_or_default();
    // If the workspace was copied or moved, crates that cargo has not rebuilt still refer to the old folder.
    let former = Path::new(env!("CARGO_MANIFEST_DIR")).parent();
    let roots = [here.ancestors().find(|folder| folder.join("Cargo.lock").exists()), former];
    let frame = |text: &str| {
        let (function, file, line) = parse(text)?;
        let file = here.join(with_slashes(file).trim_start_matches("./"));
        let whole = with_slashes(&file.to_string_lossy());
        let is_runtime = file.extension().is_none_or(|extension| extension != "rs")
            || owner(&whole) == Owner::Simulator
            || RUNTIME.iter().any(|path| whole.contains(path));
        let relative = roots.iter().flatten().find_map(|root| file.strip_prefix(root).ok());
        let mut place = relative.map_or(whole, |path| with_slashes(&path.to_string_lossy()));
        place.extend(line.into_iter().flat_map(|line| [":", line]));
        (!is_runtime).then(|| (function.to_owned(), place))
    };
    format!("{backtrace:?}").split("{ fn: ").filter_map(frame).collect()
}

/// Parses a frame of the form `"FUNCTION", file: "FILE", line: LINE }` into its three parts. The line may be missing.
fn parse(frame: &str) -> Option<(&str, &str, Option<&str>)> {
    let (function, rest) = frame.strip_prefix('"')?.split_once("\", file: \"")?;
    let (file, rest) = rest.split_once('"')?;
    let line = rest.strip_prefix(", line: ").and_then(|rest| rest.split(' ').next());
    Some((function, file, line.filter(|line| *line != "0")))
}

/// Returns the lines that a report prints below a panic's location: the function that panicked, and then its callers.
///
/// Only callers in the `solution` crates are listed. If `solution` is empty, every caller in the workspace is listed,
/// except for those in the harness.
pub fn call_stack(backtrace: &Backtrace, place: &str, solution: &[&str]) -> Vec<String> {
    let mut frames = frames_of_lab_code(backtrace);
    for (_, at) in &mut frames {
        *at = without_build_folder(at, solution).to_owned();
    }
    frames.retain(|(_, at)| match solution {
        [] => is_in_workspace(at) && owner(at) != Owner::Harness,
        _ => is_in_crates(at, solution),
    });
    describe(place, &frames)
}

/// Locates the innermost workspace frame, for a message that has no call stack below it. If that frame has lost its
/// line, the result also names the function and the nearest caller that has a line.
pub(crate) fn call_site(frames: &[(String, String)]) -> Option<String> {
    let mut frames = frames.iter().filter(|(_, at)| is_in_workspace(at));
    let (name, at) = frames.next()?;
    if has_line(at) {
        return Some(at.clone());
    }
    let outer = frames.find(|(_, at)| has_line(at)).map(|(_, at)| format!(", reached from {at}"));
    Some(format!("{at} (in {}{})", short_name(name), outer.unwrap_or_default()))
}

fn has_line(place: &str) -> bool {
    place.ends_with(|c: char| c.is_ascii_digit())
}

fn describe(place: &str, frames: &[(String, String)]) -> Vec<String> {
    let remark = |at: &str| if has_line(at) { "" } else { " (line optimized out)" };
    let mut frames: Vec<_> = frames.iter().map(|(name, at)| (short_name(name), &**at)).collect();
    // Merge duplicate frames. They come from recursion, or from a closure and its enclosing function being on the same
    // line. Keep the outer frame, because it has the more useful name.
    frames.reverse();
    frames.dedup_by(|inner, outer| inner == outer || inner.1 == outer.1 && has_line(inner.1));
    frames.reverse();

    let mut lines = Vec::new();
    // Skip the frames deeper than the reported location, which belong to `#[track_caller]` functions.
    if let Some(own) = frames.iter().position(|(_, at)| *at == place) {
        lines.push(format!("in {}{}", frames[own].0, remark(place)));
        frames.drain(..=own);
    } else if frames.first().is_some_and(|(_, at)| !has_line(at) && is_in_workspace(place)) {
        lines.push(format!("in {}, or in a function that it calls", frames.remove(0).0));
    }
    for (name, at) in frames.iter().take(MAX_CALLERS) {
        lines.push(format!("called from {name} at {at}{}", remark(at)));
    }
    if frames.len() > MAX_CALLERS {
        lines.push("... (RUST_BACKTRACE=1 prints all callers)".to_owned());
    }
    lines
}

/// Returns the name of a function without its path and generic arguments. A closure counts as its enclosing function.
fn short_name(function: &str) -> String {
    let mut plain = String::new();
    let mut depth = 0_usize;
    for character in function.replace("->", "").chars() {
        match character {
            '<' | '{' => depth += 1,
            '>' | '}' => depth = depth.saturating_sub(1),
            _ if depth == 0 => plain.push(character),
            _ => {}
        }
    }
    plain
        .rsplit("::")
        .map(str::trim)
        .find(|name| !name.is_empty())
        .unwrap_or("a closure")
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn described(place: &str, frames: &[(&str, &str)]) -> Vec<String> {
        let frames: Vec<_> =
            frames.iter().map(|(name, at)| ((*name).to_owned(), (*at).to_owned())).collect();
        describe(place, &frames)
    }

    #[test]
    fn a_function_is_named_even_if_its_line_is_lost() {
        assert_eq!(parse(r#""on_reply", file: "a.rs" }, "#), Some(("on_reply", "a.rs", None)));
        assert_eq!(parse(r#""at", file: "a.rs", line: 2 }]"#), Some(("at", "a.rs", Some("2"))));
        assert_eq!(parse(r#""labrt::sleep" }, "#), None);

        let frames = [("at", "a.rs"), ("on_reply", "a.rs"), ("send", "b.rs:8")];
        let expected = [
            "in at, or in a function that it calls",
            "called from on_reply at a.rs (line optimized out)",
            "called from send at b.rs:8",
        ];
        assert_eq!(described("a.rs:4", &frames), expected);
        assert_eq!(described("a.rs", &frames)[..2], ["in at (line optimized out)", expected[1]]);

        let frames = frames.map(|(name, at)| (name.to_owned(), at.to_owned()));
        assert_eq!(call_site(&frames).unwrap(), "a.rs (in at, reached from b.rs:8)");
        assert_eq!(call_site(&frames[1..2]).unwrap(), "a.rs (in on_reply)");
        assert_eq!(call_site(&frames[2..]).unwrap(), "b.rs:8");
    }

    #[test]
    fn each_caller_is_listed_once_by_its_short_name() {
        let frames = [
            ("raft::log::Log::term_at", "log.rs:4"),
            ("{closure#0}", "a.rs:7"),
            ("raft::a::<impl raft::State>::retry", "a.rs:7"),
            ("raft::a::<impl raft::State>::retry", "a.rs:7"),
            ("event<fn() -> bool, raft::{closure_env#0}>", "b.rs:2"),
            ("raft::Shared::send::{{closure}}", "b.rs:8"),
            ("{closure#0}", "b.rs:9"),
        ];
        let expected = [
            "in term_at",
            "called from retry at a.rs:7",
            "called from event at b.rs:2",
            "called from send at b.rs:8",
            "called from a closure at b.rs:9",
        ];
        assert_eq!(described("log.rs:4", &frames), expected);
    }
}
