//! The SQL that the manual of `redlock` gives for fencing, run by two holders in every order of
//! their statements. It is tested here because these tests have all three databases.

use macro_rules_attribute::apply;
use sqlx::{AssertSqlSafe, Connection as _, MySqlConnection, Row as _, SqliteConnection};
use testkit::documents::Document;

use super::on_every_database;
use crate::support::backends::Backend;

const README: &str = "redlock/README.md";
const GUIDE: &str = "redlock/docs/guide.md";

/// Which holder runs each statement: 0 is the paused one, and 1 is its successor.
type Schedule = Vec<usize>;

/// The tokens of the two holders.
const TOKENS: [i64; 2] = [1_798_113_600_000_000, 1_798_113_600_000_001];

enum Connection {
    Sqlite(SqliteConnection),
    MySql(MySqlConnection),
}

impl Connection {
    async fn open(url: &str) -> Self {
        if url.starts_with("sqlite:") {
            Self::Sqlite(SqliteConnection::connect(url).await.unwrap())
        } else {
            Self::MySql(MySqlConnection::connect(url).await.unwrap())
        }
    }

    /// Returns how many rows the statement has matched.
    async fn write(&mut self, sql: &str) -> u64 {
        let query = sqlx::raw_sql(AssertSqlSafe(sql));
        match self {
            Self::Sqlite(connection) => query.execute(connection).await.unwrap().rows_affected(),
            Self::MySql(connection) => query.execute(connection).await.unwrap().rows_affected(),
        }
    }

    async fn read(&mut self, sql: &str) -> i64 {
        let query = sqlx::raw_sql(AssertSqlSafe(sql));
        match self {
            Self::Sqlite(connection) => query.fetch_one(connection).await.unwrap().get(0),
            Self::MySql(connection) => query.fetch_one(connection).await.unwrap().get(0),
        }
    }
}

/// The result of one schedule.
#[derive(Debug)]
struct Outcome {
    schedule: Schedule,
    /// Whether each holder's last statement was accepted.
    accepted: [bool; 2],
    state: i64,
}

impl Outcome {
    /// Whether the state has the deposit of each accepted holder, and no other.
    fn has_accepted_deposits(&self) -> bool {
        self.state == i64::from(self.accepted[0]) + 2 * i64::from(self.accepted[1])
    }
}

/// Returns the statements of each SQL block on a page.
fn recipes(page: &str) -> Vec<Vec<String>> {
    let page = Document::read(page);
    let statement = |line: &str| line.split(';').next().unwrap().to_owned();
    let blocks = page.in_language("sql");
    let blocks = blocks.map(|block| block.text.lines().map(statement).collect());
    blocks.collect()
}

/// Returns every way to interleave two holders that have this many statements each.
fn schedules(statements: usize) -> Vec<Schedule> {
    let steps = 2 * statements;
    let all = (0..1_usize << steps).map(|bits| (0..steps).map(|step| bits >> step & 1).collect());
    all.filter(|schedule: &Schedule| schedule.iter().sum::<usize>() == statements)
        .collect()
}

/// Runs the recipe in every schedule, each on a new row. The paused holder adds 1 to what it has
/// read, and its successor adds 2. A holder stops at an `UPDATE` that matches no row.
async fn run_in_every_order(backend: &Backend, recipe: &[String]) -> Vec<Outcome> {
    let url = &backend.url;
    let mut connections = [Connection::open(url).await, Connection::open(url).await];
    let table = "DROP TABLE IF EXISTS orders; CREATE TABLE orders
        (id BIGINT PRIMARY KEY, state BIGINT NOT NULL DEFAULT 0, fence BIGINT NOT NULL DEFAULT 0)";
    connections[0].write(table).await;
    let mut outcomes = Vec::new();
    for (id, schedule) in schedules(recipe.len()).into_iter().enumerate() {
        let insert = format!("INSERT INTO orders (id) VALUES ({id})");
        connections[0].write(&insert).await;
        let mut statements = [recipe.iter(), recipe.iter()];
        let mut new_states = [1, 2];
        let mut accepted = [true, true];
        for &holder in &schedule {
            let sql = statements[holder].next().unwrap();
            let sql = sql
                .replace(":id", &id.to_string())
                .replace(":token", &TOKENS[holder].to_string())
                .replace(":new", &new_states[holder].to_string());
            if sql.starts_with("SELECT") {
                new_states[holder] += connections[holder].read(&sql).await;
            } else if accepted[holder] {
                accepted[holder] = connections[holder].write(&sql).await == 1;
            }
        }
        let state = format!("SELECT state FROM orders WHERE id = {id}");
        outcomes.push(Outcome {
            schedule,
            accepted,
            state: connections[0].read(&state).await,
        });
    }
    outcomes
}

#[apply(on_every_database)]
async fn the_fencing_recipe_loses_no_accepted_update_in_any_order(backend: &Backend) {
    let recipe = &recipes(README)[0];
    let outcomes = run_in_every_order(backend, recipe).await;
    for outcome in &outcomes {
        let Outcome { schedule, .. } = outcome;
        assert!(outcome.has_accepted_deposits(), "{outcome:?}");
        assert!(outcome.accepted[1], "the successor failed in {schedule:?}");
    }
    assert!(outcomes.iter().any(|outcome| outcome.accepted[0]));
    assert_eq!(&recipes(GUIDE)[0], recipe);
}

#[apply(on_every_database)]
async fn the_guides_write_without_a_claim_is_right_only_without_a_read(backend: &Backend) {
    let write = &recipes(GUIDE)[1];
    for outcome in run_in_every_order(backend, write).await {
        assert_eq!(outcome.state, 2, "{outcome:?}");
    }
    let read = "SELECT state FROM orders WHERE id = :id".to_owned();
    let outcomes = run_in_every_order(backend, &[read, write[0].clone()]).await;
    assert!(!outcomes.iter().all(Outcome::has_accepted_deposits));
}
