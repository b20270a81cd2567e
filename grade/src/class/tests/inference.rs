//! Tests for submissions that are matched by the clues in their names.

use super::tables::{class, in_utc};
use super::*;
use crate::class::note::Note;
use crate::files::hash;

const ROSTER: &str = "name,sid,login,email,group
Ines Varga,2026001,ivarga,iv@example.edu,
Pavel Oduya,2026002,jsmith,,
Mara Quill,2026003,,,T1
\"Müller, Ines\",PB26004,,,T1
王伟,2 026 005,,,
王伟东,2026006,,,
苏晚晴,2026007,,,
Al Raft,3,,,";

/// The outcome for each student on the roster: the submission that counts, and the notes. The submission is `?` if the
/// score is withheld, and empty for a final zero. Later files have later times.
fn outcomes(
    names: &[impl AsRef<str>],
    roster: &str,
) -> Result<BTreeMap<String, (String, Vec<Note>)>> {
    let names = || names.iter().map(AsRef::as_ref);
    let files: Vec<String> = names().map(|name| format!("{name}.zip")).collect();
    let mut times = "submission,time\n".to_owned();
    times.extend(names().zip(10..).map(|(name, n)| format!("{name},2026-11-25 10:{n}\n")));
    let class =
        class(&files.iter().map(String::as_str).collect::<Vec<_>>(), roster, &times, in_utc())?;
    let policy = Policy::parse("seeds = 1").unwrap();
    let mut book = class.gradebook(&policy.terms(&[about("raft_3A::a", 1)]).unwrap(), &policy);
    for row in &mut book.rows {
        row.marks = Some(Marks { complete: true, passed: vec![Some(1)], ..Marks::default() });
    }
    let mut scores = book.standings_in(&class.circumstances(Clock::default(), false));
    scores.retain(|one| class.roster.contains_key(one.student));
    let outcome = |one: gradebook::StudentScore| {
        let counted = one.score.map_or("?", |_| one.row.map_or("", |row| &row.submission));
        (one.student.to_owned(), (counted.to_owned(), one.notes))
    };
    Ok(scores.into_iter().map(outcome).collect())
}

fn author(name: &str, roster: &str) -> Option<String> {
    let class = class(&[&format!("{name}.zip")], roster, "", Tables::default()).unwrap();
    assert_eq!(class.guesses.inferred.contains_key(name), class.entries[0].student != name);
    Some(class.entries[0].student.clone()).filter(|student| student != name)
}

#[test]
fn a_file_is_matched_if_all_clues_point_at_one_student() {
    for (student, names) in [
        (
            "Ines Varga",
            "2026001_3_lab|2026001_Ines|mywork - Ines Varga|Varga_lab3a|x iv@example.edu",
        ),
        (
            "Ines Varga",
            "Varga_Ines_ivarga_71001|VargaInes-2026-11-25|2026001-raft|2026099 Ines Varga|my_Ines_Varga",
        ),
        ("Müller, Ines", "lab3pb26004final|PB26004_Ines|Muller_lab3"),
        (
            "王伟",
            "1班-2026005-王伟-实验3|2026005_wangwei|2026005_Wang|2026005_王伟_晚_晴|2026005_王伟_东西|王 伟 实验|王伟实验3",
        ),
        ("王伟东", "2026006-王伟东|2026006_WangWeiDong|2026006_weidong_wang"),
    ] {
        for name in names.split('|') {
            assert_eq!(author(name, ROSTER).as_deref(), Some(student), "{name}");
        }
    }
}

#[test]
fn a_file_with_conflicting_or_weak_clues_stays_unmatched() {
    let conflicting = "2026002_Quill|2026001_Varga_Oduya|2026001_VargaOduya|2026001+PB26004|ivarga-2026002|\
        2026002_Muller|2026005-王伟东|2026006-王伟东-王伟|2026006_suwanqing|2026006_晚晴|T1-2026003|\
        2026001_vargaoduya|2026006_wanqing|2026006_wang_su";
    let weak = "Ines_lab3|Mara_Smith|jsmith2_lab3|王伟强|20260011|2026-001-lab3|lab_3|raft-final|\
        Ana Ines Varga|ines_varga_santos";
    for name in conflicting.split('|').chain(weak.split('|')) {
        assert_eq!(author(name, ROSTER), None, "{name}");
    }
}

#[test]
fn a_canvas_id_is_no_clue() {
    let export =
        "Student,ID,SIS Login ID\n\"Varga, Ines\",5840,ivarga\n\"Quill, Mara\",5842,mquill";
    assert_eq!([author("6.5840-lab3", export), author("mara-6.5840-lab3", export)], [None, None]);
    assert_eq!(author("mquill-6.5840", export).unwrap(), "Quill, Mara");
    assert_eq!(author("lab3-5840", "name,id\nAl,5840").unwrap(), "Al");
}

#[test]
fn competing_files_withhold_the_scores_that_depend_on_them() {
    let counted = |files: &str, extra: &str| {
        let roster = format!("name,sid,role,excused\nAl,1001,,\nBo,1002,,\n{extra}");
        let all = outcomes(&files.split(' ').collect::<Vec<_>>(), &roster).unwrap();
        let shown = |(file, notes): (String, Vec<Note>)| {
            file + if notes.contains(&Note::UnmatchedFile) { "!" } else { "" }
        };
        all.into_values().map(shown).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(counted("1001_Al", ""), "1001_Al ");
    assert_eq!(counted("1001_xi 1001_yu", ""), "? ?");
    assert_eq!(counted("1001 1001_v2", ""), "?! ?");
    assert_eq!(counted("1001_Al 1001_Bo", ""), "1001_Al! ?!");
    // Everyone has a file.
    assert_eq!(counted("1001 1001_v2 1002", ""), "1001! 1002");
    assert_eq!(counted("1001_xi 1001_xi_v2 1002", ""), "1001_xi_v2 1002");
    assert_eq!(counted("1001_xi 1002_yu 1001_yu_v2", ""), "? 1002_yu");
    assert_eq!(counted("1001_v1 1002_v1 1001_v2", ""), "? 1002_v1");
    assert_eq!(counted("1001_dist 1002_dist 1001_dist_v2", ""), "? 1002_dist");
    // Staff and excused students need none.
    let others = "Cy,1003,TA,\nDi,1004,,yes";
    assert_eq!(counted("1001_Al 1001_Al_new 1002", others), "1001_Al_new 1002 ?");
}

#[test]
fn a_report_does_not_compete_with_the_work() {
    for files in [
        ["2026001.zip", "2026001-report.pdf"],
        ["2026001_Varga.zip", "2026001_Varga.pdf"],
        ["iv@example.edu.zip", "iv@example.edu.pdf"],
    ] {
        let class = class(&files, ROSTER, "", Tables::default()).unwrap();
        assert!(matches!(&class.entries[..], [one] if one.path.ends_with(files[0])), "{files:?}");
        assert!(!class.unused.is_in_doubt("Ines Varga") && class.guesses.unmatched.is_empty());
    }
    let class = class(&["2026001|a.pdf", "2026001_x.zip"], ROSTER, "", Tables::default()).unwrap();
    assert!(class.entries.iter().map(|entry| &entry.student).eq(["2026001_x", "Ines Varga"]));
}

/// Names on the roster, each with its spelling in a file name. Some are close, or share a part.
const NAMES: [(&str, &str); 10] = [
    ("Ines Varga", "Varga"),
    ("Ines Vargas", "Vargas"),
    ("Pavel Oduya", "Pavel_Oduya"),
    ("Mara Quill", "MaraQuill"),
    ("Marc Quill", "Marc"),
    ("Wei Li", "Li_Wei"),
    ("Wei Lu", "Lu"),
    ("Zoë Müller", "Muller"),
    ("苏晚晴", "suwanqing"),
    ("何远山", "何远山"),
];

/// Students name their files in these ways. In the last, `#` is followed by a nickname that the roster lacks.
const FORMS: [&str; 7] = ["#_@", "@-#", "lab3 @ #", "#", "#_lab", "#_distsys", "#_%"];

#[test]
fn a_typo_never_changes_another_students_score_without_review() {
    let mut roster = "name,sid\n".to_owned();
    roster.extend(NAMES.iter().zip(0..).map(|((name, _), n)| format!("{name},202600{n}\n")));
    let mut reviews = 0;
    for seed in 0..200 {
        let mut draws = 0..;
        let mut below = |count: usize| {
            let drawn = hash::seed("typos", &seed.to_string(), draws.next().unwrap()).0;
            usize::try_from(drawn % count as u64).unwrap()
        };
        // A typo in a bare number can give exactly what a classmate would have typed. That shows only if the classmate
        // hands in a file, so only the forms with a name are tried with absent students.
        let has_names = seed % 2 == 0;
        let mut files = Vec::new();
        for (n, (student, name)) in NAMES.iter().enumerate() {
            let form = FORMS[below(if has_names { 3 } else { FORMS.len() })];
            let nickname = format!("nick{}", char::from(b"abcdefghij"[n]));
            let file =
                form.replace('#', &format!("202600{n}")).replace('@', name).replace('%', &nickname);
            let versions = [usize::from(!has_names), 1, 1, 1, 1, 1, 1, 1, 2, 2][below(10)];
            files.extend(
                ["", "_v2"][..versions].iter().map(|end| (*student, format!("{file}{end}"))),
            );
        }
        let mut names: Vec<String> = files.iter().map(|(_, file)| file.clone()).collect();
        let before = outcomes(&names, &roster).unwrap();
        if files.array_windows().all(|[a, b]| a.0 != b.0) {
            for (student, (counted, notes)) in &before {
                let own = files.iter().find(|(author, _)| author == student);
                assert_eq!(counted, own.map_or("", |(_, file)| file), "{names:?}");
                assert!(!notes.contains(&Note::UnmatchedFile), "{names:?}");
            }
        }

        let victim = below(files.len());
        let mut typed: Vec<char> = names[victim].chars().collect();
        let (at, other) = (below(typed.len()), char::from(b"0123456789acisu_"[below(16)]));
        match below(6) {
            0 => typed.insert(at, other),
            1 => drop(typed.remove(at)),
            2 => typed[at] = other,
            3 => typed.swap(at, at.saturating_sub(1)),
            // The last digit of the number is the one that leads to a classmate.
            _ => {
                let end = typed.array_windows().position(|two| *two == ['6', '0']).unwrap() + 3;
                typed[end] = char::from(b"0123456789"[below(10)]);
            }
        }
        let typed = String::from_iter(typed);
        if names.contains(&typed) {
            continue;
        }
        names[victim] = typed;
        let after = outcomes(&names, &roster).unwrap_or_else(|error| panic!("{names:?}: {error}"));
        for (student, (counted, notes)) in &after {
            let is_flagged = counted == "?" || notes.contains(&Note::UnmatchedFile);
            let is_same = *counted == before[student].0;
            // A score that was withheld before may become final, but only with the student's own work.
            let is_own =
                files.iter().rfind(|(author, _)| author == student).map_or("", |(_, file)| file)
                    == counted;
            assert!(
                student == files[victim].0 || is_flagged || is_same || is_own,
                "{student}: {names:?}"
            );
        }
        assert_ne!(after[files[victim].0].0, "", "a final zero for the author: {names:?}");
        reviews += usize::from(after.values().any(|(counted, _)| counted == "?"));
    }
    assert!(reviews > 50, "{reviews}");
}
