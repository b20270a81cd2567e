//! `grade learn`: creates and updates a git repository with the chosen labs, for learners who are not in a course.

pub(crate) mod git;
mod libraries;
mod options;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail, ensure};
use labbase::Root;
use labbase::shell::{self, MAKE};
use labscan::course::{SELF_STUDY, learn_command};
use labscan::rubric::{self, Graded, Rubric};
use labworkspace::cargo;
use labworkspace::files::workspace::{self, MANIFEST, PRISTINE};
use labworkspace::labs::{Lab, Labs, Place, crates_of};

use self::git::Git;
pub use self::options::HELP;
use self::options::Options;
use super::handout::update::{Changes, Handout};
use super::handout::{self, Reader};
use crate::print;

/// The value of `--supplied` that stands for the crates of all prerequisites.
const ALL: &str = "all";

const ELSEWHERE: &str =
    "To extend the reference solution instead of yours, add only the later lab to a new DIR";

/// Runs the command with these arguments. It looks for the clone at `root`, unless they name another place.
pub fn run(arguments: &[OsString], root: &Path) -> Result<ExitCode> {
    let Some(options) = &Options::parse(arguments)? else { return Ok(ExitCode::SUCCESS) };
    Git::ensure_installed()?;
    let root = find_clone(options.root.as_deref().unwrap_or(root))?;
    let mut staff = handout::staff(&root)?;
    // Course settings do not apply to an independent learner.
    staff.remove("grade.toml");
    let folder = handout::folder(&options.folder)?;
    ensure_lasting(&folder, &root)?;

    let mut handout = Handout::open(&folder)?;
    let (is_new, earlier) = (handout.is_new(), handout.labs()?);
    let wanted = select(Labs::of(&staff)?, &handout, options)?;
    let labs = wanted.and_needed_unless_supplied();
    let rubric = rubric(&handout, options)?;
    let mut tree = handout::complete(&staff, Reader::Student, &labs, None, &rubric)?.files;
    tree.insert(
        SELF_STUDY.into(),
        "`make learn` created this folder. No course grades it.\n".into(),
    );

    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    let git = Git(&folder);
    git.init()?;
    git.set_source(root.path())?;
    let clean = git.clean()?;
    let changes = handout.update(&tree, &staff, options.restore)?;

    print(&format!("{}: {}\n", folder.display(), handout::titled(&labs.chosen())));
    print_supplied(&labs, &earlier, options);
    let mut homework = labs.chosen();
    homework.retain(|lab| !wanted.is_chosen(lab));
    if !homework.is_empty() {
        let command = learn_command(None, &folder, &options.labs.join(","), Some(ALL));
        print(&format!(
            "  needs     {}, which you write first. To use the reference solutions instead:\n{:12}{command}\n",
            handout::titled(&homework),
            ""
        ));
    }
    if rubric.graded == Graded::Mit {
        print("  graded    MIT's tests; the others are optional\n");
    } else if is_new && labs.chosen().iter().any(|lab| !lab.mit.is_empty()) {
        print("  graded    all tests; to score only MIT's, add GRADED=mit (cargo: --graded=mit)\n");
    }
    if !is_new {
        print(&changes.to_string());
    }
    commit(&git, &handout, &changes, &clean)
        .context("your lab folder is ready, but the handout could not be committed")?;
    if is_new {
        libraries::pass_on(&root, &folder);
        warn_of_earlier_work(&root);
    }
    let chosen = labs.chosen();
    let added = chosen.iter().find(|lab| !earlier.contains(&lab.name));
    if let Some(lab) = added.or(chosen.last().filter(|_| chosen.len() < earlier.len())) {
        print(&first_steps(lab, &folder));
    }
    Ok(ExitCode::SUCCESS)
}

/// Prints which crates are supplied, and what that means for the `earlier` labs of the folder.
fn print_supplied(labs: &Labs, earlier: &[String], options: &Options) {
    if !labs.supplied().is_empty() {
        print(&format!("  supplied  {}\n", labs.supplied().join(", ")));
    } else if !options.supplied.is_empty() {
        print("  supplied  nothing: you write every crate that these labs use\n");
        if labs.crates().iter().any(|name| extends_own(labs, name)) {
            print(&format!("{:12}{ELSEWHERE}\n", ""));
        }
    }
    let mut both = labs.placed(Place::Beside);
    both.retain(|name| !labs.is_extended(name));
    if !both.is_empty() {
        print(&format!(
            "{:12}`{MAKE} use-supplied` switches from your own {}\n",
            "",
            both.join(", ")
        ));
    }
    for lab in labs.all().iter().filter(|lab| earlier.contains(&lab.name) && !labs.is_chosen(lab)) {
        let is_extended = lab.crates.iter().any(|name| labs.is_extended(name));
        print(&format!(
            "  replaced  Lab {0}, which you had not started; LABS={0} brings it back{1}\n",
            lab.name,
            if is_extended { " until you edit its crate" } else { "" }
        ));
    }
}

/// Returns `true` if the learner writes this crate in one lab, and extends it in another.
fn extends_own(labs: &Labs, name: &str) -> bool {
    labs.writing(name).iter().filter(|lab| labs.is_chosen(lab)).count() > 1
}

/// Returns the folder's labs and supplied crates, together with those that `options` adds.
///
/// Supplying `all` removes each prerequisite from the learner's labs, unless they have started it, named it in `--labs`,
/// or can already switch between their crate and the supplied one.
fn select(labs: Labs, handout: &Handout, options: &Options) -> Result<Labs> {
    let mut kept = handout.labs()?;
    let missing = "your lab folder contains a lab that is missing from this copy of raftlab";
    let goals = labs.clone().choose(&kept).context(missing)?.choose(&options.labs)?;
    let mut prerequisites = goals.used();
    prerequisites.retain(|lab| {
        let is_named = !options.labs.is_empty() && goals.is_chosen(lab);
        !is_named && goals.used().iter().any(|later| later.needs.contains(&lab.name))
    });

    let named: Vec<_> = options.supplied.iter().map(|name| name.trim().to_lowercase()).collect();
    let mut supplied: Vec<&str> = named.iter().map(String::as_str).collect();
    let before = Labs::of(handout.latest())?;
    if supplied.contains(&ALL) {
        supplied.retain(|name| *name != ALL);
        supplied.extend(crates_of(prerequisites.iter().copied()));

        let started = handout.crates_with_work()?;
        let is_untouched = |name: &String| {
            !started.contains(name)
                && !before.supplied().contains(&&**name)
                && handout.is_pristine(&format!("{name}/Cargo.toml")).unwrap_or(false)
        };
        for lab in prerequisites.iter().filter(|lab| lab.crates.iter().all(is_untouched)) {
            kept.retain(|name| *name != lab.name);
        }
    }

    let labs = labs.choose(&[&kept[..], &options.labs].concat())?;
    let labs = labs.supply(&before.supplied())?.supply(&supplied)?;
    let (earlier, later) = (handout.labs()?, labs.and_needed_unless_supplied());
    for name in before.supplied() {
        let first = labs.writing(name)[0];
        let gets_skeleton = later.is_chosen(first) && !earlier.contains(&first.name);
        ensure!(
            !gets_skeleton || !handout.crates_with_work()?.contains(name),
            "a skeleton would replace the supplied {name}, which you have edited; move {name}/src \
             elsewhere and add RESTORE=yes, or add Lab {} to a new DIR",
            first.name
        );
    }
    for name in labs.needlessly_supplied() {
        if named.iter().any(|named| named == name) {
            ensure!(!extends_own(&labs, name), "cannot supply {name}: you write it. {ELSEWHERE}");
            bail!("cannot supply {name}: none of your labs depends on it; add a lab that does");
        }
    }
    Ok(labs)
}

/// Returns the rubric for the new handout: the folder's existing rubric, with `--graded` applied if it was given.
fn rubric(handout: &Handout, options: &Options) -> Result<Rubric> {
    let text = handout.latest().get(rubric::FILE).map(|text| String::from_utf8_lossy(text));
    let mut rubric = Rubric::parse(&text.unwrap_or_default()).context(rubric::FILE)?;
    rubric.graded = options.graded.unwrap_or(rubric.graded);
    Ok(rubric)
}

/// Returns the clone of raftlab that contains `start`.
fn find_clone(start: &Path) -> Result<Root> {
    let advice = "this command needs a raftlab clone";
    let Ok(root) = workspace::find(start) else {
        bail!(
            "{advice}, but {} is not inside one; get one with `git clone` and run the command there",
            workspace::resolved(start)?.display()
        );
    };
    if root.join(PRISTINE).exists() {
        let clone = workspace::source_of(root.path()).filter(|clone| clone.path().exists());
        let clone =
            clone.map_or("your clone".to_owned(), |clone| clone.path().display().to_string());
        bail!(
            "{advice}, but {} is a lab folder; run this command in {clone}",
            root.path().display()
        );
    }
    Ok(root)
}

/// Returns instructions for starting a lab that was just added.
fn first_steps(lab: &Lab, folder: &Path) -> String {
    let (page, chinese) = (&lab.page, format!("book/zh/src/{}", lab.page));
    let chinese = if folder.join(&chinese).exists() {
        format!(" (中文: {chinese})")
    } else {
        String::new()
    };
    format!(
        "\nNext, run the first tests. They will fail and tell you what to implement:\n\n    \
         cd {}\n    cargo test {}\n\nThe first build takes a few minutes. Meanwhile, read this page in that folder:\n\n    \
         book/en/src/{page}{chinese}\n",
        shell::quoted(&folder.to_string_lossy()),
        lab.parts[0],
    )
}

/// Fails if `folder` is in a place where `cargo clean` or `git clean` would delete it.
fn ensure_lasting(folder: &Path, root: &Root) -> Result<()> {
    let advice = if folder.join(PRISTINE).exists() {
        "move it elsewhere, such as ../my-labs, and rerun with the new path"
    } else {
        "choose another folder, such as ../my-labs"
    };
    let name = folder.display();
    ensure!(!cargo::is_in_target(folder, root), "`cargo clean` would delete {name}: {advice}");
    ensure!(
        !folder.starts_with(root.path()),
        "{name} is inside raftlab, next to the solutions: {advice}"
    );
    Ok(())
}

/// Commits the handout files that have changed since the handout was last committed. Skips any file that contains the
/// learner's uncommitted work. `clean` lists the files that had no uncommitted changes before the update.
fn commit(git: &Git, handout: &Handout, changes: &Changes, clean: &BTreeSet<String>) -> Result<()> {
    let (committed, tree) = (git.committed_hand_out(), handout.latest());
    let mut paths = BTreeSet::from([PRISTINE.to_owned()]);
    for path in committed.keys().chain(tree.keys()) {
        if committed.get(path) != tree.get(path) && handout.is_pristine(path)? {
            paths.insert(path.clone());
        }
    }
    paths.extend(changes.rewritten().filter(|path| clean.contains(*path)).map(str::to_owned));
    paths.extend(changes.patches().map(str::to_owned));

    let labs = Labs::of(tree)?;
    let mut added = labs.chosen();
    added.retain(|lab| !committed.contains_key(&format!("{}/{MANIFEST}", lab.folder)));
    let message = if added.is_empty() {
        "Update the harness".to_owned()
    } else {
        format!("Add {}", handout::titled(&added))
    };
    if git.commit(&paths, &message)? {
        let rest = if git.is_dirty()? { "; your own changes were not committed" } else { "" };
        print(&format!("  commit    \"{message}\"{rest}\n"));
    }
    Ok(())
}

/// Warns if the default `grade handout` folder contains earlier work, which the new folder will not include.
fn warn_of_earlier_work(root: &Root) {
    let folder = root.join(handout::DEFAULT_FOLDER);
    let work = Handout::open(&folder).and_then(|handout| handout.crates_with_work());
    if work.is_ok_and(|crates| !crates.is_empty()) {
        print(&format!("note: {} contains earlier work. {}\n", folder.display(), handout::MOVE_IT));
    }
}
