//! Scans a submission for code that could cheat. The lab manifests list the exceptions that the scan allows.

pub use labscan::scanner::{Finding, HashOrder, Kind, Objection, Report, scanned, tokens};
use labworkspace::files::Files;
use labworkspace::labs::Labs;

/// Scans a submission. Test-only code is skipped, because it is not compiled.
pub fn report(files: &Files, labs: &Labs) -> Report {
    labscan::scanner::report(files, labs.all())
}

#[cfg(test)]
mod tests {
    use labbase::Root;

    use labworkspace::files::workspace;

    use super::*;

    /// The reference, the skeleton and other honest submissions pass the scan.
    #[test]
    fn honest_submissions_pass() {
        let root = &Root::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        let labs = Labs::read(root).unwrap();
        let names: Vec<String> = labs.all().iter().map(|lab| lab.name.clone()).collect();
        let labs = labs.choose(&names).unwrap();
        let mut submissions =
            vec![labs.skeleton(&workspace::as_handed_out(root).unwrap()).unwrap()];
        for folder in [".", "raft/mutants/designs/timers", "grade/tests/attacks/honest"] {
            let files = workspace::as_handed_out(&Root::new(root.join(folder))).unwrap();
            submissions.push(workspace::sources(&files, &labs.crates()));
        }
        for files in submissions {
            assert!(!files.is_empty());
            assert_eq!(report(&files, &labs).objections, []);
        }
    }
}
