//! Checks that the committed figures are those that would be drawn now.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, DirEntry};
use std::io;
use std::path::Path;
use std::process::Command;

fn files(folder: &Path) -> io::Result<BTreeMap<OsString, String>> {
    let file = |entry: io::Result<DirEntry>| {
        let entry = entry?;
        Ok((entry.file_name(), fs::read_to_string(entry.path())?))
    };
    fs::read_dir(folder)?.map(file).collect()
}

#[test]
fn figures_are_up_to_date() {
    let place = Path::new(env!("CARGO_TARGET_TMPDIR")).join("scenarios");
    let _ = fs::remove_dir_all(&place);
    fs::create_dir_all(&place).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_labbook"))
        .args(["scenarios", "draw"])
        .current_dir(&place)
        .output();
    let output = output.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let committed = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../figures/runs")).unwrap();
    let drawn = files(&place.join("book/figures/runs")).unwrap();
    let names: BTreeSet<&OsString> = committed.keys().chain(drawn.keys()).collect();
    let differ: Vec<_> =
        names.into_iter().filter(|name| committed.get(*name) != drawn.get(*name)).collect();
    assert!(differ.is_empty(), "run `make scenarios` to update {differ:?}");
}
