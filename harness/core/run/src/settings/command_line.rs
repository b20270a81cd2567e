//! The arguments of a test program, and those of the cargo that has started it.
//!
//! `tests/filters.rs` includes this file, so it may use nothing but `std`.

use std::process::Output;

/// The options of libtest that take the next argument as their value.
const WITH_VALUE: [&str; 7] =
    ["--color", "--format", "--logfile", "--shuffle-seed", "--skip", "--test-threads", "-Z"];

/// Returns the filters among a test program's arguments, without the variables, such as `LAB_SEED=1`.
///
/// libtest takes variables for filters that match nothing. So it is an error if there are only variables.
pub(crate) fn filters(arguments: &[String]) -> Result<Vec<&str>, String> {
    let is_value = |n: usize| n > 0 && WITH_VALUE.contains(&&*arguments[n - 1]);
    let all = arguments.iter().map(String::as_str).enumerate();
    let positional = all.filter(|(n, it)| !it.starts_with('-') && !is_value(*n)).map(|(_, it)| it);
    let (variables, filters): (Vec<&str>, Vec<&str>) =
        positional.partition(|it| it.starts_with("LAB_") && it.contains('='));
    if filters.is_empty() && !variables.is_empty() {
        return Err(format!("name the tests as well: cargo test NAME -- {}", variables.join(" ")));
    }
    Ok(filters)
}

/// Returns the names of the tests in the output of `--list`.
pub(crate) fn listed_tests(listed: &Output) -> Vec<String> {
    let listed = String::from_utf8_lossy(&listed.stdout);
    listed.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect()
}

/// Returns the arguments of the parent process, without those for the tests.
#[cfg(unix)]
pub(crate) fn arguments_of_cargo() -> Vec<String> {
    let id = std::os::unix::process::parent_id().to_string();
    let ps = || std::process::Command::new("ps").args(["-o", "args=", "-p", &id]).output();
    let (line, separator) = match std::fs::read(format!("/proc/{id}/cmdline")) {
        Ok(line) => (line, '\0'),
        Err(_) => (ps().map(|output| output.stdout).unwrap_or_default(), ' '),
    };
    let line = String::from_utf8_lossy(&line);
    line.trim_end().split(separator).take_while(|word| *word != "--").map(str::to_owned).collect()
}

/// Windows has no safe call for the arguments of another process, so cargo is assumed to have none.
#[cfg(not(unix))]
pub(crate) fn arguments_of_cargo() -> Vec<String> {
    Vec::new()
}

/// Returns an argument without its value: `--profile` for `--profile=ci`, and `-p` for `-praft`.
pub(crate) fn option_of(argument: &str) -> &str {
    if argument.starts_with("--") {
        argument.split('=').next().unwrap_or(argument)
    } else {
        argument.get(..2).unwrap_or(argument)
    }
}
