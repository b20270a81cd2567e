//! Random terms, in which the roster changes after everyone has handed in. Nothing is graded: a file's name tells whose
//! work it is. `TERMS=100..600` selects other seeds.

use std::collections::BTreeSet;

use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::*;

const GIVEN: [&str; 10] = ["Ada", "Bob", "Cyd", "Dan", "Eva", "Fay", "Gus", "Hal", "Ivy", "Jon"];
const FAMILY: [&str; 6] = ["Varga", "Oduya", "Quill", "Roe", "Novak", "Sandu"];
const GROUPS: [&str; 6] = ["team0", "team1", "", "", "", ""];
const LAST_YEAR: &str = "sid,name\n2025001,Kim Varga\n2025002,Ada Loeb\n2025003,Lou Ito";

#[derive(Clone, Copy, Debug)]
struct Student {
    family: &'static str,
    group: &'static str,
    login: u32,
}

#[derive(Debug)]
struct Term {
    folder: tempfile::TempDir,
    is_canvas: bool,
    /// The results folder, and the one that it is merged into, if any.
    outs: Vec<PathBuf>,
    students: [Student; 10],
    listed: Vec<usize>,
    /// How the roster writes names.
    style: u32,
    files: Vec<PathBuf>,
    /// The students who wrote each submission.
    authors: BTreeMap<String, BTreeSet<usize>>,
    /// The student and submission that each note is about.
    notes: BTreeMap<PathBuf, (usize, String)>,
}

impl Term {
    /// Everyone hands in once, alone or with their group. The last two students join the roster later.
    fn new(seed: u64, rng: &mut Xoshiro256PlusPlus) -> Term {
        let (folder, is_canvas) = (tempfile::tempdir().unwrap(), seed % 2 == 1);
        let outs = ["out", "merged"].map(|name| folder.path().join(name));
        let outs = outs[..if seed.is_multiple_of(3) { 2 } else { 1 }].to_vec();
        outs.iter().try_for_each(fs::create_dir).unwrap();
        let students = std::array::from_fn(|n| {
            let group = if n < 8 { GROUPS.choose(rng).unwrap() } else { "" };
            Student { family: FAMILY.choose(rng).unwrap(), group, login: 0 }
        });
        let mut authors = BTreeMap::<_, BTreeSet<_>>::new();
        for (n, Student { family, group, .. }) in students.into_iter().enumerate() {
            let uploader = students.iter().position(|other| other.group == group).unwrap();
            let given = GIVEN[n];
            let name = match (group, rng.random_range(0..5)) {
                ("", _) if is_canvas => format!("{family}{given}_410{n}").to_lowercase(),
                ("", 0) => format!("202600{n}_{given}_{family}"),
                ("", 1) => format!("{given}_{family}"),
                // A first run cannot know that the author of such a file is missing from the roster.
                ("", 2) if n < 8 => format!("{family}_lab3_v{n}"),
                ("", 3) => format!("202600{n}_nick"),
                ("", _) => format!("202600{n}"),
                _ if is_canvas => format!("{group}_410{uploader}"),
                _ => group.to_owned(),
            };
            authors.entry(name).or_default().insert(n);
        }
        let file = |(name, n): (&String, u32)| {
            let upload = if is_canvas { format!("_9000{n}_lab") } else { String::new() };
            folder.path().join(format!("{name}{upload}.zip"))
        };
        let files: Vec<_> = authors.keys().zip(0..).map(file).collect();
        files.iter().try_for_each(|file| fs::write(file, "")).unwrap();
        let (listed, notes) = ((0..8).collect(), BTreeMap::new());
        Term { folder, is_canvas, outs, students, listed, style: 0, files, authors, notes }
    }

    fn change(&mut self, rng: &mut Xoshiro256PlusPlus) {
        let (anyone, n) = (rng.random_range(0..10), *self.listed.choose(rng).unwrap());
        let (student, family) = (&mut self.students[n], FAMILY.choose(rng).unwrap());
        match rng.random_range(0..10) {
            0 | 1 if !self.listed.contains(&anyone) => self.listed.push(anyone),
            2 if self.listed.len() > 3 => self.listed.retain(|other| *other != n),
            3 => student.family = family,
            4 => (student.family, student.login) = (family, student.login + 1),
            5 => student.login += 1,
            6 => self.style = rng.random_range(0..3),
            7 => student.group = GROUPS.choose(rng).unwrap(),
            8 => drop(self.run(LAST_YEAR)),
            _ => self.listed.shuffle(rng),
        }
    }

    fn roster(&self) -> String {
        let row = |n: &usize| {
            let (given, Student { family, group, login }) = (GIVEN[*n], self.students[*n]);
            let name = match self.style {
                0 => format!("{given} {family}"),
                1 => format!("\"{family}, {given}\""),
                _ => format!("{given} {family}").to_uppercase(),
            };
            let id = if self.is_canvas { format!("410{n}") } else { format!("p{n}@example.edu") };
            format!("{name},{id},202600{n},u{n}x{login},{group}")
        };
        let ids = if self.is_canvas { "ID,SIS User ID,SIS Login ID" } else { "email,sid,login" };
        let rows: Vec<_> = self.listed.iter().map(row).collect();
        format!("student,{ids},group\n{}", rows.join("\n"))
    }

    /// Does what `grade run` and `grade merge` do, apart from grading.
    fn run(&self, roster: &str) -> Result<Class> {
        let (table, out) = (self.folder.path().join("roster.csv"), &self.outs[0]);
        fs::write(&table, roster)?;
        let tables =
            Tables { roster: Some(table), earlier: Some(out.clone()), ..Tables::default() };
        let mut class = Class::find(&self.files, &tables, Layout::Class, &Labs::default())?;
        class.guard_notes(out)?;
        class.save_matches(out)?;
        let book = class.gradebook(&[], &Policy::default());
        for folder in &self.outs {
            if folder != out {
                History::merge(out, folder, &book.rows)?;
            }
            fs::write(folder.join("gradebook.json"), book.json()?)?;
            let settings = json!({"identities": class.identities});
            fs::write(folder.join("grading.json"), settings.to_string())?;
        }
        Ok(class)
    }

    /// Runs and answers until no file waits. Staff who are asked about new groups go back to the roster `before`.
    fn settle(&mut self, before: &[Student; 10]) -> Class {
        for _ in 0..3 {
            let class = self.run(&self.roster()).unwrap();
            if class.known.guesses.waiting.is_empty() {
                return class;
            }
            if self.students.map(|one| one.group) == before.map(|one| one.group) {
                self.answer(&class.known.guesses.waiting);
            } else {
                self.students = *before;
            }
        }
        panic!("files keep waiting");
    }

    fn answer(&self, waiting: &BTreeSet<String>) {
        let answered = |row: &str| {
            let cell = row.split(',').next().unwrap();
            if !row.ends_with(',') || !waiting.contains(cell) {
                return format!("{row}\n");
            }
            let authors = &self.authors[cell.trim_end_matches(".zip").trim_end_matches('/')];
            match authors.iter().find(|n| self.listed.contains(n)) {
                Some(_) if cell.starts_with("team") => format!("{row}{}\n", &cell[..5]),
                Some(n) => format!("{row}202600{n}\n"),
                None => format!("{row}nobody\n"),
            }
        };
        let table = self.outs[0].join("matches.csv");
        let text: String = fs::read_to_string(&table).unwrap().lines().map(answered).collect();
        fs::write(table, text).unwrap();
    }

    /// Checks that each student has exactly their own work and notes, and then writes some more notes.
    fn check(&mut self, class: &Class, rng: &mut Xoshiro256PlusPlus) {
        let mut given = BTreeSet::new();
        for Entry { name, author, student, .. } in &class.entries {
            let n = class.identities[student].ids["number"][6..].parse().unwrap();
            given.insert((n, author));
            let about = (n, author.clone());
            for out in &self.outs {
                let note = out.join(name).join("feedback/note.txt");
                for (path, other) in self.notes.iter().filter(|(path, _)| path.starts_with(out)) {
                    assert_eq!(*path == note, *other == about, "{}: {about:?}", path.display());
                }
                if rng.random_bool(0.2) {
                    fs::create_dir_all(note.parent().unwrap()).unwrap();
                    fs::write(&note, "private").unwrap();
                    self.notes.insert(note, about.clone());
                }
            }
        }
        let all = self.authors.iter().flat_map(|(file, all)| all.iter().map(move |n| (*n, file)));
        assert_eq!(given, all.filter(|(n, _)| self.listed.contains(n)).collect());
    }
}

#[test]
fn no_term_has_a_wrong_score_or_a_misplaced_note() {
    let seeds = env::var("TERMS").unwrap_or("0..24".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    // In term 2456, a renamed student leaves and returns, after staff have marked their file as nobody's.
    for seed in (first.parse().unwrap()..end.parse().unwrap()).chain([2456]) {
        let rng = &mut Xoshiro256PlusPlus::seed_from_u64(seed);
        let mut term = Term::new(seed, rng);
        for step in 0..12 {
            let before = term.students;
            if step > 0 {
                term.change(rng);
            }
            eprintln!("seed {seed}, step {step}:\n{}", term.roster());
            let class = term.settle(&before);
            term.check(&class, rng);
        }
    }
}
