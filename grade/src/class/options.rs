//! The command-line options that describe a class.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use encoding_rs::Encoding;
use serde::{Deserialize, Serialize};

use super::download::platforms::Platform;
use crate::files::workspace::resolved;
use crate::policy::time::{ORDERS, Order, Time, Written, Zone};

/// Options that name a class's tables (the roster and the submission times) and say how to interpret them.
#[derive(Debug, Clone, Default, clap::Args, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct Tables {
    /// The platform that the submissions were downloaded from [default: detected from file names].
    #[arg(long)]
    pub(super) platform: Option<Platform>,
    /// The class roster: a gradebook exported from the platform, or a CSV file with a `student`
    /// column and optional `alias`, `group`, `extra_days` and `due` columns.
    #[arg(long)]
    pub(crate) roster: Option<PathBuf>,
    /// Submission times: a platform export that includes them, or a CSV file with `submission` and
    /// `time` columns.
    #[arg(long)]
    pub(crate) times: Option<PathBuf>,
    /// The encoding, such as windows-1252 or gbk, of tables that are not UTF-8 and have no byte
    /// order mark. Applies to --roster, --times, matches.csv and the submissions' file names.
    #[arg(long, value_parser = encoding)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) encoding: Option<&'static Encoding>,
    /// The time zone, such as `America/New_York`, UTC or -05:00, for timestamps that lack one.
    /// Applies to both tables and file names.
    #[arg(long, allow_hyphen_values = true)]
    pub(super) time_zone: Option<Zone>,
    /// The field order of ambiguous dates such as 01/02/03 [default: inferred from other dates].
    #[arg(long)]
    pub(super) date_order: Option<Order>,
    /// The assignment to grade, as named in the policy. If the policy defines no assignments, this
    /// is the assignment's title in the score file exported for the platform.
    #[arg(long)]
    pub(crate) assignment: Option<String>,
    /// Use the policy's deadline even when the platform or a commit disagrees about how late a
    /// submission is. Exception: a student whose deadline was extended to a specific date keeps that date.
    #[arg(long)]
    pub(crate) trust_policy: bool,
    /// Scale the exported scores to the assignment's maximum points, as given in the roster.
    #[arg(long, requires = "roster")]
    pub(super) scale: bool,
    /// Export the tests' points as they are, although the assignment has another maximum.
    #[arg(long, requires = "roster", conflicts_with = "scale")]
    #[serde(default)]
    pub(super) raw: bool,
    /// Accept every suggestion in matches.csv that has no decision. A suggestion can be wrong.
    #[arg(long, requires = "roster")]
    pub(crate) accept_suggestions: bool,
    /// The output folder that this grading run continues from, whose matches.csv applies.
    #[arg(skip)]
    #[serde(skip)]
    pub(crate) earlier: Option<PathBuf>,
    /// The output folder of the run that this one regrades.
    #[arg(skip)]
    #[serde(skip)]
    pub(crate) regraded: Option<PathBuf>,
}

fn encoding(label: &str) -> Result<&'static Encoding> {
    Encoding::for_label_no_replacement(label.as_bytes())
        .context("expected an encoding such as windows-1252, windows-1251, gbk, big5 or shift_jis")
}

impl Tables {
    /// Returns the default options for `platform`, with no roster and no submission times.
    pub(crate) fn of(platform: Option<Platform>) -> Tables {
        Tables { platform, ..Tables::default() }
    }

    /// Parses timestamps that share a format. Each item is a pair: a location for error messages, and the timestamp.
    ///
    /// One unambiguous date can determine the order of day, month and year for the rest, so they are parsed together.
    pub(super) fn instants(&self, texts: &[(String, String)]) -> Result<Vec<Time>> {
        let parse = |(place, text): &(String, String)| Written::parse(text).context(place.clone());
        let written: Vec<Written> = texts.iter().map(parse).collect::<Result<_>>()?;
        let fits_all = |order: &Order| written.iter().all(|one| one.allows(*order));
        let common: Vec<Order> = ORDERS.into_iter().filter(fits_all).collect();
        let orders = match self.date_order {
            Some(order) => vec![order],
            None if common.is_empty() => ORDERS.into(),
            None => common,
        };
        let zone = self.time_zone.as_ref();

        let mut times = Vec::new();
        for ((place, text), one) in texts.iter().zip(written) {
            let place = format!("{place}: `{text}`");
            ensure!(
                !one.is_ambiguous(&orders),
                "{place} is an ambiguous date; pass --date-order day-first, month-first or \
                 year-first"
            );
            ensure!(
                zone.is_some() || !one.lacks_zone(),
                "{place} has no time zone; pass one, such as --time-zone America/New_York"
            );
            times.push(one.time(&orders, zone).context(place)?);
        }
        Ok(times)
    }
}

/// The arguments that a class was read from. They let `grade term` read it again, with a newer `matches.csv`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Inputs {
    pub(crate) paths: Vec<PathBuf>,
    pub(crate) tables: Tables,
    /// Covers the submissions' paths and sizes, and the tables' cells other than those that change with each download.
    pub(crate) checksum: String,
}

impl Inputs {
    pub(super) fn new(paths: &[PathBuf], tables: &Tables, checksum: String) -> Inputs {
        // JSON cannot hold a path that is not Unicode, so such a file will seem to be missing.
        let whole =
            |path: &PathBuf| resolved(path).unwrap_or_default().display().to_string().into();
        let [roster, times] = [&tables.roster, &tables.times].map(|it| it.as_ref().map(whole));
        let tables = Tables { roster, times, ..tables.clone() };
        Inputs { paths: paths.iter().map(whole).collect(), tables, checksum }
    }
}

/// How to interpret a path given on the command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// The path holds work from a class. A student's folder may contain several submissions.
    Class,
    /// The whole path is one submission, as when a platform invokes the grader.
    Single,
}
