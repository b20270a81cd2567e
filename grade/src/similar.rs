//! Finds submissions that share code.

mod fingerprint;
mod page;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};

use self::fingerprint::{Passage, passages, winnow};
use crate::class::{Class, Layout, Tables};
use crate::labs::Labs;
use crate::print::print;
use crate::submission::Submission;
use crate::workspace::Files;
use crate::{outputs, workspace};

/// Find pairs of submissions that share code, and show them side by side.
///
/// Names, literals, comments and layout make no difference. A high share is a reason to read a pair, and not a proof.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Submissions, as for `grade run`. Add those of earlier years, and published solutions.
    #[arg(required = true)]
    submissions: Vec<PathBuf>,
    /// The page to write.
    #[arg(long, short)]
    out: PathBuf,
    /// The code that all students were given [default: the workspace's skeletons].
    #[arg(long)]
    skeleton: Option<PathBuf>,
    /// The labs to compare, such as 2,3 [default: those of grade.toml].
    #[arg(long, value_delimiter = ',')]
    labs: Vec<String>,
    /// Number of pairs to show.
    #[arg(long, default_value_t = 20)]
    pairs: usize,
    /// Ignore code that more than this number of students have.
    #[arg(long, default_value_t = 20)]
    common: usize,
}

/// Fewer fingerprints in common than this, about as many lines, can be chance.
const LEAST_SHARED: usize = 20;

struct Work {
    name: String,
    student: String,
    files: Files,
    /// The fingerprints of each file, without those of the skeleton.
    prints: BTreeMap<String, Vec<Passage>>,
}

struct Pair<'a> {
    works: [&'a Work; 2],
    shared: BTreeSet<u64>,
    /// The shared fingerprints as a share of those of the smaller work, so that added code does not hide a copy.
    percent: usize,
}

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root);
    let labs = root.as_deref().map_or_else(|_| Ok(Labs::default()), Labs::of_course)?;
    let labs = labs.choose(&options.labs)?;
    let skeleton = match &options.skeleton {
        Some(folder) => Submission::read_for(folder, &labs).context("the skeleton")?.files,
        None => labs.skeleton(&workspace::read(&root?)?)?,
    };
    ensure!(!skeleton.is_empty(), "this workspace has no skeleton: use --skeleton");
    let given = hashes(&skeleton);
    let mut works = Vec::new();
    for entry in
        Class::find(&options.submissions, &Tables::default(), Layout::Class, &labs)?.entries
    {
        match Submission::read_for(&entry.path, &labs) {
            Ok(read) => works.push(Work::new(entry.name, entry.student, read.files, &given)),
            Err(error) => eprintln!("skipped {}: {error:#}", entry.name),
        }
    }
    let mut pairs = pairs(&works, options.common);
    pairs.truncate(options.pairs);
    for pair in &pairs {
        print(&format!("{}\n", pair.title()));
    }
    outputs::write(&options.out, &page::page(&pairs)?)?;
    print(&format!(
        "{}: {} pairs of {} submissions\n",
        options.out.display(),
        pairs.len(),
        works.len()
    ));
    Ok(ExitCode::SUCCESS)
}

/// Returns the hashes of all passages, because an edit nearby can make any of them a fingerprint.
fn hashes(files: &Files) -> BTreeSet<u64> {
    files.values().flat_map(|text| passages(text)).map(|passage| passage.hash).collect()
}

impl Work {
    fn new(name: String, student: String, files: Files, given: &BTreeSet<u64>) -> Work {
        let own = |text: &[u8]| {
            let mut prints = winnow(&passages(text));
            prints.retain(|passage| !given.contains(&passage.hash));
            prints
        };
        let prints = files.iter().map(|(path, text)| (path.clone(), own(text))).collect();
        Work { name, student, files, prints }
    }
}

impl Pair<'_> {
    fn title(&self) -> String {
        let [a, b] = self.works.map(|work| &work.name);
        format!("{:>3} %  {a} and {b} ({} fingerprints)", self.percent, self.shared.len())
    }
}

/// Returns the pairs of different students' works that share code, the most similar first.
fn pairs(works: &[Work], common: usize) -> Vec<Pair<'_>> {
    let mut owners: BTreeMap<u64, BTreeSet<usize>> = BTreeMap::new();
    for (n, work) in works.iter().enumerate() {
        for passage in work.prints.values().flatten() {
            owners.entry(passage.hash).or_default().insert(n);
        }
    }
    let student = |n: &usize| &works[*n].student;
    owners.retain(|_, owners| owners.iter().map(student).collect::<BTreeSet<_>>().len() <= common);
    let mut sizes = vec![0; works.len()];
    let mut shared: BTreeMap<(usize, usize), BTreeSet<u64>> = BTreeMap::new();
    for (hash, owners) in &owners {
        for a in owners {
            sizes[*a] += 1;
            for b in owners.range(a..).filter(|b| student(a) != student(b)) {
                shared.entry((*a, *b)).or_default().insert(*hash);
            }
        }
    }
    shared.retain(|_, shared| shared.len() >= LEAST_SHARED);
    let pairs = shared.into_iter().map(|((a, b), shared)| {
        let percent = 100 * shared.len() / usize::min(sizes[a], sizes[b]);
        Pair { works: [&works[a], &works[b]], shared, percent }
    });
    let mut pairs: Vec<Pair> = pairs.collect();
    pairs.sort_by_key(|pair| std::cmp::Reverse((pair.percent, pair.shared.len())));
    pairs
}
