//! `stock backup` and `stock restore`, for SQLite.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;

use super::output::print_line;
use crate::settings::{Settings, SettingsError};
use crate::store::{DatabaseUrl, backup};

/// Copies a SQLite database to a new file, even while the service is running.
///
/// The copy is a consistent snapshot, and includes every change that was committed before the
/// command started.
#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// The file to create, which must not exist yet.
    file: PathBuf,
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Replaces a SQLite database with a backup. Stop all instances first.
///
/// Checks the backup before changing anything, and keeps the replaced database next to the restored
/// one.
#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// A file created by `stock backup`.
    file: PathBuf,
    #[command(flatten)]
    pub(crate) settings: Settings,
}

impl Backup {
    pub(crate) async fn run(&self) -> anyhow::Result<()> {
        let path = sqlite_file(&self.settings)?;
        let database = path.display();
        let file = self.file.display();
        let records = backup::write_backup(&path, &self.file)
            .await
            .with_context(|| format!("cannot back up {database} to {file}"))?;
        print_line(format_args!(
            "{database} is backed up to {file}; records: {records}"
        ))?;
        Ok(())
    }
}

impl Restore {
    pub(crate) async fn run(&self) -> anyhow::Result<()> {
        let path = sqlite_file(&self.settings)?;
        let database = path.display();
        let file = self.file.display();
        let restored = backup::restore(&self.file, &path)
            .await
            .with_context(|| format!("cannot restore {database} from {file}"))?;
        print_line(format_args!(
            "{database} is restored from {file}; records: {}",
            restored.records
        ))?;
        if let Some(replaced) = restored.replaced {
            print_line(format_args!(
                "the replaced database is kept as {}",
                replaced.display()
            ))?;
        }
        if self.settings.redis_host.is_some() {
            print_line(
                "Redis still has newer records: if you use resident, write its waiting orders with \
                 `stock reconcile`, and only then empty the Redis database (see docs/backup.md)",
            )?;
        }
        print_line(
            "units that were sold after the backup are on sale again: hold back customers and \
             payment notifications until you have resent the lost requests (see docs/backup.md)",
        )?;
        print_line(
            "before you start an instance, run `stock cache clear --restored` and `stock check`",
        )?;
        Ok(())
    }
}

fn sqlite_file(settings: &Settings) -> Result<PathBuf, SettingsError> {
    match settings.database()? {
        DatabaseUrl::Sqlite(file) => Ok(file.path),
        server @ DatabaseUrl::MySql(_) => {
            let reason = "this command is for SQLite only; back up and restore a server with \
                `mysqldump` and its binary log, as docs/backup.md shows";
            Err(SettingsError::new("DATABASE_URL", server, reason))
        }
    }
}
