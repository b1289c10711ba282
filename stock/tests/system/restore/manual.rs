//! Runs the blocks of backup.md as they stand. Only the server's address is another.

use std::path::{Path, PathBuf};
use std::process::Output;

use tempfile::TempDir;
use testkit::SqlServer;
use testkit::documents::{Document, UNSET_SETTINGS};
use tokio::process::Command;

use crate::support::cluster;
use crate::support::program::{STOCK, Service};

/// An operator's shell, in an empty folder.
pub(super) struct Operator {
    folder: TempDir,
    url: String,
    /// Shell functions that lead `mysql` and `mysqldump` to the server.
    clients: String,
    /// The manual's commands for this database.
    pub(super) backup: String,
    pub(super) restore: String,
    /// The name of the backup in those commands.
    file: &'static str,
}

impl Operator {
    pub(super) fn of_sqlite() -> Self {
        Self {
            folder: TempDir::new().unwrap(),
            url: "sqlite:stock.db".to_owned(),
            clients: String::new(),
            backup: block("stock backup"),
            restore: block("stock restore"),
            file: "monday.db",
        }
    }

    /// Creates the database and its user, as deploying.md does.
    pub(super) async fn of_new(server: &SqlServer) -> Self {
        let deploying = Document::read("stock/docs/deploying.md");
        cluster::run(server, &deploying.in_language("sql").next().unwrap().text).await;
        Self::of(server)
    }

    /// A server in a container is used with its own tools. They ignore the user's option files.
    pub(super) fn of(server: &SqlServer) -> Self {
        let (run, port) = match server.container_name() {
            Some(name) => (format!("docker exec --interactive {name}"), 3306),
            None => ("command".to_owned(), server.port()),
        };
        let client = |name| {
            format!(
                r#"{name}() {{ {run} {name} --no-defaults --port={port} "${{@/--host=db/--host=127.0.0.1}}"; }}"#
            )
        };
        Self {
            folder: TempDir::new().unwrap(),
            url: format!("mysql://stock:secret@{}/stock", server.addr()),
            clients: ["mysql", "mysqldump"].map(client).join("\n"),
            backup: block("mysqldump "),
            restore: block("mysql "),
            file: "monday.sql",
        }
    }

    pub(super) fn backup_file(&self) -> PathBuf {
        self.folder.path().join(self.file)
    }

    pub(super) async fn serve(&self) -> Service {
        Service::start_in(&self.folder, &[("DATABASE_URL", &self.url)]).await
    }

    /// The shell goes on after a failed command, as it does in a terminal.
    pub(super) async fn try_run(&self, commands: &str) -> Output {
        let Self { url, clients, .. } = self;
        let programs = Path::new(STOCK).parent().unwrap().display();
        let script = format!(
            "{UNSET_SETTINGS}\nexport DATABASE_URL='{url}' PATH='{programs}':\"$PATH\"\n{clients}\n{commands}"
        );
        let mut shell = Command::new("bash");
        shell.args(["-c", &script]).current_dir(&self.folder);
        shell
            .stdin(std::process::Stdio::null())
            .output()
            .await
            .unwrap()
    }

    /// Returns what the commands print.
    pub(super) async fn run(&self, commands: &str) -> String {
        let output = self.try_run(commands).await;
        assert!(output.status.success(), "{commands}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Restores the backup, and takes the steps after it.
    pub(super) async fn restore_and_check(&self) {
        self.run(&self.restore).await;
        let said = self.run(&block("stock check")).await;
        assert!(said.contains("is consistent"), "{said}");
    }
}

/// The first block with these words.
fn block(words: &str) -> String {
    let manual = Document::read("stock/docs/backup.md");
    let found = manual.in_language("sh").find(|it| it.text.contains(words));
    found.expect(words).text.clone()
}
