use super::*;

const COURSE: &str = "\
[term]
slip_days = 4
percent_per_day = 10
max_days_late = 5

[assignments.service]
labs = [4]
due = '2026-11-26T04:59:00Z'
weight = 60
max_slip_days = 0
percent_per_day = 50

[assignments.Start]
parts = ['3A', '3B']
due = '2026-10-10T03:59:00Z'
weight = 40
title = 'Lab 3, First Half'
";

fn parse(text: &str) -> Result<Course> {
    Course::parse(text, &Labs::default())
}

#[test]
fn assignments_are_in_the_order_of_deadlines_and_inherit_the_rules_of_the_term() {
    let course = parse(&COURSE.replace("service", "A")).unwrap();
    let [start, service] = &course.assignments[..] else { panic!("{course:?}") };
    assert_eq!((&*start.name, &*start.title), ("Start", "Lab 3, First Half"));
    assert_eq!([start.labs.join(","), start.tests.join(",")], ["3", "3A,3B"]);
    assert_eq!([service.tests.join(","), service.parts.join(",")], ["", "4A,4B"]);

    let usual = Rules {
        free_days: 0,
        percent_per_day: 10.0,
        max_slip_days: None,
        max_days_late: Some(5),
        grace_minutes: 0,
    };
    assert_eq!(start.rules, usual);
    assert_eq!(service.rules, Rules { percent_per_day: 50.0, max_slip_days: Some(0), ..usual });
    assert_eq!(course.assignment("lab 3 first half").unwrap(), start);
}

#[test]
fn a_term_changes_nothing_else_in_a_policy() {
    assert_eq!(Policy::parse(COURSE).unwrap(), Policy::default());
    assert_eq!(parse("seeds = 3").unwrap(), Course::default());
}

#[test]
fn a_course_is_read_as_people_write_it() {
    for (usual, other) in [
        ("[term]", "[Term]"),
        ("slip_days = 4", "Slip-Days = '4'"),
        ("[4]", "['4']"),
        ("'3A', '3B'", "'3b', '3a', '3A'"),
        ("60", "'60 %'"),
        ("'2026-11-26T04:59:00Z'", "2026-11-26T04:59:00Z"),
    ] {
        assert_eq!(parse(&COURSE.replace(usual, other)).unwrap(), parse(COURSE).unwrap());
    }
}

#[test]
fn a_mistake_is_named() {
    let late = "[late]\ndue = 2026-11-26T04:59:00Z\npercent_per_day = 5\n[term]";
    for (usual, other, said) in [
        ("[term]", "[terms]", "did you mean `term`"),
        ("assignments.service", "assignment.service", "did you mean `assignments`"),
        ("[term]\nslip_days = 4", "slip_days = 4\n[term]", "belongs in the table [term]"),
        ("slip_days = 4", "slipdays = 4", "unknown field `slipdays`"),
        ("slip_days = 4", "slip_days = 1000", "at most 365"),
        ("weight = 60", "wieght = 60", "unknown field `wieght`"),
        ("weight = 60", "", "set it for all assignments"),
        ("weight = 60", "weight = -1", "must not be negative"),
        ("[term]", late, "[late] sets a single deadline"),
        ("[4]", "[7]", "[assignments.service]: unknown lab `7`"),
        ("labs = [4]", "", "set `labs` or `parts`"),
        ("'3B'", "'3F'", "unknown part `3F`"),
        ("04:59:00Z", "04:59:00", "needs a time zone"),
        ("due = '2026-11-26T04:59:00Z'", "", "but no `due`"),
        ("percent_per_day = 10", "", "`due` needs `percent_per_day`"),
        ("percent_per_day = 50", "percent_per_day = 500", "between 0 and 100"),
        ("service", "start", "the same name or title"),
        ("service", "'../x'", "only letters"),
    ] {
        let error = format!("{:#}", parse(&COURSE.replace(usual, other)).unwrap_err());
        assert!(error.contains(said), "{other}: {error}");
    }
    assert!(parse("[term]").unwrap_err().to_string().contains("needs assignments"));

    let labs = Labs::default().choose(&["4".to_owned()]).unwrap();
    let error = format!("{:#}", Course::parse(COURSE, &labs).unwrap_err());
    assert!(error.contains("[assignments.Start]: the course does not include Lab 3"), "{error}");
}
