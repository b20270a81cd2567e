//! Gradescope: a folder `submission_90210` for each submission. The table of scores says whose it is.

use super::{Account, Upload, is_number};
use crate::class::paths::Item;

pub(in crate::class) const INDEX: &str = "submission_metadata.yml";

pub(super) fn number(name: &str) -> Option<&str> {
    name.strip_prefix("submission_").filter(|id| is_number(id))
}

pub(super) fn uploads(items: Vec<Item>) -> Vec<Upload> {
    let upload = |item: Item| Upload {
        account: number(&item.name).map(|id| Account::new("", id)),
        ..Upload::plain(item)
    };
    items.into_iter().map(upload).collect()
}
