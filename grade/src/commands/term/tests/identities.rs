//! Tests how students are matched across grading runs. In these tests, the digits at the end of a name stand for an id.
//! As on Moodle, a student gets a different id for each assignment.

use super::{COURSE, refusal, results};

#[test]
fn a_stable_id_takes_precedence_over_a_name() {
    let gradings =
        ["wei1 email=a 10@0, wei2 email=b 20@0", "wei1 email=B 21@0, chen3 email=a 11@0", "-"];
    assert_eq!(results(COURSE, gradings, ""), "chen 10/0 11/0 ?/? 3, wei 20/0 21/0 ?/? 3");
}

#[test]
fn a_name_that_only_one_student_has_is_enough() {
    let gradings = ["ada1 10@0, bob2 20@0", "bob1 21@0, Ada2 11@0", "-"];
    assert_eq!(results(COURSE, gradings, ""), "Ada 10/0 11/0 ?/? 3, bob 20/0 21/0 ?/? 3");
}

#[test]
fn namesakes_without_ids_stop_the_term_until_staff_tell_them_apart() {
    let two = "wei1 10@0, wei2 20@0";
    assert!(refusal([two, "wei3 1@0", "-"], "").contains("`wei3` could be `wei1` or `wei2`"));
    assert!(refusal(["wei3 1@0", two, "-"], "").contains("`wei1` and `wei2` could both be `wei3`"));
    assert!(refusal([two, two, "-"], "").contains("could be"));

    let named = "students.'Wei B'.name = { one = 'wei2', two = 'wei1' }";
    assert_eq!(
        results(COURSE, [two, two, "-"], named),
        "wei 10/0 20/0 ?/? 3, Wei B 20/0 10/0 ?/? 3"
    );
}

#[test]
fn a_namesake_with_another_id_is_another_student() {
    let gradings = ["ada 1@0, wei login=a 10@0", "ada 1@0, wei login=b 20@1", "-"];
    assert_eq!(
        results(COURSE, gradings, ""),
        "ada 1/0 1/0 ?/? 3, wei (a) 10/0 ?/? ?/? ?, wei (b) ?/? ?/? ?/? ?"
    );
}

#[test]
fn gradings_without_a_common_student_or_without_names_are_refused() {
    let error = refusal(["ada 1@0, bob 1@0", "al 1@0, bo 1@0", "-"], "");
    assert!(error.contains("none of its students (such as `al`)"), "{error}");
    assert!(
        refusal(["90210 1@0", "90210 1@0", "-"], "").contains("cannot identify student `90210`")
    );
}

#[test]
fn a_student_who_is_not_on_a_roster_gets_no_zero() {
    let gradings = ["ada 1@0, bob 1@0", "ada 1@0, bob 1@0, eve 50@1", "ada 1@0, eve 50@0"];
    assert_eq!(
        results(COURSE, gradings, ""),
        "ada 1/0 1/0 1/0 3, bob 1/0 1/0 ?/0 3, eve ?/0 50/1 50/0 2"
    );
    let settled = "students.bob.dropped = true\nstudents.eve.score.one = 0";
    assert_eq!(results(COURSE, gradings, settled), "ada 1/0 1/0 1/0 3, eve 0/0 50/1 50/0 2");
}

#[test]
fn without_rosters_missing_work_is_a_zero_unless_it_may_have_another_name() {
    let both = "ada stray 1@0, bob stray 1@0";
    assert_eq!(
        results(COURSE, [both, "ada stray 1@0", "-"], ""),
        "ada 1/0 1/0 ?/? 3, bob 1/0 0/0 ?/? 3"
    );
    let renamed = [both, "ada stray 1@0, robert stray 50@1", "-"];
    assert!(results(COURSE, renamed, "").ends_with("bob 1/0 ?/? ?/? ?, robert ?/? ?/? ?/? ?"));
    assert!(
        results(COURSE, renamed, "students.bob.name.two = 'Robert'")
            .ends_with("bob 1/0 50/1 ?/? 2")
    );
}

#[test]
fn work_under_an_unknown_name_leaves_missing_work_open_until_it_is_claimed() {
    let gradings = ["ada +0, bob +0, lovelace stray 50@1", "-", "-"];
    assert!(results(COURSE, gradings, "").starts_with("ada ?/? ?/? ?/? ?, bob ?/? ?/? ?/? ?"));
    let claimed = results(COURSE, gradings, "students.ada.name.one = 'lovelace'");
    assert_eq!(claimed, "ada 50/1 ?/? ?/? 2, bob 0/0 ?/? ?/? 3");
}

#[test]
fn staff_who_submitted_once_are_not_missing_from_other_runs() {
    let gradings = ["ada 1@0, bob 1@0", "ada 1@0, bob staff", "-"];
    assert_eq!(results(COURSE, gradings, ""), "ada 1/0 1/0 ?/? 3, bob 1/0 0/0 ?/? 3");
}
