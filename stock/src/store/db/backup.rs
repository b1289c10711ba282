//! Backups of a SQLite file.
//!
//! Recent commits are in the write-ahead log, a second file next to the database. A plain file copy
//! misses them, and SQLite applies a leftover write-ahead log to any file with the database's name.
//! So each copy is made by SQLite itself, and a restore removes the write-ahead log. A copy gets
//! its final name only once it is complete, verified and on disk.

mod scratch;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use sqlx::sqlite::{SqliteConnectOptions, SqliteConnection};
use sqlx::{ConnectOptions as _, Connection as _, Executor as _};

use self::scratch::Scratch;
use super::migrations::{MigrationsSql, MigrationsTable, migrations_sql};
use super::statement::Sql;
use crate::store::StoreError;

/// Fails if either table is missing.
const COUNT_RECORDS: MigrationsSql = migrations_sql!(
    "SELECT COUNT(*) FROM product_stocks WHERE EXISTS (SELECT 1 FROM",
    ")"
);

/// The suffixes of the files that SQLite keeps next to a database.
const SIDE_FILE_SUFFIXES: [&str; 3] = ["-wal", "-shm", "-journal"];

const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// The result of [`restore`].
#[derive(Debug)]
pub(crate) struct Restored {
    pub(crate) records: i64,
    /// Where the previous database was moved, if there was one.
    pub(crate) replaced: Option<PathBuf>,
}

/// What a backup or a restore is doing.
#[derive(Debug, Clone, Copy)]
pub(crate) enum BackupStep {
    /// The copy has this many bytes so far.
    Copying {
        bytes: u64,
    },
    Verifying,
}

/// Copies a database to a new file, without delaying its writers. Returns the number of records.
pub(crate) async fn write_backup(
    database: &Path,
    file: &Path,
    progress: impl Fn(BackupStep),
) -> anyhow::Result<i64> {
    let file = std::path::absolute(file)?;
    for taken in ["", "-wal", "-journal"].map(|suffix| with_suffix(&file, suffix)) {
        ensure!(
            !taken.exists(),
            "{} exists; choose another name",
            taken.display()
        );
    }
    let scratch = Scratch::next_to(&file)?;
    let records = write_verified_snapshot(database, &scratch.copy, progress).await?;
    scratch.copy.persist_noclobber(&file)?;
    sync_folder(&file)?;
    Ok(records)
}

/// Replaces a database, which may be damaged or missing. Fails if another process has it open.
/// `prepare` gets the verified copy before that takes the database's place, and must close it.
pub(crate) async fn restore(
    file: &Path,
    database: &Path,
    progress: impl Fn(BackupStep),
    prepare: impl AsyncFnOnce(&Path) -> anyhow::Result<()>,
) -> anyhow::Result<Restored> {
    // Resolve symlinks, so that the restore replaces the target and not the link.
    let database = fs::canonicalize(database).or_else(|_| std::path::absolute(database))?;
    ensure!(!database.is_dir(), "the database is a folder");
    let scratch = Scratch::next_to(&database)?;
    let copy = scratch.copy;
    let records = write_verified_snapshot(file, &copy, progress).await?;
    prepare(&copy).await?;
    leave_wal_mode(&copy).await?;
    if database.exists() {
        inherit_owner_and_mode(&copy, &database)
            .context("cannot give the restored file the database's owner and permissions")?;
        leave_wal_mode(&database).await?;
    } else if let Some(folder) = database.parent() {
        // There is no old database whose owner the restored file could inherit, so use the folder's
        // owner. Otherwise a restore by root would leave a file that the service cannot open.
        // Ignore a failure, which is expected for other users: only root may change an owner.
        let _ = inherit_owner(&copy, folder);
    }
    let replaced =
        set_aside_if_exists(&database).context("cannot set aside the existing database")?;
    copy.persist(&database)?;
    sync_folder(&database)?;
    Ok(Restored { records, replaced })
}

/// Writes a consistent snapshot of `source` to the empty file `copy`. Checks that it is an intact
/// `stock` database, and returns its number of records.
async fn write_verified_snapshot(
    source: &Path,
    copy: &Path,
    progress: impl Fn(BackupStep),
) -> anyhow::Result<i64> {
    ensure!(source.is_file(), "there is no such file");
    let name = copy.to_str().context("the path is not UTF-8")?;
    let mut connection = connect_options(source).read_only(true).connect().await?;
    let vacuum = sqlx::query("VACUUM INTO ?").bind(name);
    let copied = tokio::select! {
        copied = vacuum.execute(&mut connection) => copied,
        never = report_size(copy, &progress) => match never {},
    };
    connection.close().await?;
    copied?;
    progress(BackupStep::Verifying);
    File::options().write(true).open(copy)?.sync_all()?;
    let mut connection = connect_options(copy).connect().await?;
    let checked = verify_and_count_records(&mut connection).await;
    connection.close().await?;
    checked
}

async fn report_size(copy: &Path, progress: impl Fn(BackupStep)) -> ! {
    loop {
        let bytes = fs::metadata(copy).map_or(0, |file| file.len());
        progress(BackupStep::Copying { bytes });
        tokio::time::sleep(PROGRESS_INTERVAL).await;
    }
}

async fn verify_and_count_records(connection: &mut SqliteConnection) -> anyhow::Result<i64> {
    let integrity = sqlx::query_scalar("PRAGMA integrity_check(1)");
    let integrity: String = integrity.fetch_one(&mut *connection).await?;
    ensure!(integrity == "ok", "the file is damaged: {integrity}");
    let table = MigrationsTable::of_sqlite(connection).await?;
    let count = sqlx::query_scalar(table.sql(&COUNT_RECORDS).sqlite);
    let count = count.fetch_one(connection).await;
    match count.map_err(StoreError::from) {
        Err(StoreError::MissingTable(_)) => {
            bail!(
                "the file has no stock tables; a file that was copied while the database was \
                 in use can be empty"
            )
        }
        count => Ok(count?),
    }
}

/// Turns off the write-ahead log, which moves its commits into the database file. SQLite rejects
/// this while another process has the database open.
async fn leave_wal_mode(database: &Path) -> anyhow::Result<()> {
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

/// Links the database under a second name, and moves its side files to that name. The original name
/// must never be missing, because an instance that started then would create an empty database.
fn set_aside_if_exists(database: &Path) -> io::Result<Option<PathBuf>> {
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

/// Gives `copy` the database's owner and permissions, so that the service can write to it even if
/// root ran the restore.
fn inherit_owner_and_mode(copy: &Path, database: &Path) -> io::Result<()> {
    inherit_owner(copy, database)?;
    fs::set_permissions(copy, fs::metadata(database)?.permissions())
}

#[cfg_attr(not(unix), allow(unused_variables, clippy::unnecessary_wraps))]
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

/// Syncs the file's folder, so that its entries are on disk. This is done only on Unix, because
/// other systems cannot open a folder.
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
