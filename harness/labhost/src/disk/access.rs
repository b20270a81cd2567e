//! The owners and modes of a data folder's files. They are private, unless an operator has chosen other modes.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::Path;

/// How the names of a server's files begin, if they are not one of `OWN_NAMES`.
const OWN_PREFIXES: [&str; 2] = ["state.new", "before-recovery"];
const OWN_NAMES: [&str; 8] =
    ["state", "identity", "positions", "accepted", "used", "lock", "files", "has-files"];

/// Gives `file` the owner and mode of `model`, as far as this user and this file system can. A server must be able to
/// open what root has written in its folder. If `model` is missing, `file` gets the owner of its folder.
pub(crate) fn copy_access(file: &File, model: &Path) {
    let Ok(owner) = fs::metadata(model).or_else(|_| fs::metadata(model.with_file_name("."))) else {
        return;
    };
    let _ = fchown(file, None, Some(owner.gid()));
    let _ = fchown(file, Some(owner.uid()), None);
    let _ = fs::metadata(model).and_then(|model| file.set_permissions(model.permissions()));
}

/// Creates a file with the owner and mode of `model`. Fails if `path` exists, so a link's target never changes owner.
pub(crate) fn create_like(path: &Path, model: &Path) -> io::Result<File> {
    let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(path)?;
    copy_access(&file, model);
    Ok(file)
}

/// Makes a server's files private if they have a default mode, and the folder too unless it holds other files. Failures
/// are ignored, since some file systems have no modes.
pub(crate) fn make_private(folder: &Path) {
    let mut is_shared = false;
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_own = OWN_NAMES.contains(&name.trim_end_matches(".new"))
            || OWN_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        if !is_own {
            is_shared |= name != "lost+found";
        } else if !entry.path().is_symlink() {
            let _ = restrict(&entry.path());
        }
    }
    if !is_shared {
        let _ = restrict(folder);
    }
}

fn restrict(path: &Path) -> io::Result<()> {
    // These are the default modes under the umasks 022, 002 and 000.
    match fs::metadata(path)?.mode() & 0o7777 {
        0o644 | 0o664 | 0o666 => fs::set_permissions(path, Permissions::from_mode(0o600)),
        0o755 | 0o775 | 0o777 => fs::set_permissions(path, Permissions::from_mode(0o700)),
        _ => Ok(()),
    }
}
