//! Two holders pay different orders from one credit, so no rival claims a holder's order.

use macro_rules_attribute::apply;
use testkit::documents::Document;

use super::super::on_every_database;
use super::holder::Connection;
use super::{FIRST_TOKEN, GUIDE, README, recipes, schedules};
use crate::support::backends::Backend;

/// The credit covers one order, but not two.
const CREDIT: i64 = 100;
const PRICE: i64 = 60;
/// What the pages say about the rows to claim.
const CLAIM_EVERY_ROW: &str = "claim every row that you read and then change";

/// Claiming the order, claiming the credit, reading both, and writing both.
const STEPS: usize = 4;

/// One pass through the recipe, under one lease.
struct Payment<'a> {
    /// The claim, the read and the write.
    recipe: [&'a str; 3],
    claims_credit: bool,
    order: usize,
    credit: usize,
    token: i64,
    steps_done: usize,
    credit_read: i64,
    is_accepted: bool,
}

impl Payment<'_> {
    fn sql(&self, statement: &str, table: &str, new: i64) -> String {
        let id = if table == "orders" {
            self.order
        } else {
            self.credit
        };
        let (statement, _comment) = statement.split_once(';').unwrap();
        let statement = if table == "orders" || self.claims_credit {
            statement.to_owned()
        } else {
            statement.replace(" AND fence = :token", "")
        };
        statement
            .replace("orders", table)
            .replace(":id", &id.to_string())
            .replace(":token", &self.token.to_string())
            .replace(":new", &new.to_string())
    }

    /// Runs the next step, unless a statement has missed its row.
    async fn step(&mut self, connection: &mut Connection) {
        let [claim, read, write] = self.recipe;
        self.steps_done += 1;
        self.is_accepted = self.is_accepted
            && match self.steps_done {
                1 => connection.write(&self.sql(claim, "orders", 0)).await == 1,
                2 => {
                    !self.claims_credit
                        || connection.write(&self.sql(claim, "credits", 0)).await == 1
                }
                3 => {
                    let order = connection.read(&self.sql(read, "orders", 0)).await;
                    let credit = connection.read(&self.sql(read, "credits", 0)).await;
                    self.credit_read = credit.unwrap_or_default();
                    order.is_some() && credit.is_some()
                }
                _ => self.credit_read < PRICE || self.pay(write, connection).await,
            };
    }

    async fn pay(&self, write: &str, connection: &mut Connection) -> bool {
        let rest = self.credit_read - PRICE;
        connection.write("BEGIN").await;
        let is_paid = connection.write(&self.sql(write, "orders", PRICE)).await == 1
            && connection.write(&self.sql(write, "credits", rest)).await == 1;
        connection
            .write(if is_paid { "COMMIT" } else { "ROLLBACK" })
            .await;
        is_paid
    }
}

#[apply(on_every_database)]
async fn the_fencing_recipe_spends_a_credit_that_two_orders_share_only_once(backend: &Backend) {
    let recipe = &recipes(README)[0];
    let says_so = |page| {
        Document::read(page)
            .text
            .replace('\n', " ")
            .contains(CLAIM_EVERY_ROW)
    };
    let payment = |credit: usize, holder: usize, token| Payment {
        recipe: Vec::from_iter(recipe.lines()).try_into().unwrap(),
        claims_credit: says_so(README) && says_so(GUIDE),
        order: 2 * credit + holder,
        credit,
        token,
        steps_done: 0,
        credit_read: 0,
        is_accepted: true,
    };
    let mut connection = Connection::open(&backend.url).await;
    for table in ["orders", "credits"] {
        let create = format!(
            "CREATE TABLE {table} (id BIGINT PRIMARY KEY, state BIGINT NOT NULL DEFAULT 0,
                fence BIGINT NOT NULL DEFAULT 0, writes BIGINT NOT NULL DEFAULT 0)"
        );
        connection.write(&create).await;
    }
    for (credit, schedule) in schedules(STEPS).iter().enumerate() {
        let mut payments = [
            payment(credit, 0, FIRST_TOKEN),
            payment(credit, 1, FIRST_TOKEN + 1),
        ];
        let [first, second] = [payments[0].order, payments[1].order];
        let rows = format!(
            "INSERT INTO credits (id, state) VALUES ({credit}, {CREDIT});
             INSERT INTO orders (id) VALUES ({first}), ({second})"
        );
        connection.write(&rows).await;
        for &holder in schedule {
            payments[holder].step(&mut connection).await;
        }
        assert!(
            payments[1].is_accepted,
            "the successor failed: {schedule:?}"
        );
        if !payments[0].is_accepted {
            let mut again = payment(credit, 0, FIRST_TOKEN + 2);
            for _ in 0..STEPS {
                again.step(&mut connection).await;
            }
            assert!(again.is_accepted, "{schedule:?}");
        }
        let spent = format!("SELECT SUM(state) FROM orders WHERE id IN ({first}, {second})");
        assert_eq!(connection.read(&spent).await, Some(PRICE), "{schedule:?}");
        let left = format!("SELECT state FROM credits WHERE id = {credit}");
        assert_eq!(
            connection.read(&left).await,
            Some(CREDIT - PRICE),
            "{schedule:?}"
        );
    }
}
