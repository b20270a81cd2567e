//! Parses the command line that the user pasted from a failure report. This is either the report's `debug` line, or a
//! stop point such as `S1@2.996` followed by the report's `rerun` or `replay` command.

use anyhow::{Context as _, Error, Result, bail, ensure};
use labrecord::{Stop, shell};

/// The words that the parser skips in a command line pasted from a failure report.
const FILLING: [&str; 11] = [
    "cargo",
    "test",
    "debug",
    "rerun",
    "replay",
    "--",
    "--exact",
    "--ignored",
    "--include-ignored",
    "--nocapture",
    "\\",
];

#[derive(Debug, PartialEq)]
pub(super) struct Request {
    pub(super) test: String,
    pub(super) is_release: bool,
    variables: Vec<String>,
}

impl Request {
    pub(super) fn parse(arguments: &[String]) -> Result<Request> {
        let (mut stop, mut test, mut is_release, mut variables) = (None, None, false, Vec::new());
        for word in arguments.iter().flat_map(|argument| words(argument)) {
            match &*word {
                word if FILLING.contains(&word) => {}
                "--release" => is_release = true,
                _ if shell::variable(&word).is_some() => variables.push(word),
                _ if word.starts_with('-') => {
                    bail!("unexpected argument `{word}`: options come first")
                }
                _ => {
                    let slot = if word.contains('@') { &mut stop } else { &mut test };
                    if let Some(other) = slot.replace(word.clone()) {
                        bail!(
                            "got both `{other}` and `{word}`: expected one test and one stop point, \
                             such as S1@2.996"
                        );
                    }
                }
            }
        }
        let stop = stop.with_context(|| format!("missing stop point: expected {}", Stop::FORM))?;
        stop.parse::<Stop>().map_err(Error::msg)?;
        let has_run = variables.iter().any(|variable| {
            variable.starts_with("LAB_SEED=") || variable.starts_with("LAB_REPLAY=")
        });
        let paste = format!(
            "missing test or seed; paste the report's `rerun` or `replay` command after {stop}"
        );
        ensure!(has_run, paste);
        variables.push(format!("LAB_STOP={stop}"));
        Ok(Request { test: test.context(paste)?, is_release, variables })
    }

    /// Returns the command-line arguments to pass to the test binary.
    pub(super) fn arguments(&self) -> Vec<&str> {
        // Use a single thread, because libtest would otherwise warn once the test has been running for a minute.
        let mut all = vec![
            &*self.test,
            "--exact",
            "--include-ignored",
            "--nocapture",
            "--test-threads=1",
            "-q",
        ];
        all.extend(self.variables.iter().map(String::as_str));
        all
    }
}

/// Splits an argument into words, since editors pass the whole pasted line as a single argument. Backslashes are
/// treated as path separators, not as escapes.
fn words(argument: &str) -> Vec<String> {
    if argument.starts_with("LAB_") && !argument.contains(" cargo ") {
        return vec![argument.to_owned()];
    }
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    for c in argument.chars() {
        match (c, quote) {
            ('"' | '\'', None) => quote = Some(c),
            _ if quote == Some(c) => quote = None,
            (_, None) if c.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    words.into_iter().chain([word]).filter(|word| !word.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Result<Request> {
        Request::parse(&arguments.iter().map(ToString::to_string).collect::<Vec<_>>())
    }

    #[test]
    fn every_way_of_pasting_gives_the_same_run() {
        let usual = parse(&["S1@2", "a::b", r"LAB_REPLAY=my labs\x"]).unwrap();
        assert_eq!(usual.variables, [r"LAB_REPLAY=my labs\x", "LAB_STOP=S1@2"]);
        for line in [
            r#"  debug      cargo debug S1@2 a::b LAB_REPLAY="my labs\x""#,
            "S1@2 LAB_REPLAY='my labs\\x' \\\n   cargo test a::b -- --exact",
        ] {
            assert_eq!(parse(&[line]).unwrap(), usual);
        }
    }

    #[test]
    fn missing_and_extra_arguments_are_reported() {
        for (line, words) in [
            ("a::b LAB_SEED=1", "missing stop point"),
            ("S1@soon a::b LAB_SEED=1", "`S1@soon` is not a server"),
            ("S1@2 a::b", "missing test or seed"),
            ("S1 2.9 a::b LAB_SEED=1", "`S1` and `2.9`"),
            ("S1@2 a::b LAB_SEED=1 --with gdb", "options come first"),
        ] {
            let error = parse(&[line]).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
    }
}
