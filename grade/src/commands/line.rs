//! Repeats the running command, so that staff can paste it with one more option.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

use labbase::shell::quoted;

/// Returns this process's command line, to which an option can be appended.
pub(super) fn current() -> String {
    let words: Vec<String> = env::args_os().map(|word| word.to_string_lossy().into()).collect();
    format(&words)
}

fn format(words: &[String]) -> String {
    let (mut shown, mut rest) = (Vec::new(), words);
    while let [word, others @ ..] = rest {
        rest = others;
        let folder = Path::new(word).parent().filter(|it| !it.as_os_str().is_empty());
        let is_beside = |other: &&String| Path::new(other).parent() == folder;
        let siblings = others.iter().take_while(is_beside).chain([word]);
        let siblings: BTreeSet<PathBuf> = siblings.map(PathBuf::from).collect();
        match (word.split_once('=').filter(|_| word.starts_with("--")), folder) {
            // A rerun finds the secret in its output folder, and the terminal may be a public log.
            (Some(("--secret", _)), _) => {}
            _ if word == "--secret" => rest = others.get(1..).unwrap_or_default(),
            // Nothing could be appended after it.
            _ if word == "--" => {}
            (Some((option, value)), _) => shown.push(format!("{option}={}", quoted(value))),
            // The shell has replaced `class/*` by hundreds of names.
            (_, Some(folder)) if siblings.len() > 2 && siblings == visible(folder) => {
                shown.push(quoted(&folder.to_string_lossy()) + "/*");
                rest = &others[siblings.len() - 1..];
            }
            _ => shown.push(quoted(word)),
        }
    }
    shown.join(" ")
}

/// Returns what `folder/*` stands for.
fn visible(folder: &Path) -> BTreeSet<PathBuf> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten();
    all.filter(|it| !it.file_name().as_encoded_bytes().starts_with(b"."))
        .map(|it| it.path())
        .collect()
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn a_whole_folder_is_abbreviated_and_the_secret_is_left_out() {
        let folder = tempfile::tempdir().unwrap();
        let class = folder.path().display();
        for name in ["a", "b", "c", "d", ".hidden"] {
            fs::write(folder.path().join(name), "").unwrap();
        }
        let line = |names: &str, rest: &[&str]| {
            let files = names.chars().map(|name| format!("{class}/{name}"));
            let rest = rest.iter().map(ToString::to_string);
            format(&["grade".to_owned()].into_iter().chain(files).chain(rest).collect::<Vec<_>>())
        };
        let options = ["--secret", "s", "--keep-grade=Li, Bo", "--secret=s", "--out", "a b"];
        assert_eq!(
            line("abcd", &options),
            format!("grade {class}/* --keep-grade='Li, Bo' --out 'a b'")
        );
        assert_eq!(line("abc", &[]), format!("grade {class}/a {class}/b {class}/c"));
    }
}
