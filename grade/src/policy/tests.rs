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
    Policy::parse(policy).unwrap().terms(&suite)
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
    // The policy of a real course with 400 runs: half a percent for each run above 200, and a bonus.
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
    ] {
        assert!(Policy::parse(text).is_err(), "{text}");
    }
    let error = terms("[parts.9Z]").unwrap_err();
    assert_eq!(error.to_string(), "the policy names part 9Z, which does not exist");
}

/// grade.toml in the workspace states the defaults.
#[test]
fn the_policy_of_the_workspace_is_the_default() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../grade.toml");
    let policy = Policy::read(&file).unwrap();
    let scan = policy.scan.values().all(|action| *action == Action::Reject);
    assert!(scan && policy.scan.len() == 6, "{:?}", policy.scan);
    assert_eq!(Policy { scan: BTreeMap::new(), ..policy }, Policy::default());
}

#[test]
fn the_final_grading_never_has_fewer_seeds() {
    let text = "final_seeds = 50\nparts.3A.seeds = 5\nparts.3B.seeds = 80";
    let suite = ["raft_3A::a", "raft_3B::b", "raft_3C::c"].map(|test| about(test, 1));
    let terms = Policy::parse(text).unwrap().after_deadline().terms(&suite).unwrap();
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
        .terms(&["real::a", "real::b"].map(real))
        .unwrap();
    assert_eq!([terms[0].seeds, terms[1].seeds], [3, 20]);
}
