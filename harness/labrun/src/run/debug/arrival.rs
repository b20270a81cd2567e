//! Guides a debugger out of a labrt call and back into the solution. The debugger stops at a line where the solution's
//! variables already have their values.
//!
//! The test process works out the necessary debugger commands itself, so the debugger needs no scripting support.

use std::backtrace::Backtrace;
use std::fs;
use std::ops::RangeInclusive;
use std::panic::Location;
use std::path::Path;

use labrecord::Stop;
use labrt::place;

pub(super) struct Arrival {
    /// The return address of the current labrt call. This address is in the solution's code, in the middle of a source
    /// line.
    pub(super) address: usize,
    then: Then,
}

/// The action that the debugger takes once it reaches `Arrival::address`.
#[derive(Debug, PartialEq)]
enum Then {
    Stay,
    /// Steps until execution leaves this range of source lines. If the debugger stayed on a line such as
    /// `if let Ok(reply) = call()`, it would show `reply` before that variable has been assigned.
    Leave(RangeInclusive<usize>),
    /// Advances to the closure at this `file:line`, and steps into the function that the closure calls.
    ///
    /// This is for code such as `with_lock(|state| state.handle(reply))`. The labrt call is inside the locking helper,
    /// but the user wants to stop in `handle`.
    Enter(String),
}

impl Arrival {
    /// Works out how the debugger gets back to the solution's code. The current thread must be inside the labrt call
    /// made at `place`. Returns `None` if the backtrace gives no address in the solution.
    pub(super) fn after(place: &Location<'_>, solution: &[&str]) -> Option<Arrival> {
        let frames = backtrace();
        let file = place::with_slashes(place.file());
        let is_own = |at: &str| at.contains(&file) || is_in(solution, at);
        let mut own = frames.lines().zip(frames.lines().skip(1)).filter(|(_, at)| is_own(at));
        let address = address_of(own.next()?.0)?;

        let closure = own.next().and_then(|(_, at)| closure_at(at.trim().strip_prefix("at ")?));
        let then = closure.map_or_else(
            || finish_line(&fs::read_to_string(&file).unwrap_or_default(), place.line() as usize),
            Then::Enter,
        );
        Some(Arrival { address, then })
    }

    /// Writes the command files that gdb and lldb read at the next stop.
    pub(super) fn write_scripts(&self) {
        for (name, commands) in
            [(Stop::GDB_FILE, self.for_gdb()), (Stop::LLDB_FILE, self.for_lldb())]
        {
            // Ignore errors. The directory may not exist, in which case no debugger is waiting for the file.
            let _ = fs::write(Path::new(Stop::SCRIPTS).join(name), commands);
        }
    }

    /// Returns the commands for gdb to run once it reaches the address.
    fn for_gdb(&self) -> String {
        match &self.then {
            Then::Stay => String::new(),
            // One `step` may not be enough to leave `lines`, so step up to twice more while gdb is still within them.
            //
            // The first step can stop at the code that binds the statement's pattern. The compiler emits instructions
            // with no line number just before that code, and gdb attributes them to whichever line precedes them.
            Then::Leave(lines) => {
                let lines =
                    lines.clone().map(|line| line.to_string()).collect::<Vec<_>>().join("|");
                let is_inside = format!("pipe frame | grep -qE '[.]rs:({lines})$'");
                let again = format!("{is_inside}\nif $_shell_exitcode == 0\n  step\nend\n");
                format!("step\n{again}{again}")
            }
            Then::Enter(line) => format!("advance {line}\nstep\n"),
        }
    }

    /// Returns the lldb command that sets a breakpoint in the solution's code.
    ///
    /// At most one `step` command is attached to the breakpoint. lldb would ignore a second one, because it stops
    /// running a breakpoint's commands as soon as one of them resumes the program.
    fn for_lldb(&self) -> String {
        const STEP: &str = "--breakpoint-name arrival -C 'breakpoint delete arrival' -C step";
        let address = self.address;
        match &self.then {
            Then::Stay => format!("breakpoint set --address {address:#x} --one-shot true\n"),
            Then::Leave(_) => format!("breakpoint set --address {address:#x} {STEP}\n"),
            Then::Enter(line) => {
                let line = line.trim_start_matches("./");
                format!("breakpoint set --joint-specifier \"{line}\" {STEP}\n")
            }
        }
    }
}

/// Returns the address of the calling thread's innermost frame in the solution.
pub(super) fn innermost_frame(solution: &[&str]) -> Option<usize> {
    let frames = backtrace();
    let (frame, _) =
        frames.lines().zip(frames.lines().skip(1)).find(|(_, at)| is_in(solution, at))?;
    address_of(frame)
}

/// Captures a backtrace with two lines per frame: `7: 0x55d0c0 - function` and `at file:line:column`.
fn backtrace() -> String {
    place::with_slashes(&format!("{:#}", Backtrace::force_capture()))
}

fn is_in(solution: &[&str], at: &str) -> bool {
    solution.iter().any(|name| at.contains(&format!("/{name}/src/")))
}

fn address_of(frame: &str) -> Option<usize> {
    let digits = frame.split_whitespace().find_map(|word| word.strip_prefix("0x"))?;
    usize::from_str_radix(digits, 16).ok()
}

/// Decides how to step past the assignment of a call's result. `number` is the call's 1-based line number in `source`.
fn finish_line(source: &str, number: usize) -> Then {
    let lines: Vec<&str> = source.lines().take(number).map(str::trim).collect();
    let Some((line, above)) = lines.split_last() else { return Then::Stay };
    // Do not step if the line contains a closure. In `call().map(|reply| ..)`, a step would skip the closure that
    // handles the reply. In `spawn(|| call())`, a step would return from the closure, out of the solution's code.
    if ["(|", ", |", "move |"].iter().any(|closure| line.contains(closure)) {
        return Then::Stay;
    }
    // The `if let` or `while let` pattern may be on an earlier line of the same statement.
    let mut statement = above.iter().rev().take_while(|line| !line.ends_with(['{', '}', ';']));
    let pattern =
        statement.position(|line| line.contains("if let ") || line.contains("while let "));
    Then::Leave(pattern.map_or(number, |distance| number - distance - 1)..=number)
}

/// Returns the `file:line` of a function call if its first argument is a closure. `call` is the call's location, as
/// `file:line:column`.
fn closure_at(call: &str) -> Option<String> {
    let (place, column) = call.rsplit_once(':')?;
    let (file, line) = place.rsplit_once(':')?;
    let source = fs::read_to_string(file).ok()?;
    let line = source.lines().nth(line.parse::<usize>().ok()?.checked_sub(1)?)?;
    let (_, arguments) = line.get(column.parse().ok()?..)?.split_once('(')?;
    arguments.trim_start_matches("move ").starts_with('|').then(|| place.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_is_assigned_but_no_handler_is_passed_over() {
        for (source, expected) in [
            ("if let Ok(reply) = end.call(&args) {", Then::Leave(1..=1)),
            ("if let Some(end) = end {\n    let reply = end.call(&args);", Then::Leave(2..=2)),
            ("while let Ok(reply) =\n    end.call(&args)", Then::Leave(1..=2)),
            ("end.call(&args).map(|reply| {", Then::Stay),
            ("spawn(move || end.call(&args));", Then::Stay),
            ("", Then::Stay),
        ] {
            assert_eq!(finish_line(source, source.lines().count()), expected, "{source}");
        }
    }
}
