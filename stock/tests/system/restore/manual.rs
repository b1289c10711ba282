//! Runs the blocks of backup.md and maintenance.md as they stand, except for the server's address.

use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use sqlx::sqlite::{SqliteConnectOptions, SqliteRow};
use sqlx::{AssertSqlSafe, ConnectOptions as _, Row as _};
use tempfile::TempDir;
use testkit::SqlServer;
use testkit::UNSET_SETTINGS;
use testkit::documents::Document;
use tokio::process::Command;

use crate::support::cluster;
use crate::support::program::{STOCK, Service};

pub(super) const MANUAL: &str = "stock/docs/backup.md";
pub(super) const MAINTENANCE_MANUAL: &str = "stock/docs/maintenance.md";

/// An operator's shell, in an empty folder.
pub(super) struct Operator {
    folder: TempDir,
    /// The database of the instances.
    pub(super) url: String,
    /// The instances' other settings.
    pub(super) settings: Vec<(&'static str, String)>,
    /// Shell functions that lead the clients to the servers. Empty for SQLite.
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
            settings: Vec::new(),
            clients: String::new(),
            backup: block("stock backup"),
            restore: block("stock restore"),
            file: "monday.db",
        }
    }

    /// Creates the database and its user, as deploying.md does. A server without a binary log gets
    /// the backup command without a position.
    pub(super) async fn of_new(server: &SqlServer) -> Self {
        let deploying = Document::read("stock/docs/deploying.md");
        cluster::run(server, &deploying.in_language("sql").next().unwrap().text).await;
        let mut operator = Self::of(server);
        if operator.query("SELECT @@log_bin").await == [["0"]] {
            operator.backup = operator.backup.replace("--flush-logs --master-data=2", "");
        }
        operator
    }

    /// This server is the manual's host `db`.
    pub(super) fn of(server: &SqlServer) -> Self {
        let by_host = r#"mysql() { "on_${1#--host=}" mysql "${@:2}"; }
            mysqldump() { "on_${1#--host=}" mysqldump "${@:2}"; }
            mysqlbinlog() { command mysqlbinlog --no-defaults "$@"; }"#;
        let (path, db) = (path_for(server), shell_function_for("db", server));
        Self {
            folder: TempDir::new().unwrap(),
            url: format!("mysql://stock:secret@{}/stock", server.addr()),
            settings: Vec::new(),
            clients: format!("{path}\n{by_host}\n{db}"),
            backup: block("monday.part"),
            restore: block("stock_trial"),
            file: "monday.sql",
        }
    }

    /// Adds the host `old`.
    pub(super) fn with_old_server(mut self, server: &SqlServer) -> Self {
        self.clients += &shell_function_for("old", server);
        self
    }

    /// Lets `mysql` read what another Galera node has just committed.
    pub(super) fn with_causal_reads(mut self) -> Self {
        self.clients +=
            r#"mysql() { on_db mysql --init-command='SET wsrep_sync_wait = 15' "${@:2}"; }"#;
        self
    }

    /// Keeps the folder, but makes another server the host `db`.
    pub(super) fn moved_to(self, server: &SqlServer) -> Self {
        Self {
            folder: self.folder,
            ..Self::of(server)
        }
    }

    pub(super) fn backup_file(&self) -> PathBuf {
        self.folder.path().join(self.file)
    }

    pub(super) async fn serve(&self) -> Service {
        Service::start_in(&self.folder, &self.variables()).await
    }

    fn variables(&self) -> Vec<(&str, &str)> {
        let settings = self.settings.iter().map(|(name, value)| (*name, &**value));
        settings.chain([("DATABASE_URL", &*self.url)]).collect()
    }

    /// The shell goes on after a failed command, as it does in a terminal.
    pub(super) fn shell(&self, commands: &str) -> Command {
        let assign = |(name, value)| format!("{name}='{value}' ");
        let variables = String::from_iter(self.variables().into_iter().map(assign));
        let clients = &self.clients;
        let programs = Path::new(STOCK).parent().unwrap().display();
        let script = format!(
            "{UNSET_SETTINGS}\nexport {variables} PATH='{programs}':\"$PATH\"\n{clients}\n{commands}"
        );
        let mut shell = Command::new("bash");
        shell.args(["-c", &script]).current_dir(&self.folder);
        shell.stdin(Stdio::null()).kill_on_drop(true);
        shell
    }

    pub(super) async fn try_run(&self, commands: &str) -> Output {
        self.shell(commands).output().await.unwrap()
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
        self.check().await;
    }

    /// Runs the command that follows a restore.
    pub(super) async fn check(&self) {
        let said = self.run(&block("stock check")).await;
        assert!(said.contains("is consistent"), "{said}");
    }

    /// Runs statements as the administrator, and returns the cells of each row.
    pub(super) async fn query(&self, sql: &str) -> Vec<Vec<String>> {
        if self.is_sqlite() {
            let options = SqliteConnectOptions::new().filename(self.folder.path().join("stock.db"));
            let mut connection = options.connect().await.unwrap();
            let rows = sqlx::raw_sql(AssertSqlSafe(sql)).fetch_all(&mut connection);
            let cells =
                |row: SqliteRow| (0..row.len()).map(|cell| row.get_unchecked(cell)).collect();
            return rows.await.unwrap().into_iter().map(cells).collect();
        }
        let client = "mysql --host=db --user=root --skip-column-names stock";
        let rows = self.run(&format!("{client} <<'END'\n{sql}\nEND")).await;
        let cells = |row: &str| row.split('\t').map(str::to_owned).collect();
        rows.lines().map(cells).collect()
    }

    fn is_sqlite(&self) -> bool {
        self.clients.is_empty()
    }
}

/// Defines `on_HOST`, which runs a client against this server. A server in a container is used with
/// its own clients. They ignore the user's option files.
fn shell_function_for(host: &str, server: &SqlServer) -> String {
    let (run, port) = match server.container_name() {
        Some(name) => (format!("docker exec --interactive {name}"), 3306),
        None => ("command".to_owned(), server.port()),
    };
    let options = format!("--no-defaults --host=127.0.0.1 --port={port}");
    format!("on_{host}() {{ {run} \"$1\" {options} \"${{@:2}}\"; }}\n")
}

/// For MySQL, a command that puts its own `mysqlbinlog` and `mysql` before those of MariaDB.
fn path_for(server: &SqlServer) -> String {
    match std::env::var("TESTKIT_MYSQLBINLOG") {
        Ok(program) if server.is_in_container() => format!("PATH=$(dirname '{program}'):$PATH"),
        _ => String::new(),
    }
}

/// The steps of a restore, each starting with its number.
pub(super) fn steps() -> Vec<String> {
    let manual = Document::read(MANUAL).text;
    let mut sections = manual.split("\n## ");
    let restore = sections.find(|text| text.starts_with("Restore\n")).unwrap();
    let steps = restore.split("\n### ").skip(1);
    steps.map(str::to_owned).collect()
}

/// The first block of backup.md with these words.
pub(super) fn block(words: &str) -> String {
    block_of(MANUAL, words)
}

/// The first block of this page with these words.
pub(super) fn block_of(page: &str, words: &str) -> String {
    let manual = Document::read(page);
    let found = manual.blocks.iter().find(|it| it.text.contains(words));
    found.expect(words).text.clone()
}
