use super::{COURSE, results};

/// Returns the term results for a class whose only student is `ada`, with her name omitted.
fn of_ada(policy: &str, work: [&str; 3], exceptions: &str) -> String {
    let [one, two, three] =
        work.map(|work| if work == "-" { work.into() } else { format!("ada {work}") });
    results(policy, [&one, &two, &three], &format!("[students.ada]\n{exceptions}"))
        .replace("ada ", "")
}

fn with(rule: &str) -> String {
    COURSE.replace("[term]", &format!("[term]\n{rule}"))
}

#[test]
fn slip_days_are_spent_in_the_order_of_deadlines() {
    assert_eq!(of_ada(COURSE, ["100@2", "100@3", "50@1"], ""), "100/2 80/1 45/0 0");
    assert_eq!(of_ada(COURSE, ["+0", "100@0", "100@1"], ""), "0/0 100/0 100/1 2");
}

#[test]
fn extensions_and_free_days_come_before_slip_days() {
    assert_eq!(of_ada(COURSE, ["+2 100@3", "100@3", "-"], ""), "100/1 90/2 ?/? 0");
    assert_eq!(of_ada(COURSE, ["+2 100@3", "-", "-"], "extra_days.one = 3"), "100/0 ?/? ?/? 3");
    assert_eq!(
        of_ada(&with("free_days = 1"), ["100@1", "100@2", "100@4"], ""),
        "100/0 100/1 90/2 0"
    );
}

#[test]
fn limits_apply_to_each_assignment() {
    let capped = with("max_slip_days = 1");
    assert_eq!(of_ada(&capped, ["100@2", "100@1", "100@0"], ""), "90/1 100/1 100/0 1");
    let closing = with("max_days_late = 2");
    assert_eq!(of_ada(&closing, ["100@3", "60@1 100@3", "+1 100@3"], ""), "0/0 60/1 100/2 0");
}

#[test]
fn only_the_submission_that_counts_spends_slip_days() {
    let work = ["100@0 100@2", "80@1 90@3", "85@0 90@1"];
    assert_eq!(of_ada(COURSE, work, ""), "100/2 72/1 81/0 0");
    // If two submissions are worth the same, the earlier one counts.
    assert_eq!(of_ada(&format!("counts = 'best'\n{COURSE}"), work, ""), "100/0 90/3 85/0 0");
}

#[test]
fn each_member_of_a_group_has_a_balance() {
    let group = "ada 100@2, bob 100@2, cyd 100@2";
    let extra = "students.cyd.extra_slip_days = 2";
    assert_eq!(
        results(COURSE, ["ada 100@0, bob 100@3, cyd 100@3", group, "-"], extra),
        "ada 100/0 100/2 ?/? 1, bob 100/3 80/0 ?/? 0, cyd 100/3 100/2 ?/? 0"
    );
}

#[test]
fn an_unknown_time_leaves_open_only_what_depends_on_it() {
    assert_eq!(of_ada(COURSE, ["100@?", "100@0", "100@1"], ""), "?/? 100/0 ?/? ?");
    assert_eq!(of_ada(COURSE, ["100@3", "100@?", "100@1"], ""), "100/3 ?/0 90/0 0");
    let capped = with("max_slip_days = 1");
    assert_eq!(of_ada(&capped, ["100@?", "100@1", "100@2"], ""), "?/? 100/1 90/1 ?");
}

#[test]
fn a_submission_that_needs_staff_spends_slip_days_if_it_is_sure_to_count() {
    let work = ["50@0 ?@2", "100@2", "-"];
    assert_eq!(of_ada(COURSE, work, ""), "?/2 90/1 ?/? 0");
    assert_eq!(of_ada(&format!("counts = 'best'\n{COURSE}"), work, ""), "?/? ?/? ?/? ?");
    assert_eq!(
        of_ada(COURSE, ["?@4", "+0", "-"], "score = { one = 70, two = 5 }"),
        "63/3 5/0 ?/? 0"
    );
}

#[test]
fn an_earlier_assignment_that_is_not_graded_may_have_spent_slip_days() {
    assert_eq!(of_ada(COURSE, ["-", "100@0", "100@1"], ""), "?/? 100/0 ?/? ?");
    assert_eq!(of_ada(COURSE, ["-", "100@1", "-"], "excused = ['one']"), "?/? 100/1 ?/? 2");
}

#[test]
fn without_a_deadline_no_time_is_needed() {
    let policy = COURSE.replace("due = 2026-10-01T12:00:00Z", "");
    assert_eq!(of_ada(&policy, ["80@?", "100@3", "-"], ""), "80/0 100/3 ?/? 0");
}
