use super::*;
use crate::fixtures::{about, files};

fn manifest(name: &str, krate: &str, more: &str) -> String {
    format!(
        "name = \"{name}\"\ntitle = \"\"\nparts = [\"{name}A\"]\ncrates = [\"{krate}\"]\n\
         tests = \"{krate}/lab\"\nbinary = \"lab\"\n{more}"
    )
}

fn package(name: &str, dependencies: &[&str]) -> String {
    let lines: Vec<String> = dependencies.iter().map(|name| format!("{name} = '1'")).collect();
    format!("package.name = '{name}'\n[dependencies]\n{}", lines.join("\n"))
}

/// Returns a workspace with Labs 2, 3 and 5. Lab 5 depends on Lab 3.
fn workspace() -> Files {
    files([
        ("kvsrv/lab.toml", &manifest("2", "kvsrv", "")),
        ("kvsrv/Cargo.toml", &package("kvsrv", &["serde"])),
        ("kvsrv/lab/Cargo.toml", &package("kvsrv-lab", &["kvsrv"])),
        ("raft/lab.toml", &manifest("3", "raft", "default = true")),
        ("raft/Cargo.toml", &package("raft", &[])),
        ("raft/lab/Cargo.toml", &package("raft-lab", &["raft"])),
        ("shardkv/lab.toml", &manifest("5", "shardkv", "needs = ['3']")),
        ("shardkv/Cargo.toml", &package("shardkv", &["raft"])),
        ("shardkv/lab/Cargo.toml", &package("shardkv-lab", &["shardkv"])),
    ])
}

fn chosen_by(policy: &str) -> Result<Labs> {
    Labs::of(&workspace())?.with(&Choice::parse(policy)?)
}

fn names(labs: &Labs) -> Vec<&str> {
    labs.chosen().iter().map(|lab| &*lab.name).collect()
}

#[test]
fn a_policy_without_labs_keeps_the_default_ones() {
    assert_eq!(names(&chosen_by("seeds = 5").unwrap()), ["3"]);
    assert_eq!(names(&chosen_by("Labs = [5, '2']").unwrap()), ["2", "5"]);
    let error = chosen_by("labs = [7]").unwrap_err();
    assert_eq!(error.to_string(), "unknown lab `7`: expected one of 2, 3, 5");
}

#[test]
fn filters_choose_only_the_labs_that_they_name() {
    let labs = chosen_by("").unwrap();
    for (filter, chosen) in
        [("2A", "2"), ("kvsrv_2", "2"), ("shardkv_5A::x", "5"), ("persist_2", "3"), ("2", "3")]
    {
        assert_eq!(names(&labs.clone().narrowed_to(&[filter.to_owned()])), [chosen], "{filter}");
    }
    assert_eq!(names(&labs.and_named_by(&["2A".to_owned()])), ["2", "3"]);
}

#[test]
fn the_reference_replaces_only_crates_that_a_lab_uses() {
    let own = chosen_by("labs = [5]").unwrap();
    assert_eq!((own.crates(), own.first_crates()), (vec!["raft", "shardkv"], vec!["raft"]));
    let staffs = chosen_by("labs = [5]\nreference = ['raft']").unwrap();
    assert_eq!(
        (staffs.reference(), staffs.first_crates()),
        (vec!["raft"], vec!["raft", "shardkv"])
    );
    assert_eq!(chosen_by("labs = [3]\nreference = ['raft']").unwrap().reference(), [""; 0]);
    assert!(chosen_by("reference = ['rafd']").is_err());
}

#[test]
fn a_crate_that_no_manifest_lists_is_an_error() {
    let check = |path: &str, manifest: String| {
        let mut workspace = workspace();
        workspace.extend(files([("extra/Cargo.toml", &package("extra", &[])), (path, &manifest)]));
        Labs::of(&workspace)?.check(&workspace)
    };
    let refused = |path, manifest| check(path, manifest).unwrap_err().to_string();
    check("raft/lab/Cargo.toml", package("raft-lab", &["raft"])).unwrap();
    let said = refused("raft/lab/Cargo.toml", package("raft-lab", &["extra"]));
    assert!(said.starts_with("the tests of Lab 3 use the crate extra"), "{said}");
    let said = refused("raft/lab/Cargo.toml", package("raft-lab", &["kvsrv"]));
    assert!(said.starts_with("the tests of Lab 3 use the crate kvsrv"), "{said}");
    let said = refused("raft/Cargo.toml", package("raft", &["extra"]));
    assert!(said.starts_with("raft depends on extra"), "{said}");

    let labs = Labs::default();
    let test = About { lab: "shardkv".to_owned(), ..about("shardkv_5A::x", 1) };
    assert!(labs.of_test(&test, &labs.all()[0]).is_err());
    assert_eq!(labs.of_test(&about("raft_3E::own", 1), &labs.all()[0]).unwrap().name, "3");
}

#[test]
fn with_labrt_each_solution_of_the_staff_needs_the_simulated_std() {
    let check = |workspace: &Files| {
        Labs::of(workspace).unwrap().check(workspace).map_err(|error| error.to_string())
    };
    let add_line = |workspace: &mut Files, name: &str| {
        let manifest = workspace.get_mut(&format!("{name}/Cargo.toml")).unwrap();
        manifest.extend(b"\nstd.workspace = true");
    };
    let mut workspace = workspace();
    assert_eq!(check(&workspace), Ok(()));

    workspace.extend(files([("labrt/Cargo.toml", &package("labrt", &[]))]));
    assert!(check(&workspace).unwrap_err().contains("older than this program"));

    workspace.extend(files([("labrt/std/Cargo.toml", &package("labrt-std", &["labrt"]))]));
    add_line(&mut workspace, "kvsrv");
    add_line(&mut workspace, "raft");
    let said = check(&workspace).unwrap_err();
    assert!(
        said.contains("in shardkv/Cargo.toml") && said.ends_with("std.workspace = true"),
        "{said}"
    );

    add_line(&mut workspace, "shardkv");
    assert_eq!(check(&workspace), Ok(()));
    assert!(
        packages::Packages::of(&workspace).unwrap().needed_by("raft/lab").contains("labrt/std")
    );
}

#[test]
fn mistakes_in_a_manifest_are_named() {
    for (text, said) in [
        (manifest("6", "raft", "need = []"), "unknown field `need`"),
        (manifest("6", "raft", "needs = ['6']"), "a missing lab or forms a cycle"),
        (manifest("3", "raft", ""), "part 3A is defined twice"),
        (manifest("6", "raft", "").replace("\"6A\"", ""), "at least one part"),
    ] {
        let mut workspace = workspace();
        workspace.insert("x/lab.toml".to_owned(), text.into());
        let error = format!("{:#}", Labs::of(&workspace).unwrap_err());
        assert!(error.starts_with("x/lab.toml: ") && error.contains(said), "{error}");
    }
}

#[test]
fn a_skeleton_is_extended_only_by_chosen_labs() {
    let extension = manifest("6", "raft", "needs = ['3']\nskeleton.raft = 'x/skeleton'");
    let mut workspace = files([
        ("raft/lab.toml", &manifest("3", "raft", "default = true")),
        ("raft/skeleton/lib.rs", "// lab 6: from here\nmod more;\n// lab 6: to here\n"),
        ("x/lab.toml", &extension),
        ("x/skeleton/more.rs", ""),
    ]);
    let labs = Labs::of(&workspace).unwrap();
    assert_eq!(labs.skeleton(&workspace).unwrap(), files([("raft/src/lib.rs", "")]));
    let extended = labs.choose(&["6".to_owned()]).unwrap().skeleton(&workspace).unwrap();
    assert_eq!(extended, files([("raft/src/lib.rs", "mod more;\n"), ("raft/src/more.rs", "")]));

    workspace.insert("kvsrv/lab.toml".to_owned(), manifest("2", "kvsrv", "").into());
    let error = Labs::of(&workspace).unwrap().skeleton(&workspace).unwrap_err();
    assert_eq!(error.to_string(), "the skeleton kvsrv/skeleton/lib.rs is missing");
}
