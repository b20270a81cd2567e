//! Tests how the class's page names and counts students.

use super::*;
use crate::outputs::page::page;

#[test]
fn the_page_uses_the_rosters_names_and_counts_only_those_who_need_staff() {
    let roster =
        "sid,name,excused\n101,\"Oduya, Pavel\",\n102,\"Varga, Ines\",\n103,Al Wu,yes\n104,Bo Li,";
    let class = tables::class(&["101.zip", "102.zip", "104.zip"], roster, "", Tables::default());
    let policy = Policy::parse("seeds = 1").unwrap();
    let tests = policy.terms(&[about("raft_3A::a", 10)], &Labs::default()).unwrap();
    let mut book = class.unwrap().gradebook(&tests, &policy);
    for row in &mut book.rows {
        let needs_staff = row.student == "Bo Li";
        let passed = vec![(!needs_staff).then_some(0)];
        row.marks = Some(Marks { complete: true, needs_staff, passed, ..Marks::default() });
    }
    let page = page(&Overview::new(&book, &AllDetails::new())).unwrap();
    let both = r#">Oduya, Pavel</a>; <a href="102/feedback/report.txt">Varga, Ines</a>"#;
    assert!(page.contains(both) && !page.contains(">104</a>"), "{page}");
    assert!(page.contains(r#"<div class="bad"><b>1</b> needs staff"#), "{page}");
}
