//! The layers of the crate depend on each other in one direction.

use grade::workspace;
use regex::Regex;

/// The order is that of the table in `lib.rs`. A path of `released.rs` names no layer, so it is refused as well.
#[test]
fn a_layer_uses_only_those_below_it() {
    let rows =
        include_str!("../src/lib.rs").lines().filter_map(|line| line.strip_prefix("//! | `"));
    let layers: Vec<&str> = rows.filter_map(|row| row.split('`').next()).collect();
    let paths = Regex::new(r"\bcrate::(\{[^;]*|\w+)").unwrap();
    for (file, source) in workspace::read("src".as_ref()).unwrap() {
        let Some((folder, _)) = file.split_once('/').filter(|_| !file.contains("/tests")) else {
            continue;
        };
        let allowed = &layers[layers.iter().position(|it| *it == folder).expect(folder)..];
        let source = String::from_utf8(source).unwrap();
        let code = source.split("mod tests {").next().unwrap();
        for path in paths.captures_iter(code) {
            for used in path[1].trim_matches(['{', '}']).split(", ") {
                assert!(allowed.contains(&used), "{file} uses `{used}`, which is not below it");
            }
        }
    }
}
