//! Offers the two long searches, `LAB_SHRINK` and `LAB_WHEN`, in a report's `dig deeper` line.

use labrecord::RunRecord;

use crate::run::repeat::Allowance;
use crate::settings::Settings;
use crate::settings::variables::Values;

/// Adds the `dig deeper` command if a longer search could improve the report. If a long search has already shrunk the
/// run, makes `rerun` ask for it too, because the quick search would stop at another run.
///
/// `allowance` is the one that shrinking has used.
pub(super) fn add_commands(
    record: &mut RunRecord,
    settings: &Settings,
    allowance: &Allowance,
    can_find_trigger: bool,
) {
    let Some(report) = &mut record.base.report else { return };
    let values = Values::from_env();
    let (chosen, when) = (values.get("LAB_SHRINK"), values.get("LAB_WHEN"));

    // The `rerun` command in a stored record, such as the grader's, only selects the seed.
    let is_long = allowance.has_spent(Settings::QUICK_SHRINK) && settings.records.is_none();
    let same = chosen.filter(|_| is_long).map(|chosen| format!("LAB_SHRINK={chosen} "));
    let longer = settings
        .shrink
        .filter(|_| allowance.is_used_up())
        .map(|budget| format!("LAB_SHRINK={} ", (6 * budget).max(Settings::ANALYSIS).as_secs()));

    if longer.is_some() || can_find_trigger && when.is_none() {
        let shrink = longer.as_deref().or(same.as_deref()).unwrap_or_default();
        let when = when.unwrap_or("yes");
        record.details.deeper = Some(format!("{shrink}LAB_WHEN={when} {}", report.rerun));
    }
    if let Some(same) = same.filter(|_| record.base.shrunk.is_some()) {
        report.rerun.insert_str(0, &same);
    }
}
