//! Backups of a SQLite file.
//!
//! Recent commits are in the write-ahead log, a second file beside the database. A plain copy lacks
//! them, and SQLite applies a left-over log to any file with the database's name. So SQLite makes
//! each copy, and a restore removes the log. A copy gets its name only when it is whole, checked
//! and on the disk.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use sqlx::sqlite::{SqliteConnectOptions, SqliteConnection};
use sqlx::{ConnectOptions as _, Connection as _, Executor as _};
use tempfile::{NamedTempFile, TempPath};

use crate::store::StoreError;

/// The endings of the files that SQLite keeps beside a database.
const SIDE_FILE_SUFFIXES: [&str; 3] = ["-wal", "-shm", "-journal"];

/// The result of [`restore`].
#[derive(Debug)]
pub(crate) struct Restored {
    pub(crate) records: i64,
    /// The new name of the database that was there.
    pub(crate) replaced: Option<PathBuf>,
}

/// Copies a database to a new file, without delaying its writers. Returns the number of records.
pub(crate) async fn write(database: &Path, file: &Path) -> anyhow::Result<i64> {
    let file = std::path::absolute(file)?;
    for taken in ["", "-wal", "-journal"].map(|suffix| with_suffix(&file, suffix)) {
        ensure!(
            !taken.exists(),
            "{} exists; choose another name",
            taken.display()
        );
    }
    let copy = copy_beside(database, &file).await?;
    let records = verify_copy(&copy).await?;
    copy.persist_noclobber(&file)?;
    sync_folder(&file)?;
    Ok(records)
}

/// Replaces a database, which may be damaged or missing. Fails if another process has it open.
pub(crate) async fn restore(file: &Path, database: &Path) -> anyhow::Result<Restored> {
    // Resolve symlinks, so that the restore replaces the target and not the link.
    let database = fs::canonicalize(database).or_else(|_| std::path::absolute(database))?;
    ensure!(!database.is_dir(), "the database is a folder");
    let copy = copy_beside(file, &database).await?;
    let records = verify_copy(&copy).await?;
    if database.exists() {
        inherit_owner_and_mode(&copy, &database)
            .context("cannot give the restored file the database's owner and permissions")?;
        checkpoint_wal(&database).await?;
    } else if let Some(folder) = database.parent() {
        // There is no old database whose owner the restored file could inherit, so use the folder's
        // owner. Otherwise a restore by root would leave a file that the service cannot open.
        // Ignore a failure, which is expected for other users: only root may change an owner.
        let _ = inherit_owner(&copy, folder);
    }
    let replaced = set_aside(&database).context("cannot set aside the existing database")?;
    copy.persist(&database)?;
    sync_folder(&database)?;
    Ok(Restored { records, replaced })
}

/// A copy of one moment of `source`, in the folder of `target`.
async fn copy_beside(source: &Path, target: &Path) -> anyhow::Result<TempPath> {
    ensure!(source.is_file(), "there is no file {}", source.display());
    let folder = target.parent().context("the path has no file name")?;
    let copy = NamedTempFile::with_prefix_in(".stock-copy-", folder)
        .with_context(|| format!("cannot write in {}", folder.display()))?;
    let name = copy.path().to_str().context("the path is not UTF-8")?;
    let mut connection = connect_options(source).read_only(true).connect().await?;
    let vacuum = sqlx::query("VACUUM INTO ?").bind(name);
    let copied = vacuum.execute(&mut connection).await;
    connection.close().await?;
    copied?;
    copy.as_file().sync_all()?;
    Ok(copy.into_temp_path())
}

/// Returns the number of records, if the file is a sound database of this program.
async fn verify_copy(copy: &Path) -> anyhow::Result<i64> {
    let mut connection = connect_options(copy).connect().await?;
    let checked = verify_and_count_records(&mut connection).await;
    connection.close().await?;
    checked
}

async fn verify_and_count_records(connection: &mut SqliteConnection) -> anyhow::Result<i64> {
    let integrity = sqlx::query_scalar("PRAGMA integrity_check(1)");
    let integrity: String = integrity.fetch_one(&mut *connection).await?;
    ensure!(integrity == "ok", "the file is damaged: {integrity}");
    let count = "SELECT COUNT(*) FROM product_stocks WHERE EXISTS (SELECT 1 FROM _sqlx_migrations)";
    let count = sqlx::query_scalar(count).fetch_one(connection).await;
    match count.map_err(StoreError::from) {
        Err(StoreError::MissingTable(_)) => {
            bail!(
                "the file has no tables of stock; a file that was copied while the database was \
                 in use can be empty"
            )
        }
        count => Ok(count?),
    }
}

/// Moves the commits of the log into the database. SQLite rejects that while another process has
/// the database open.
async fn checkpoint_wal(database: &Path) -> anyhow::Result<()> {
    let closed = async {
        let mut connection = connect_options(database).connect().await?;
        let changed = connection.execute("PRAGMA journal_mode = DELETE").await;
        connection.close().await?;
        changed
    };
    match closed.await.map_err(StoreError::from) {
        Err(StoreError::Conflict(_)) => bail!("the database is in use; stop all instances first"),
        // Continue if the database is damaged, because that is a usual reason to restore it.
        Ok(_) | Err(StoreError::Other(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Gives the database a second name, and moves its companions there. Its own name is never missing,
/// because a start would make an empty database then.
fn set_aside(database: &Path) -> io::Result<Option<PathBuf>> {
    let name = |number: u32| with_suffix(database, &format!(".replaced-{number}"));
    let mut number = 1;
    while name(number).exists() {
        number += 1;
    }
    let kept = name(number);
    let exists = database.exists();
    // Fall back to a copy, because some file systems have no hard links.
    if exists && fs::hard_link(database, &kept).is_err() {
        fs::copy(database, &kept)?;
    }
    for suffix in SIDE_FILE_SUFFIXES {
        let side_file = with_suffix(database, suffix);
        if side_file.exists() {
            fs::rename(side_file, with_suffix(&kept, suffix))?;
        }
    }
    sync_folder(database)?;
    Ok(exists.then_some(kept))
}

/// The service must be able to write the file, also if root restores it.
fn inherit_owner_and_mode(copy: &Path, database: &Path) -> io::Result<()> {
    inherit_owner(copy, database)?;
    fs::set_permissions(copy, fs::metadata(database)?.permissions())
}

fn inherit_owner(copy: &Path, model: &Path) -> io::Result<()> {
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt as _, chown};
        let model = fs::metadata(model)?;
        if model.uid() != fs::metadata(copy)?.uid() {
            chown(copy, Some(model.uid()), Some(model.gid()))?;
        }
    }
    Ok(())
}

/// Writes the names in the folder of this file to the disk. Only Unix can open a folder.
fn sync_folder(file: &Path) -> io::Result<()> {
    match file.parent() {
        Some(folder) if cfg!(unix) => File::open(folder)?.sync_all(),
        _ => Ok(()),
    }
}

fn connect_options(file: &Path) -> SqliteConnectOptions {
    SqliteConnectOptions::new().filename(file)
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
