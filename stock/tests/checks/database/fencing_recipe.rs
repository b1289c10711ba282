//! The SQL that the manual of `redlock` gives for fencing, run by two holders in every order of
//! their statements. It is tested here because these tests have all three databases.

mod holder;
mod shared_credit;

use macro_rules_attribute::apply;
use testkit::documents::Document;

use self::holder::{Attempt, Change, Connection, Holder, REFUND};
use super::on_every_database;
use crate::support::backends::Backend;

const README: &str = "redlock/README.md";
const GUIDE: &str = "redlock/docs/guide.md";

const FIRST_TOKEN: i64 = 1_798_113_600_000_000;

/// Which holder runs each statement: 0 is the paused one, and 1 is its successor.
type Schedule = Vec<usize>;

/// A copy of the table that answers the holders' reads, and the statements that make it lag.
struct Replica {
    connection: Connection,
    freeze: &'static str,
    catch_up: &'static str,
}

/// The tables `orders` and `refunds`, with a connection for each holder.
struct Orders {
    connections: [Connection; 2],
    replica: Option<Replica>,
    /// The row of the current schedule.
    id: usize,
}

impl Orders {
    async fn create(url: &str) -> Self {
        let mut connections = [Connection::open(url).await, Connection::open(url).await];
        let tables = "CREATE TABLE refunds (order_id BIGINT, amount BIGINT);
            CREATE TABLE orders (id BIGINT PRIMARY KEY, state DECIMAL(10, 0) NOT NULL DEFAULT 0,
                fence BIGINT NOT NULL DEFAULT 0, writes BIGINT NOT NULL DEFAULT 0)";
        connections[0].write(tables).await;
        Self {
            connections,
            replica: None,
            id: 0,
        }
    }

    async fn state(&mut self) -> i64 {
        let state = format!("SELECT state FROM orders WHERE id = {}", self.id);
        self.connections[0].read(&state).await.unwrap()
    }

    /// Lets the replica apply all changes so far, and no later ones.
    async fn freeze_replica(&mut self) {
        let Some(replica) = &mut self.replica else {
            return;
        };
        // One number for both columns, because the state is at most 3.
        let row = format!(
            "SELECT 4 * fence + state FROM orders WHERE id = {}",
            self.id
        );
        let current = self.connections[0].read(&row).await;
        let caught_up = async { while replica.connection.read(&row).await != current {} };
        let caught_up = tokio::time::timeout(testkit::PATIENCE, caught_up).await;
        caught_up.expect("the replica does not catch up");
        replica.connection.write(replica.freeze).await;
    }

    /// Runs a schedule on a new row, and returns which holders were accepted. If there is a
    /// replica, it lags from the step `lags_from` on.
    async fn run(
        &mut self,
        holders: [Holder<'_>; 2],
        schedule: &[usize],
        lags_from: usize,
    ) -> [bool; 2] {
        self.id += 1;
        let insert = format!("INSERT INTO orders (id) VALUES ({})", self.id);
        self.connections[0].write(&insert).await;
        let mut attempts = [
            Attempt::new(holders[0], self.id, FIRST_TOKEN),
            Attempt::new(holders[1], self.id, FIRST_TOKEN + 1),
        ];
        for (step, &holder) in schedule.iter().enumerate() {
            if step == lags_from {
                self.freeze_replica().await;
            }
            let replica = self.replica.as_mut().filter(|_| step >= lags_from);
            let replica = replica.map(|replica| &mut replica.connection);
            let primary = &mut self.connections[holder];
            attempts[holder].step(primary, replica).await;
        }
        if let Some(replica) = &mut self.replica {
            replica.connection.write(replica.catch_up).await;
        }
        attempts.map(|attempt| attempt.is_accepted)
    }

    /// Checks that the row gets every deposit exactly once, and one refund if a holder wants one.
    /// Each holder that was rejected locks again and starts from the top.
    async fn assert_both_finish(&mut self, holders: [Holder<'_>; 2], lags_from: usize) {
        for schedule in schedules(3) {
            let accepted = self.run(holders, &schedule, lags_from).await;
            let case = format!("{holders:#?} in {schedule:?}, lagging from step {lags_from}");
            let has_replica = self.replica.is_some();
            assert!(accepted[1] || has_replica, "the successor failed: {case}");
            for (holder, token) in [(0, FIRST_TOKEN + 2), (1, FIRST_TOKEN + 3)] {
                if !accepted[holder] {
                    let mut again = Attempt::new(holders[holder], self.id, token);
                    for _ in 0..3 {
                        again.step(&mut self.connections[holder], None).await;
                    }
                    assert!(again.is_accepted, "{holder} does not finish: {case}");
                }
            }
            let changes = holders.map(|holder| holder.change);
            let deposits = changes[0].deposit() + changes[1].deposit();
            assert_eq!(self.state().await, deposits, "{case}");
            let refund = changes.contains(&Change::Refund).then_some(REFUND);
            let refunded = self.connections[0].refunded(self.id).await;
            assert_eq!(refunded, refund.unwrap_or(0), "{case}");
        }
    }

    async fn assert_both_finish_with(mut self, replica: Replica) {
        self.replica = Some(replica);
        let recipe = &recipes(README)[0];
        for lags_from in 0..5 {
            self.assert_both_finish(holders(recipe), lags_from).await;
        }
    }
}

/// Returns the SQL blocks of a page.
fn recipes(page: &str) -> Vec<String> {
    let page = Document::read(page);
    Vec::from_iter(page.in_language("sql").map(|block| block.text.clone()))
}

/// The paused holder adds 1 to what it has read, and its successor adds 2.
fn holders(recipe: &str) -> [Holder<'_>; 2] {
    [Change::Deposit(1), Change::Deposit(2)].map(|change| Holder { recipe, change })
}

/// Returns every way to interleave two holders that have this many statements each.
fn schedules(statements: usize) -> Vec<Schedule> {
    let steps = 2 * statements;
    let all = (0..1_usize << steps).map(|bits| (0..steps).map(|step| bits >> step & 1).collect());
    all.filter(|schedule: &Schedule| schedule.iter().sum::<usize>() == statements)
        .collect()
}

#[apply(on_every_database)]
async fn the_fencing_recipe_loses_no_update(backend: &Backend) {
    let recipe = &recipes(README)[0];
    let mut orders = Orders::create(&backend.url).await;
    for change in [Change::Deposit(1), Change::Deposit(0), Change::Refund] {
        let (holder, other) = (Holder { recipe, change }, holders(recipe)[1]);
        orders.assert_both_finish([holder, other], 0).await;
        orders.assert_both_finish([other, holder], 0).await;
    }

    assert_eq!(&recipes(GUIDE)[0], recipe);
    // The holders also follow this advice, which the statements do not show.
    for page in [README, GUIDE] {
        let text = Document::read(page).text.replace('\n', " ");
        assert!(text.contains("in autocommit mode"), "{page}");
        assert!(
            text.contains("roll it back if a write finds no row"),
            "{page}"
        );
        assert!(text.contains("Release the lock after the commit"), "{page}");
    }
}

#[apply(on_every_database)]
async fn the_fencing_recipe_works_if_both_holders_leave_the_state_unchanged(backend: &Backend) {
    let recipe = &recipes(README)[0];
    let mut orders = Orders::create(&backend.url).await;
    for change in [Change::Refund, Change::RoundedAway] {
        // SQLite does not round a `DECIMAL`.
        if change != Change::RoundedAway || !backend.url.starts_with("sqlite:") {
            orders
                .assert_both_finish([Holder { recipe, change }; 2], 0)
                .await;
        }
    }
}

#[apply(on_every_database)]
async fn the_fencing_recipe_loses_no_update_if_it_reads_an_old_snapshot(backend: &Backend) {
    let orders = Orders::create(&backend.url).await;
    let snapshot = Replica {
        connection: Connection::open(&backend.url).await,
        freeze: "BEGIN; SELECT COUNT(*) FROM orders",
        catch_up: "COMMIT",
    };
    orders.assert_both_finish_with(snapshot).await;
}

#[apply(on_every_database)]
async fn the_guides_single_write_is_right_only_without_a_read(backend: &Backend) {
    let write = &recipes(GUIDE)[1];
    let mut orders = Orders::create(&backend.url).await;
    for schedule in schedules(1) {
        orders.run(holders(write), &schedule, 0).await;
        assert_eq!(orders.state().await, 2, "{schedule:?}");
    }
    let mut repeated = Attempt::new(holders(write)[1], orders.id, FIRST_TOKEN + 1);
    repeated.step(&mut orders.connections[1], None).await;
    assert!(
        repeated.is_accepted,
        "a holder may write the same value again"
    );

    let after_a_read = format!("SELECT state FROM orders WHERE id = :id;\n{write}");
    let accepted = orders.run(holders(&after_a_read), &[0, 1, 0, 1], 0).await;
    assert_eq!((accepted, orders.state().await), ([true, true], 2));
}

#[cfg(feature = "long-tests")]
mod system {
    use super::*;
    use crate::support::cluster::{self, Cluster, Kind};

    #[tokio::test(flavor = "multi_thread")]
    async fn the_fencing_recipe_loses_no_update_if_it_reads_a_lagging_replica() {
        let pair = Cluster::start(Kind::Pair).await;
        let [primary, replica] = [&pair.servers[0], &pair.servers[1]];
        let orders = Orders::create(&primary.url("stock")).await;
        let table = "SHOW TABLES FROM stock";
        testkit::eventually(|| cluster::returns_rows(replica, table)).await;
        let replica = Replica {
            connection: Connection::open(&replica.url("stock")).await,
            freeze: "STOP SLAVE SQL_THREAD",
            catch_up: "START SLAVE SQL_THREAD",
        };
        orders.assert_both_finish_with(replica).await;
    }
}
