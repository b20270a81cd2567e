//! Tracks who can see the platform's reply to an upload, across reruns.

use std::collections::{BTreeMap, BTreeSet};

use super::recipient::{OTHERS, Recipient};
use crate::class::gradebook::Gradebook;

/// Adds to `all` the viewers that an `earlier` run found for the same uploads. Removing a student's file from the
/// download does not hide the reply from them.
pub(crate) fn keep(all: &mut BTreeMap<String, Vec<String>>, earlier: &Gradebook) {
    let is_anonymous = |to: &&Recipient| matches!(to, Recipient::Canvas { is_anonymous: true, .. });
    let anonymous: BTreeSet<&str> =
        earlier.recipients.values().filter(is_anonymous).map(Recipient::user).collect();
    for (upload, mut users) in earlier.viewers.clone() {
        let Some(viewers) = all.get_mut(&upload) else { continue };
        // After blind grading, the same students have other ids.
        if users.iter().filter(|it| anonymous.contains(it.as_str())).count() <= viewers.len() {
            users.retain(|it| !anonymous.contains(it.as_str()));
        }
        // Matching decides anew whether a file may be a group's.
        let new = users.into_iter().filter(|it| !it.starts_with(OTHERS) && !viewers.contains(it));
        viewers.extend(new.collect::<Vec<_>>());
    }
}
