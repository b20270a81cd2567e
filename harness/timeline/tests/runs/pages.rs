//! Checks that a timeline page shows the right steps, and that its embedded run can be read back.

use serde_json::json;
use timeline::model::Group;
use timeline::why::Postmortem;
use timeline::{Run, page, page_beside, run_of_file};

use crate::violations::run;

#[test]
fn a_vote_lost_in_a_crash_is_explained_from_the_start() {
    let postmortem =
        Postmortem::of(&run("elected; 2000 S1 crashed; 2100 S1 started; 2101 S1 term:1
        3000 S2 term:1,vote:2,role:candidate; 3100 S2 S1 Vote term:1 term:1; 3205 S1 term:1,vote:2
        3400 S2 role:leader; 3400 fails safety servers:[0,2],term:1"));
    assert_eq!(postmortem.findings[0].rule, timeline::rules::Rule::Persistence);
    let texts: Vec<&str> = postmortem.steps.iter().map(|step| &*step.text).collect();
    let wanted = [
        "S0 votes for S0 in T1",
        "S1 votes for S0 in T1",
        "S1 restarts in T1, with no vote and an empty log",
        "S1 no longer has its vote for S0 in T1 after a restart",
        "S1 votes for S2 in T1",
        "S2 leads T1, which S0 led",
    ];
    let places: Vec<_> =
        wanted.iter().map(|want| texts.iter().position(|text| text == want)).collect();
    assert!(places.iter().all(Option::is_some) && places.is_sorted(), "{texts:#?}");
}

#[test]
fn the_operation_whose_result_fails_the_test_is_a_wrong_step() {
    let mut run = run("elected; 9000 fails safety servers:[0]");
    let read = |from, to| json!({ "client": "on S0", "key": "", "call": "read()", "from": from, "to": to });
    run.operations = serde_json::from_value(json!([read(8000, 9000), read(8500, 8999)])).unwrap();
    let wrong = |run: &Run| {
        let steps = Postmortem::of(run).steps.into_iter();
        steps.filter(|step| step.wrong).map(|step| step.operation).collect::<Vec<_>>()
    };
    assert_eq!(wrong(&run), [Some(0)]);

    run.operations.remove(0);
    assert_eq!(wrong(&run), [], "an operation that returned earlier has passed its checks");
}

#[test]
fn a_page_holds_its_run() {
    let mut run = run("elected; 9000 fails safety - </script> S0 & <b>");
    run.test = "a </script> test".into();
    let page = page(&run, &Postmortem::of(&run));
    assert!(page.starts_with("<!doctype html>"));
    assert!(!page.contains("{{data}}") && !page.contains("{{script}}"), "a placeholder is left");
    assert_eq!(page.matches("</script>").count(), 2);
    assert_eq!(run_of_file(&page).unwrap(), run);
    assert!(run_of_file("<html>").is_err());
    assert!(page_beside(&run, &run).len() > page.len());
}

/// Never regenerate `version-2.json`: it proves that files in version 2 of the format can still be opened.
#[test]
fn a_stored_run_keeps_its_groups_tracks_and_extensions() {
    let stored = include_str!("version-2.json");
    let run: Run = run_of_file(stored).unwrap();
    let [Group { run: group, .. }] = &run.groups[..] else { panic!("{:?}", run.groups) };
    assert_eq!((run.tracks.len(), group.tracks.len(), group.extensions.len()), (1, 1, 4));
    let json: serde_json::Value = serde_json::from_str(stored).unwrap();
    assert_eq!(serde_json::to_value(&run).unwrap(), json);
    assert_eq!(run_of_file(&page(&run, &Postmortem::of(&run))).unwrap(), run);

    let later = run_of_file(&stored.replace("\"version\":2", "\"version\":5")).unwrap_err();
    assert_eq!(later.to_string(), "it has version 5, but this program reads 1 to 4");
}

/// Never regenerate these files either.
#[test]
fn a_stored_run_keeps_its_fields_and_their_note() {
    for stored in [include_str!("version-3.json"), include_str!("version-4.json")] {
        let run: Run = run_of_file(stored).unwrap();
        let json: serde_json::Value = serde_json::from_str(stored).unwrap();
        assert_eq!(serde_json::to_value(&run).unwrap(), json);

        let without = Run { fields: Vec::new(), fields_note: None, ..run.clone() };
        let without = page(&without, &Postmortem::of(&run));
        let with = labpage::with_fields(&without, &run.fields, run.fields_note.as_deref());
        assert_eq!(run_of_file(&with.unwrap()).unwrap(), run);
    }
}
