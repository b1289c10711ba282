//! Ends `stock serve` in the middle of each migration, and checks that the next start finishes it.

use std::time::Duration;

use rustix::process::Signal;
use sqlx::{AssertSqlSafe, Connection as _, MySqlConnection, SqliteConnection};
use tempfile::TempDir;
use testkit::{Child, SqlDatabase, StockServer, eventually_within};

use crate::support::backends::migrated;
use crate::support::program::{STOCK, Service};

const LONG: Duration = Duration::from_mins(2);

/// A database without tables.
pub(crate) enum Empty {
    File(TempDir),
    Server(Box<SqlDatabase>),
}

impl Empty {
    pub(crate) fn sqlite() -> Self {
        Self::File(TempDir::new().unwrap())
    }

    pub(crate) fn url(&self) -> String {
        match self {
            Self::File(folder) => format!("sqlite:{}", folder.path().join("stock.db").display()),
            Self::Server(database) => database.url(),
        }
    }

    /// The last column of each row, which must be a text.
    async fn texts(&self, sql: &str) -> Vec<String> {
        let Self::Server(database) = self else {
            let mut connection = SqliteConnection::connect(&self.url()).await.unwrap();
            let rows = sqlx::query_scalar(AssertSqlSafe(sql));
            return rows.fetch_all(&mut connection).await.unwrap();
        };
        let rows = database.query(sql).await.unwrap().into_iter();
        rows.filter_map(|mut row| row.pop().flatten()).collect()
    }

    async fn finished(&self) -> Vec<String> {
        self.texts("SELECT CAST(version AS CHAR) FROM stock_migrations WHERE success")
            .await
    }

    /// The definition of each table with its indexes, and the number of its rows.
    async fn tables(&self) -> Vec<String> {
        let names = match self {
            Self::File(_) => "SELECT name FROM sqlite_master WHERE type = 'table' ORDER BY name",
            Self::Server(_) => "SHOW TABLES",
        };
        let mut found = Vec::new();
        for name in self.texts(names).await {
            let definition = match self {
                Self::File(_) => format!(
                    "SELECT sql FROM sqlite_master WHERE tbl_name = '{name}' AND sql NOT NULL ORDER BY name"
                ),
                Self::Server(_) => format!("SHOW CREATE TABLE {name}"),
            };
            let mut rows = format!("SELECT CAST(COUNT(*) AS CHAR) FROM {name}");
            if name == "stock_facts" {
                // A running service writes this row, to see whether commits hang.
                rows += " WHERE name <> 'trial'";
            }
            for text in [self.texts(&definition).await, self.texts(&rows).await].concat() {
                // A rolled-back row uses up a number.
                let words = text
                    .split(' ')
                    .filter(|it| !it.starts_with("AUTO_INCREMENT="));
                found.push(words.collect::<Vec<_>>().join(" "));
            }
        }
        found
    }
}

/// A `stock serve` that does not get past one moment of a migration.
pub(crate) struct Held {
    child: Child,
    _folder: TempDir,
}

impl Held {
    pub(crate) fn start(url: &str, bind: &str, moment: &str, version: usize) -> Self {
        let folder = TempDir::new().unwrap();
        let mut command = StockServer::command(STOCK);
        command
            .current_dir(&folder)
            .env("STOCK_BIND", bind)
            .env("DATABASE_URL", url)
            .env("STOCK_REPOSITORY", "row-lock")
            .env("STOCK_BUGS", format!("{moment}-migration-{version}"));
        Self {
            child: Child::spawn_with_log(&mut command).unwrap(),
            _folder: folder,
        }
    }

    /// Waits for a line of its log.
    pub(crate) async fn says(&self, words: &str) {
        self.child.logged(words, LONG).await.unwrap();
    }

    async fn end(self, signal: Signal) {
        self.child.signal(signal).unwrap();
        let status = self.child.ended(LONG).await.unwrap();
        assert_eq!(status.success(), signal == Signal::TERM);
    }
}

/// Cuts off every migration at this moment, by each signal. Each start finishes one migration, and
/// is cut off in the next.
pub(crate) async fn cut_off_each(moment: &str, empty: impl AsyncFn() -> Empty) {
    let undisturbed = empty().await;
    migrated(&undisturbed.url()).await.close().await;
    let count = undisturbed.finished().await.len();
    let files = concat!(env!("CARGO_MANIFEST_DIR"), "/migrations/mysql");
    assert_eq!(count, std::fs::read_dir(files).unwrap().count());

    for signal in [Signal::TERM, Signal::KILL] {
        let database = empty().await;
        let url = database.url();
        let mut gate = None;
        for version in 1..=count {
            let start = || Held::start(&url, "127.0.0.1:0", moment, version);
            let held = if let (Empty::Server(server), "during") = (&database, moment) {
                let next = Gate::close(server, version).await;
                let held = start();
                // The server runs the statement of the dead client once this start waits for it.
                next.until_later_session_runs("%GET_LOCK%").await;
                let own = format!("DO GET_LOCK%:{version}_)%");
                gate.insert(next).until_later_session_runs(&own).await;
                held
            } else {
                let held = start();
                held.says(&format!("paused {moment} migration {version}"))
                    .await;
                held
            };
            held.end(signal).await;
        }
        drop(gate);
        let variables = [("DATABASE_URL", &*url), ("STOCK_REPOSITORY", "row-lock")];
        let folder = TempDir::new().unwrap();
        let _serving = Service::start_in(&folder, &variables).await;
        assert_eq!(database.finished().await.len(), count);
        assert_eq!(database.tables().await, undisturbed.tables().await);
    }
}

/// A named lock, for which the server waits after it has received the statement of a migration.
struct Gate<'a> {
    database: &'a SqlDatabase,
    session: u64,
    _holder: MySqlConnection,
}

impl<'a> Gate<'a> {
    async fn close(database: &'a SqlDatabase, version: usize) -> Self {
        let mut holder = MySqlConnection::connect(&database.url()).await.unwrap();
        let lock = format!(
            "SELECT CAST(CONNECTION_ID() AS UNSIGNED), GET_LOCK(CONCAT(DATABASE(), ':{version}'), 0)"
        );
        let session = sqlx::query_scalar(AssertSqlSafe(lock)).fetch_one(&mut holder);
        Self {
            database,
            session: session.await.unwrap(),
            _holder: holder,
        }
    }

    /// Waits until a session that is younger than the gate runs a statement like this.
    async fn until_later_session_runs(&self, statement: &str) {
        let sql = format!(
            "SELECT id FROM information_schema.processlist WHERE db = DATABASE() AND id > {} \
             AND info LIKE '{statement}' AND info NOT LIKE '%processlist%'",
            self.session
        );
        let runs = async || {
            tokio::time::sleep(Duration::from_millis(50)).await;
            // MySQL fails if the statement of any other session is not valid text.
            let sessions = self.database.query(&sql).await;
            sessions.is_ok_and(|sessions| !sessions.is_empty())
        };
        eventually_within(LONG, runs).await;
    }
}
