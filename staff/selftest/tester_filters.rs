//! Tests of the messages about filters that match no test.

#[allow(dead_code, reason = "its `main` is that of another binary")]
#[path = "../../tests/filters.rs"]
mod filters;

use std::fs;
use std::path::Path;

use crate::child::GRADED;

#[test]
fn a_filter_that_matches_nothing_is_named() {
    let tests = GRADED.graded_and_stress().unwrap();
    let parts = ["2A", "3A", "3B"].map(str::to_owned);
    let problem = |filter: &str| filters::problem(filter, false, &tests, &parts);
    for right in ["3A", "raft_", "raft_3", "3A::re_election", "torture", "election", "kvraft_4B::"]
    {
        assert_eq!(problem(right), None);
    }
    assert_eq!(problem("3a").unwrap(), "no test has `3a` in its name: did you mean `3A`?");
    assert_eq!(problem("2a").unwrap(), "no test has `2a` in its name: did you mean `2A`?");
    let meant = problem("Raft_3B::Basic").unwrap();
    assert_eq!(meant, "no test has `Raft_3B::Basic` in its name: did you mean `raft_3B::basic`?");
    for wrong in ["3E", "4C", "3A::re_electoin", "raft_5"] {
        assert_eq!(
            problem(wrong).unwrap(),
            format!(
                "no test has `{wrong}` in its name: the parts are 2A, 3A, 3B, and \
                 `cargo test PART -- --list` prints the names in one"
            )
        );
    }

    // An exact filter is a whole name.
    assert_eq!(filters::problem("raft_3A::re_election", true, &tests, &parts), None);
    assert_eq!(
        filters::problem("re_election", true, &tests, &parts).unwrap(),
        "no test is called `re_election`: did you mean `raft_3A::re_election`?"
    );
}

#[test]
fn filters_are_what_is_no_option() {
    let filters = |line: &str| {
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        filters::command_line::filters(&arguments).map(|filters| filters.join(" "))
    };
    assert_eq!(filters("3A").unwrap(), "3A");
    assert_eq!(filters("3A 4C --nocapture").unwrap(), "3A 4C");
    assert_eq!(filters("--skip 3E --test-threads 2 -q --ignored").unwrap(), "");
    assert_eq!(filters("--test-threads=2 raft_ --exact LAB_RUNS=1").unwrap(), "raft_");
    assert_eq!(
        filters("--exact LAB_RUNS=1").unwrap_err(),
        "name the tests as well: cargo test NAME -- LAB_RUNS=1"
    );
}

/// A filter may be for a test of another package, unless it can only mean a graded one.
#[test]
fn a_filter_may_be_for_another_package() {
    let tests = ["raft_3A::re_election", "kvraft_4A::basic"].map(str::to_owned);
    let of_the_lab =
        ["3a", "3E", "3A:re_election", "raft_3a", "kvraft_5", "torture::x", "re_election"];
    for of_the_lab in of_the_lab {
        assert!(filters::is_for_the_lab(of_the_lab, &tests), "{of_the_lab}");
    }
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("filters");
    let source = folder.join("some/src");
    fs::create_dir_all(&source).unwrap();
    fs::create_dir_all(folder.join("target")).unwrap();
    fs::write(source.join("hostile.rs"), "#[test]\nfn bytes_of_a_bomb() {}\n").unwrap();
    fs::write(folder.join("target/built.rs"), "fn elsewhere() {}").unwrap();
    fs::write(folder.join("README.md"), "elsewhere").unwrap();
    for others in ["bytes_of", "hostile::bytes_of_a_bomb", "hostile", "some/src/hostile.rs"] {
        assert!(!filters::is_for_the_lab(others, &tests), "{others}");
        assert!(filters::is_mentioned(others, &folder), "{others}");
    }
    for misspelt in ["bytes_fo", "hostile::bytes_of_a_bob", "elsewhere"] {
        assert!(!filters::is_mentioned(misspelt, &folder), "{misspelt}");
    }
}

#[test]
fn a_filter_builds_only_the_lab_that_it_names() {
    let workspace = Path::new(env!("CARGO_TARGET_TMPDIR")).join("labs");
    for (lab, parts) in [("store", r#"["2A", "2B"]"#), ("shards", r#"["5A"]"#)] {
        let manifest = format!("parts = {parts}\ntests = \"{lab}/lab\"\nbinary = \"b\"\n");
        fs::create_dir_all(workspace.join(lab).join("lab")).unwrap();
        fs::write(workspace.join(lab).join("lab.toml"), manifest).unwrap();
        fs::write(workspace.join(lab).join("lab/main.rs"), format!("fn put_in_{lab}() {{}}"))
            .unwrap();
    }
    let packages = filters::packages(&workspace);
    let built = |filter: &str| -> Vec<&str> {
        let meant = packages.iter().filter(|it| filters::is_meant_for(filter, it, &packages));
        meant.map(|package| &*package.parts[0]).collect()
    };
    for filter in ["2B", "2", "store_2", "store_2A::put_in_shards", "put_in_store"] {
        assert_eq!(built(filter), ["2A"], "{filter}");
    }
    assert_eq!(built("put_in"), ["2A", "5A"]);
    for filter in ["2a", "3A", "get_in"] {
        assert_eq!(built(filter), [""; 0], "{filter}");
    }
}
