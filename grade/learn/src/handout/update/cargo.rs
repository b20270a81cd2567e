//! Keeps the entries in Cargo's manifests that the handout and the user's code need.
//!
//! `cargo remove` also deletes every entry of the root manifest that is unused at that moment, although a later lab may
//! need it. So unlike other deletions, a missing dependency does not count as the user's edit.

use anyhow::Result;
use labworkspace::files::Files;
use labworkspace::labs::packages::Packages;
use toml_edit::{DocumentMut, Item, Table};

use super::merge::{comments, with_line_ends_of};
use super::{Changes, Found, Handout};

const ROOT: &str = "Cargo.toml";
const DEPENDENCIES: [&str; 2] = ["dependencies", "dev-dependencies"];
const SHARED: &str = "workspace.dependencies";
const MEMBERS: &str = "workspace.members";
const GRADED: &str = "package.metadata.graded-dependencies";
const PROFILES: [&str; 2] = ["profile.dev.package", "profile.release.package"];

impl Handout {
    /// Restores the dependencies, their record, the members and the package profiles of `handout` that
    /// the folder's manifests lack.
    pub(super) fn repair_manifests(&self, handout: &Files, changes: &mut Changes) -> Result<()> {
        let deleted = missing(handout, |path| self.folder.0.join(path).exists())?;
        let lists = [&DEPENDENCIES[..], &[SHARED, MEMBERS, GRADED], &PROFILES].concat();
        for (path, ours) in handout.iter().filter(|(path, _)| path.ends_with(ROOT)) {
            if let Found::File(theirs) = self.folder.find(path)?
                && theirs != *ours
                && let Some(repaired) =
                    completed(&theirs, ours, &lists, |name| !has(&deleted, name))
            {
                self.folder.write(path, &repaired)?;
                changes.repaired.insert(path.clone());
            }
        }
        Ok(())
    }

    /// Removes the root manifest's references to our packages that `tree` has moved or dropped, since cargo would refuse
    /// the whole workspace. Only a manifest with a conflict still has any.
    pub(super) fn forget_old_packages(&self, tree: &Files, changes: &mut Changes) -> Result<()> {
        let Found::File(theirs) = self.folder.find(ROOT)? else { return Ok(()) };
        let Some(mut manifest) = parse(&theirs) else { return Ok(()) };
        let is_gone = |folder: Option<&str>| {
            let path = format!("{}/{ROOT}", folder.unwrap_or_default());
            self.base.contains_key(&path) && !tree.contains_key(&path)
        };
        let before = manifest.to_string();
        let Some(workspace) = manifest.get_mut("workspace").and_then(Item::as_table_mut) else {
            return Ok(());
        };
        if let Some(members) = workspace.get_mut("members").and_then(Item::as_array_mut) {
            members.retain(|member| !is_gone(member.as_str()));
        }
        if let Some(shared) = workspace.get_mut("dependencies").and_then(Item::as_table_mut) {
            shared.retain(|_, entry| !is_gone(entry.get("path").and_then(Item::as_str)));
        }
        let after = manifest.to_string();
        if after != before {
            self.folder.write(ROOT, &with_line_ends_of(&theirs, after.as_bytes()))?;
            changes.repaired.insert(ROOT.to_owned());
        }
        Ok(())
    }

    /// Returns `tree`, plus the dependencies that it has dropped but that the user's code may use. `held` lists the
    /// source folders that the update leaves alone.
    pub(super) fn with_used_dependencies(&self, tree: &Files, held: &[String]) -> Result<Files> {
        let mut tree = tree.clone();
        let Found::File(root) = self.folder.find(ROOT)? else { return Ok(tree) };
        let dropped = missing(&self.base, |path| tree.contains_key(path))?;
        let mut keep = |path: &str, lists: &[&str], is_used: &dyn Fn(&str) -> bool| {
            let is_kept = |name: &str| is_used(name) && !has(&dropped, name);
            if let (Some(ours), Some(base)) = (tree.get_mut(path), self.base.get(path))
                && let Some(kept) = completed(ours, base, lists, is_kept)
            {
                *ours = kept;
            }
        };
        let mut used = Vec::new();
        for member in names(&root, MEMBERS) {
            let path = format!("{member}/{ROOT}");
            let Found::File(theirs) = self.folder.find(&path)? else { continue };
            let is_held = held.iter().any(|folder| super::is_inside(&member, folder));
            if is_held {
                keep(&path, &DEPENDENCIES, &|_| true);
            }
            if is_held || !self.is_pristine(&path)? {
                used.extend(DEPENDENCIES.iter().flat_map(|list| names(&theirs, list)));
            }
        }
        keep(ROOT, &[SHARED], &|name| has(&used, name));
        Ok(tree)
    }
}

/// Returns the folders and names of the packages in `handout` whose manifests are not there.
fn missing(handout: &Files, is_there: impl Fn(&str) -> bool) -> Result<Vec<String>> {
    let mut packages = Packages::of(handout)?.0;
    packages.retain(|folder, _| !is_there(&format!("{folder}/{ROOT}")));
    Ok(packages.into_iter().flat_map(|(folder, package)| [folder, package.name]).collect())
}

fn has(names: &[String], name: &str) -> bool {
    names.iter().any(|other| other == name)
}

fn parse(manifest: &[u8]) -> Option<DocumentMut> {
    str::from_utf8(manifest).ok()?.replace("\r\n", "\n").parse().ok()
}

fn find<'a>(manifest: &'a DocumentMut, list: &str) -> Option<&'a Item> {
    list.split('.').try_fold(manifest.as_item(), Item::get)
}

/// Returns the keys of a table, or the strings in an array. `list` is its dotted name.
fn names(manifest: &[u8], list: &str) -> Vec<String> {
    let manifest = parse(manifest).unwrap_or_default();
    let Some(list) = find(&manifest, list) else { return Vec::new() };
    let keys = list.as_table_like().into_iter().flat_map(|table| table.iter()).map(|(key, _)| key);
    let strings = list.as_array().into_iter().flatten().filter_map(|value| value.as_str());
    keys.chain(strings).map(str::to_owned).collect()
}

/// Adds to `manifest` the wanted entries that only `source` has in these `lists`. Returns `None` if there are none, or
/// if the manifest is invalid.
fn completed(
    manifest: &[u8],
    source: &[u8],
    lists: &[&str],
    is_wanted: impl Fn(&str) -> bool,
) -> Option<Vec<u8>> {
    let (mut document, from) = (parse(manifest)?, parse(source)?);
    let before = document.to_string();
    for list in lists {
        let present = names(manifest, list);
        for name in
            names(source, list).iter().filter(|name| !has(&present, name) && is_wanted(name))
        {
            let mut implicit = Table::new();
            implicit.set_implicit(true);
            let place = list.split('.').try_fold(document.as_item_mut(), |item, key| {
                Some(item.as_table_like_mut()?.entry(key).or_insert(implicit.clone().into()))
            })?;
            if let Some(table) = find(&from, list)?.as_table_like() {
                let (key, item) = table.get_key_value(name)?;
                place.as_table_like_mut()?.entry_format(key).or_insert(item.clone());
            } else if let Some(array) = place.as_array_mut() {
                array.push(name);
            }
        }
    }
    let (text, source) = (document.to_string(), from.to_string());
    // If nothing else differs, restore the order of the entries too, so that the file counts as unedited again.
    let meaning = |text: &str| toml::from_str::<toml::Table>(text).ok();
    let is_source =
        meaning(&text) == meaning(&source) && comments(&text).all(|line| source.contains(line));
    let result = if is_source { &source } else { &text };
    (text != before).then(|| with_line_ends_of(manifest, result.as_bytes()))
}
