//! Re-exports that keep released paths working for other crates. This crate itself does not use them.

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
