use super::*;
use crate::fixtures::about;

fn terms(policy: &str) -> Result<Vec<Terms>> {
    let suite = [
        about("raft_3A::a", 5),
        about("raft_3A::b", 10),
        about("raft_3B_hidden::c", 20),
        about("torture::d", 0),
        about("torture::e", 0),
    ];
    Policy::parse(policy).unwrap().terms(&suite, &Labs::default())
}

#[track_caller]
fn near(a: f64, b: f64) {
    assert!((a - b).abs() < 1e-9, "{a} is not {b}");
}

#[test]
fn curves() {
    near(Curve::All.share(20, 20), 1.0);
    near(Curve::All.share(19, 20), 0.0);
    near(Curve::Threshold(0.9).share(18, 20), 1.0);
    near(Curve::Threshold(0.9).share(17, 20), 0.0);
    // These two curves model a real course that runs 400 seeds. `half` awards 0.5 % of the points for each passing seed
    // beyond the first 200. `bonus` rewards pass rates close to 100 %.
    let half = Curve::Slope { from: 0.5, power: 1.0 };
    near(half.share(300, 400), 0.5);
    near(half.share(100, 400), 0.0);
    let bonus = Curve::Slope { from: 0.95, power: 2.0 };
    near(bonus.share(390, 400), 0.25);
    near(bonus.share(400, 400), 1.0);
    for curve in [Curve::All, Curve::Threshold(0.5), half, bonus] {
        near(curve.share(0, 0), 0.0);
    }
}

#[test]
fn tests_override_parts_and_parts_the_default() {
    let terms = terms(
        "seeds = 7
         curve = { threshold = 0.9 }
         [parts.3A]
         hidden = true
         [tests.'raft_3A::b']
         seeds = 9
         hidden = false
         curve = { slope = { from = 0.5 } }",
    )
    .unwrap();
    let seeds: Vec<u64> = terms.iter().map(|terms| terms.seeds).collect();
    assert_eq!(seeds, [7, 9, 7, 7, 7]);
    let hidden: Vec<bool> = terms.iter().map(|terms| terms.hidden).collect();
    assert_eq!(hidden, [true, false, true, false, false]);
    assert_eq!(terms[1].curve, Curve::Slope { from: 0.5, power: 1.0 });
}

#[test]
fn tests_share_the_points_of_their_part() {
    for (policy, points) in [
        ("", [5.0, 10.0, 20.0, 0.0, 0.0]),
        ("[parts.3A]\npoints = 30", [10.0, 20.0, 20.0, 0.0, 0.0]),
        ("[parts.torture]\npoints = 10", [5.0, 10.0, 20.0, 5.0, 5.0]),
        ("[tests.'torture::e']\npoints = 10", [5.0, 10.0, 20.0, 0.0, 10.0]),
        (
            "[parts.3A]\npoints = 40\n[tests.'raft_3A::a']\npoints = 10",
            [10.0, 30.0, 20.0, 0.0, 0.0],
        ),
    ] {
        let terms = terms(policy).unwrap();
        terms.iter().zip(points).for_each(|(terms, points)| near(terms.points, points));
    }
    for policy in [
        "[parts.3A]\npoints = 5\n[tests.'raft_3A::a']\npoints = 10",
        "[parts.3B]\npoints = 5\n[tests.'raft_3B_hidden::c']\npoints = 3",
    ] {
        let error = terms(policy).unwrap_err().to_string();
        assert!(error.contains("do not add up"), "{error}");
    }
}

#[test]
fn invalid_policies_are_refused() {
    for text in [
        "seed = 3",
        "seeds = 0",
        "curve = 'linear'",
        "curve = { threshold = 1.5 }",
        "curve = { slope = { from = 1.0 } }",
        "[parts.3A]\npoint = 3",
        "[parts.3A]\npoints = -3",
        "[scan]\nstatics = 'flag'",
        "[limits]\nmemory = 3",
        "seeds = 4000000000",
        "final_seeds = 4000000000",
        "[parts.3A]\nseeds = 4000000000",
    ] {
        assert!(Policy::parse(text).is_err(), "{text}");
    }
    let error = terms("[parts.9Z]").unwrap_err();
    assert_eq!(error.to_string(), "the policy names part 9Z, which does not exist");
}

/// The values in the workspace's `grade.toml` must match the built-in defaults.
#[test]
fn the_policy_of_the_workspace_is_the_default() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../grade.toml");
    let policy = Policy::find(Some(&file), &Root::new(Path::new("."))).unwrap();
    let scan = policy.scan.values().all(|action| *action == Action::Reject);
    assert!(scan && policy.scan.len() == 6, "{:?}", policy.scan);
    assert_eq!(Policy { scan: BTreeMap::new(), ..policy }, Policy::default());
}

#[test]
fn the_final_grading_never_has_fewer_seeds() {
    let text = "final_seeds = 50\nparts.3A.seeds = 5\nparts.3B.seeds = 80";
    let suite = ["raft_3A::a", "raft_3B::b", "raft_3C::c"].map(|test| about(test, 1));
    let terms =
        Policy::parse(text).unwrap().after_deadline().terms(&suite, &Labs::default()).unwrap();
    assert_eq!(terms.iter().map(|terms| terms.seeds).collect::<Vec<_>>(), [50, 80, 50]);
}

#[test]
fn the_final_grading_has_no_more_real_runs() {
    let text = "final_seeds = 50\ntests.'real::a'.seeds = 3\ntests.'real::b'.points = 1";
    let real = |test: &str| About {
        test: test.to_owned(),
        part: "real".to_owned(),
        ..about("raft_3A::a", 0)
    };
    let terms = Policy::parse(text)
        .unwrap()
        .after_deadline()
        .terms(&["real::a", "real::b"].map(real), &Labs::default())
        .unwrap();
    assert_eq!([terms[0].seeds, terms[1].seeds], [3, 20]);
}

#[test]
fn a_policy_is_read_as_people_write_it() {
    let clean = "seeds = 20\ncounts = 'best'\nleaderboard = true\nparts.3A.points = 12.5\n\
                 [late]\ndue = '2026-11-26T04:59:00Z'\nfree_days = 2\npercent_per_day = 10";
    for (usual, other) in [
        ("'2026-11-26T04:59:00Z'", "2026-11-25T23:59:00-05:00"),
        ("'2026-11-26T04:59:00Z'", "'Nov 25, 2026 11:59 PM -0500'"),
        ("seeds = 20", "Seeds\u{a0}= 20.0"),
        ("20\n", "'20'\n"),
        ("12.5", "\"12.5\""),
        ("'best'", "“Best”"),
        ("true", "'true'"),
        ("3A", "3a"),
        ("[late]", "[Late]"),
        ("free_days", "free-days"),
        ("= 10", "= '10 %'"),
    ] {
        let text = clean.replace(usual, other);
        assert_eq!(Policy::parse(&text).unwrap(), Policy::parse(clean).unwrap(), "{other}");
    }
    for (usual, other, said) in [
        ("'2026-11-26T04:59:00Z'", "2026-11-25T23:59:00", "needs a time zone"),
        ("'2026-11-26T04:59:00Z'", "2026-11-25", "line 6"),
        ("20\n", "20.5\n", "line 1"),
        ("20\n", "20\nSEEDS = 5\n", "`seeds` is set twice"),
        ("free_days", "freedays", "unknown field `freedays`"),
        ("12.5", "-1", "3A: points must not be negative"),
    ] {
        let error = format!("{:#}", Policy::parse(&clean.replace(usual, other)).unwrap_err());
        assert!(error.contains(said), "{error}");
    }
}

#[test]
fn mits_tests_exist() {
    let lab = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/lab");
    let labs = Labs::read(&Root::new(lab.join("../.."))).unwrap();
    for test in labs.chosen().iter().flat_map(|lab| &lab.mit) {
        let (module, name) = test.split_once("::").unwrap();
        let source = std::fs::read_to_string(lab.join(format!("{module}.rs"))).unwrap();
        assert!(source.replace('\r', "").contains(&format!("\n#[test]\nfn {name}()")), "{test}");
    }
}

#[test]
fn mits_tests_can_have_all_points_of_their_parts() {
    let others =
        [("raft_3A::new", 9), ("raft_3A_hidden::h", 3), ("shard_5A::s", 4), ("torture::t", 0)];
    let labs = Labs::default();
    let all = labs.all().iter().flat_map(|lab| &lab.mit).map(|test| (&**test, 1)).chain(others);
    let suite: Vec<About> = all.map(|(test, points)| about(test, points)).collect();
    for (more, count, points_of_3a, total) in [
        ("", 51, 5.0, 63.0),
        ("parts.3A.points = 30", 51, 10.0, 78.0),
        ("tests.'raft_3A_hidden::h'.points = 3", 52, 4.0, 63.0),
        ("parts.torture.points = 7", 52, 5.0, 70.0),
    ] {
        let terms = Policy::parse(&format!("graded = 'mit'\n{more}"))
            .unwrap()
            .terms(&suite, &Labs::default())
            .unwrap();
        assert_eq!(terms.len(), count, "{more}");
        near(terms[0].points, points_of_3a);
        near(terms.iter().map(|terms| terms.points).sum(), total);
    }
    let error =
        Policy::parse("graded = 'mit'").unwrap().terms(&suite[1..], &Labs::default()).unwrap_err();
    assert_eq!(error.to_string(), "MIT's test raft_3A::initial_election does not exist");
}

#[test]
fn a_new_test_changes_neither_named_points_nor_a_named_total() {
    let suite = [about("raft_3A::a", 4), about("raft_3A::b", 10), about("raft_3A::new", 1)];
    let a = "parts.3A.points = 32\ntests.'raft_3A::a'.points = 10";
    for (policy, points) in [
        (a, [10.0, 20.0, 2.0]),
        (&format!("{a}\ntests.'raft_3A::b'.points = 22"), [10.0, 22.0, 0.0]),
    ] {
        let terms = Policy::parse(policy).unwrap().terms(&suite, &Labs::default()).unwrap();
        terms.iter().zip(points).for_each(|(terms, points)| near(terms.points, points));
    }
}

/// A grading run can resume only if its policy serializes exactly as it did when the run started. Settings that were
/// added in later releases must therefore be left out unless they are used.
#[test]
fn newer_settings_are_not_saved_unless_they_are_used() {
    assert!(
        serde_json::to_string(&Policy::default())
            .unwrap()
            .starts_with(r#"{"seeds":20,"final_seeds":null,"#)
    );
}

#[test]
fn points_for_the_stress_tests_of_one_lab_do_not_stop_the_grading_of_another() {
    let labs = Labs::default().choose(&["3".to_owned()]).unwrap();
    let suite = [about("raft_3A::a", 4)];
    for policy in ["parts.torture.points = 5", "tests.'torture::kv'.points = 5"] {
        let policy = Policy::parse(policy).unwrap();
        assert_eq!(policy.terms(&suite, &labs).unwrap().len(), 1);
        assert!(policy.terms(&suite, &Labs::default()).is_err());
    }
}

#[test]
fn an_error_quotes_only_the_start_of_a_long_line() {
    let long = "x".repeat(100_000);
    for policy in [format!("seeds = '{long}'"), format!("{long} = 1"), format!("seeds = '{long}")] {
        let error = format!("{:#}", Policy::parse(&policy).unwrap_err());
        assert!(error.contains("line 1") && error.len() < 2000, "{error}");
    }
}
