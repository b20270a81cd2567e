//! Adds the two searches, `LAB_SHRINK` and `LAB_WHEN`, to a report's commands.

use labrecord::RunRecord;
use labrt::sim::Engine;
use labsupervisor::variables::Values;

use crate::run::repeat::Allowance;
use crate::settings::Settings;

/// Makes `rerun` shrink as this run was shrunk, so that it describes the same events. Adds the `dig deeper` command if a
/// longer search could improve the report.
///
/// `allowance` is the one that shrinking has used, or `None` if shrinking was off.
pub(super) fn add_commands(
    record: &mut RunRecord,
    settings: &Settings,
    allowance: Option<&Allowance>,
    can_find_trigger: bool,
) {
    // The `rerun` command in a stored record, such as the grader's, only selects the seed.
    let is_stored = settings.supervised || settings.records.is_some();
    let is_offered = !is_stored && settings.engine == Engine::Simulated;
    let Some(report) = record.base.report.as_mut().filter(|_| is_offered) else { return };

    let seconds = settings.shrink.unwrap_or_default().as_secs();
    let is_long = |allowance: &Allowance| {
        settings.shrink > Some(Settings::QUICK_SHRINK)
            && allowance.has_spent(Settings::QUICK_SHRINK)
    };
    let same = match allowance {
        None => "LAB_SHRINK=no ".to_owned(),
        Some(allowance) if is_long(allowance) => format!("LAB_SHRINK={seconds} "),
        Some(_) => String::new(),
    };
    let longer = allowance
        .is_none_or(Allowance::is_used_up)
        .then(|| format!("LAB_SHRINK={} ", Settings::ANALYSIS.as_secs().max(6 * seconds)));

    let values = Values::from_env();
    let when = values.get("LAB_WHEN");
    if longer.is_some() || can_find_trigger && when.is_none() {
        let (shrink, when) = (longer.as_ref().unwrap_or(&same), when.unwrap_or("yes"));
        record.details.deeper = Some(format!("{shrink}LAB_WHEN={when} {}", report.rerun));
    }
    report.rerun.insert_str(0, &same);
}
