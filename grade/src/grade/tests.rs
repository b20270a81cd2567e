use labrecord::Seed;

use super::*;
use crate::fixtures::about;
use crate::policy::Policy;

#[test]
fn another_attempt_does_not_erase_the_failure_of_a_real_run() {
    for (test, kept) in [("real::three_servers", &[Verdict::Safety][..]), ("raft_3A::one", &[])] {
        let about = about(test, 1);
        let records = [Verdict::Pass, Verdict::Safety, Verdict::Tester]
            .map(|verdict| Record { verdict, ..Record::new(&about, Seed(1)) });
        let terms = Policy::default().terms(&[about]).expect("the default policy").remove(0);
        let test = TestGrade { graded: true, records: records.into(), ..TestGrade::new(terms) };
        let mut grade = Grade { tests: vec![test], ..Grade::default() };
        grade.reopen();
        assert!(grade.tests[0].is_left());
        assert!(grade.tests[0].records.iter().map(|record| &record.verdict).eq(kept));
    }
}
