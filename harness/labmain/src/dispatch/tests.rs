use std::path::Path;

use labbase::Root;
use labscan::manifest;

use super::*;

/// Routes a command line as a test binary would. `folder` is the binary's folder, and `own` lists the binary's tests.
/// Returns the other binaries that would run, or the error message.
fn route(folder: &str, own: &[&str], line: &str) -> String {
    let root = Root::new(Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap());
    let workspace =
        Workspace { labs: manifest::read_all(&root).unwrap(), here: root.join(folder), root };
    let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    let own: Vec<String> = own.iter().copied().map(str::to_owned).collect();
    match workspace.route(&Arguments::parse(&words).unwrap(), &own, |filter| filter == "a_doctest")
    {
        Ok(programs) => {
            let named =
                programs.iter().map(|program| format!("{} {}", program.folder, program.target));
            named.collect::<Vec<_>>().join(", ")
        }
        Err(error) => error.to_string(),
    }
}

fn at_the_top(line: &str) -> String {
    route("tests", &["raft_3A::re_election", "raft_3B::basic_agree"], line)
}

#[test]
fn a_filter_builds_only_the_lab_that_it_names() {
    for line in ["2A", "2", "kvsrv_2", "3A 2A 2B", "kvsrv_2A::reliable_put --exact", "mem_put_many"]
    {
        assert_eq!(at_the_top(line), "kvsrv/lab --test=lab2", "{line}");
    }
    assert_eq!(at_the_top("hunt::raftext --exact"), "raftext/lab --test=lab6");
    for line in ["", "3A", "raft_3", "basic_agree", "--skip 2A --test-threads 2", "LAB_RUNS=1"] {
        assert_eq!(at_the_top(line), "", "{line}");
    }
}

#[test]
fn a_unit_test_is_found_by_its_name() {
    assert_eq!(at_the_top("persist::tests"), "raft --lib");
}

#[test]
fn the_folder_of_a_crate_passes_graded_tests_on() {
    assert_eq!(route("raft", &[], "initial_election"), "tests --test=lab");
    assert_eq!(route("raft", &[], "persist::tests"), "");
    assert!(route("raft", &[], "no_such").starts_with("no test matches `no_such`"));
    assert_eq!(route("kvsrv", &[], "raft_3A::re_election"), "tests --test=lab");
    assert_eq!(route("kvsrv", &[], "a_doctest"), "");
    assert_eq!(route("kvsrv", &[], ""), "");
    assert!(route("kvsrv", &[], "2a").ends_with("did you mean `2A`?"));
}

#[test]
fn a_skipped_filter_builds_no_lab() {
    assert_eq!(at_the_top("2A 3A --skip 2A"), "");
}

#[test]
fn a_crate_accepts_a_filter_for_another_package() {
    assert_eq!(route("raft", &[], "bytes::tests::debug_is_short"), "");
}

#[test]
fn a_program_without_tests_stands_for_all_labs() {
    let all = route("tests/all", &[], "");
    assert!(
        all.starts_with("mr/lab --test=lab1, kvsrv/lab --test=lab2, tests --test=lab, rsm"),
        "{all}"
    );
}

#[test]
fn a_filter_that_matches_nothing_is_named() {
    for (line, words) in [
        ("3a", "no test matches `3a`: did you mean `3A`?"),
        ("3A 2a", "did you mean `2A`?"),
        ("Raft_3B::Basic", "did you mean `raft_3B::basic`?"),
        ("3A::re_electoin", "did you mean `3A::re_election`?"),
        (
            "re_election --exact",
            "no test named `re_election`: did you mean `raft_3A::re_election`?",
        ),
        ("raft_3 --exact", "remove --exact"),
        ("3E", "the parts are 1A, 1B, 2A"),
        ("one_server_commits", "`alone::one_server_commits` is not compiled"),
    ] {
        assert!(at_the_top(line).contains(words), "{line}: {}", at_the_top(line));
    }
}
