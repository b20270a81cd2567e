use std::env;
use std::process::Command;

/// Runs one of the ignored tests, and returns whether it passed, and its output with single spaces.
pub(crate) fn run(test: &str, variables: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(env::current_exe().expect("this program"));
    command.args([test, "--exact", "--ignored"]).envs(variables.iter().copied());
    let output = command.output().expect("it starts");
    let printed = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
    (output.status.success(), printed.split_whitespace().collect::<Vec<_>>().join(" "))
}
