//! Backward compatibility with earlier releases: their module paths, and how to recognize their output files.

pub use crate::class::grade;
pub use crate::commands::{diff, doctor, handout, luck, merge, run, similar, sweep};
pub use crate::files::{archive, hash, workspace};
pub use crate::sandbox as confine;
pub use crate::testing::{binomial, cargo, coverage, parallel, process, shard, tally, trial};

pub mod scan {
    pub use crate::commands::scan::run;
    pub use crate::submission::scan::{Finding, Kind, scan, scan_for};
}

pub mod submit {
    pub use crate::commands::submit::{Options, run};
    pub use crate::files::workspace::PRISTINE;
}

pub mod suite {
    pub use crate::labs::test_names::{crate_and_part, is_graded, is_hidden, select, sort};
    pub use crate::testing::suite::TestBinary;
}

/// Returns `true` if `page` starts and ends like a `grade similar` page from a release that recorded no checksums.
pub(crate) fn is_unstamped_similarity_page(page: &str) -> bool {
    let start = "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<title>Similar submissions</title>";
    let ends = ["</pre>\n</div></details>\n", "on the other side.</p>\n"];
    page.starts_with(start) && ends.iter().any(|end| page.ends_with(end))
}

impl crate::submission::Submission {
    /// Returns why a submitted crate could not be read, if it could not. The released struct has only public fields and
    /// cannot gain one, so the reason travels in `ignored`.
    pub(crate) fn why_left_out(&self, name: &str) -> Option<&str> {
        self.ignored.get(&format!("{name}/src/"))?.strip_prefix(labscan::work::LEFT_OUT)
    }
}

/// Functions from earlier releases, in which a course could not choose its labs. They assume Labs 3 and 4.
pub(crate) mod labs_3_and_4 {
    use std::path::Path;

    use anyhow::Result;
    use labrecord::About;

    use crate::commands::run::selected_for;
    use crate::labs::Labs;
    use crate::policy::{Policy, Terms};
    use crate::submission::Submission;

    /// Like [`selected_for`], for Labs 3 and 4.
    pub fn selected(policy: &Policy, suite: &[About], filters: &[String]) -> Result<Vec<Terms>> {
        selected_for(policy, suite, filters, &Labs::default())
    }

    impl Policy {
        /// Like [`terms_for`](Self::terms_for), for Labs 3 and 4.
        pub fn terms(&self, suite: &[About]) -> Result<Vec<Terms>> {
            self.terms_for(suite, &Labs::default())
        }
    }

    impl Submission {
        /// Like [`read_for`](Self::read_for), for Labs 3 and 4.
        pub fn read(path: &Path) -> Result<Submission> {
            Submission::read_for(path, &Labs::default())
        }
    }
}
