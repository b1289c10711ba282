//! The hidden folder in which a backup or a restore builds its copy of the database.

use std::fs::{self, File};
use std::path::Path;

use anyhow::Context as _;
use tempfile::{Builder, TempDir, TempPath};

const FOLDER_PREFIX: &str = ".stock-copy-";
const LOCK_NAME: &str = "lock";
const COPY_NAME: &str = "copy";

/// Dropping it deletes the folder, with any side files of the copy.
#[derive(Debug)]
pub(super) struct Scratch {
    /// An empty file that only its owner can read.
    pub(super) copy: TempPath,
    /// Tells other runs that this one is alive.
    _lock: File,
    _folder: TempDir,
}

impl Scratch {
    /// Creates the folder next to `target`, and removes those that killed runs have left there.
    pub(super) fn next_to(target: &Path) -> anyhow::Result<Self> {
        let parent = target.parent().context("the path has no file name")?;
        remove_abandoned(parent);
        let folder = TempDir::with_prefix_in(FOLDER_PREFIX, parent);
        // Drop the error, because it shows the path, which may come from a URL.
        let folder = folder
            .ok()
            .context("cannot write in the target's folder; it must exist, and be writable")?;
        let lock = File::create(folder.path().join(LOCK_NAME))?;
        // Without file locks, other runs cannot take this one either, and so leave the folder
        // alone.
        let _ = lock.lock();
        let copy = Builder::new()
            .prefix(COPY_NAME)
            .rand_bytes(0)
            .tempfile_in(&folder)?;
        Ok(Self {
            copy: copy.into_temp_path(),
            _lock: lock,
            _folder: folder,
        })
    }
}

/// Ignores failures, because a leftover may belong to another user.
fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        if !entry
            .file_name()
            .to_string_lossy()
            .starts_with(FOLDER_PREFIX)
        {
            continue;
        }
        let path = entry.path();
        // A run takes its lock before it creates its copy.
        let is_abandoned = path.join(COPY_NAME).exists()
            && File::open(path.join(LOCK_NAME)).is_ok_and(|lock| lock.try_lock().is_ok());
        let _ = if is_abandoned {
            fs::remove_dir_all(path)
        } else {
            // Earlier releases left plain files.
            fs::remove_file(path)
        };
    }
}
