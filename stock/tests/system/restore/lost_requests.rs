//! Orders are paid and shipped after the backup. While the operator follows the manual, a payment
//! provider repeats its notifications, and a buyer wants every item.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use testkit::documents::Document;
use testkit::{SqlServer, eventually};
use tokio::task::block_in_place;

use super::manual::{Operator, block, restore_steps};
use crate::support::checkout::{Checkout, Held, Payment};
use crate::support::cluster::{self, Cluster, Kind};
use crate::support::program::Service;
use crate::support::service::Client;

/// The id of the delivery, which has a new item and more of a known one.
const DELIVERY: &str = "note-1";

/// How many units of each item ever reach the shelf.
const SUPPLY: [(&str, usize); 4] = [("CAP", 1), ("MUG", 2), ("POSTER", 2), ("TEE", 4)];

/// A shop whose orders have one unit each.
struct Shop<'a> {
    operator: &'a Operator,
    service: Option<Service>,
    /// The path and body of each successful request, by its id.
    sent: BTreeMap<String, (String, Value)>,
    /// The item of each order whose customer has paid.
    payments: BTreeMap<String, &'static str>,
    customers_are_held_back: bool,
    notifications_are_held_back: bool,
}

impl<'a> Shop<'a> {
    /// Takes the orders that the backup has: order 1 is paid, and order 2 has a short-lived cart.
    async fn open(operator: &'a Operator) -> Self {
        let records = "printf 'sku,stock\\nMUG,2\\nPOSTER,1\\nTEE,4\\n' | stock import - --apply";
        operator.run(&format!("stock migrate && {records}")).await;
        let mut shop = Self {
            operator,
            service: Some(operator.serve().await),
            sent: BTreeMap::new(),
            payments: BTreeMap::new(),
            customers_are_held_back: false,
            notifications_are_held_back: false,
        };
        shop.set_cart("1", "TEE", 900).await;
        shop.pay("1", "TEE").await;
        shop.set_cart("2", "TEE", 3).await;
        shop
    }

    /// Makes the changes that will be lost.
    async fn go_on_selling(&mut self) {
        self.pay("2", "TEE").await;
        // The only poster is sold after another cart with it has expired.
        self.set_cart("3", "POSTER", 900).await;
        let forward = "UPDATE stock_holds SET expires_at = '2020-01-01 00:00:00.000000'
            WHERE order_id = '3'";
        self.operator.query(forward).await;
        self.until_expired("3").await;
        for (order, sku) in [("4", "POSTER"), ("5", "TEE")] {
            self.set_cart(order, sku, 900).await;
            self.pay(order, sku).await;
        }
        self.import_delivery().await;
        self.pay("3", "POSTER").await;
        for order in ["1", "2", "3", "4", "5"] {
            self.send(order, "deduct", "parcel-1", json!({})).await;
        }
        self.set_cart("6", "CAP", 900).await;
        self.pay("6", "CAP").await;
        // The first notification of this payment comes only after the loss.
        self.set_cart("7", "MUG", 900).await;
        self.payments.insert("7".to_owned(), "MUG");
    }

    fn client(&self) -> &Client {
        &self.service.as_ref().unwrap().client
    }

    async fn send(&mut self, order: &str, endpoint: &str, name: &str, mut body: Value) {
        let (id, path) = (
            format!("{order}-{name}"),
            format!("/v1/orders/{order}/{endpoint}"),
        );
        body["request_id"] = json!(id);
        self.client().post(&path, body.clone()).await.ok();
        self.sent.insert(id, (path, body));
    }

    async fn set_cart(&mut self, order: &str, sku: &str, seconds: u32) {
        let lines = json!([{"sku": sku, "quantity": 1}]);
        let cart = json!({"replace": true, "expires_in": seconds, "lines": lines});
        self.send(order, "lock", "cart-1", cart).await;
    }

    async fn pay(&mut self, order: &str, sku: &'static str) {
        let payment = json!({"reference": "pay-1", "lines": [{"sku": sku, "quantity": 1}]});
        self.send(order, "reserve", "paid", payment).await;
        self.payments.insert(order.to_owned(), sku);
    }

    async fn import_delivery(&self) {
        let file = "printf 'sku,quantity\\nCAP,1\\nPOSTER,1\\n'";
        let import = format!("{file} | stock import - --add {DELIVERY} --apply");
        self.operator.run(&import).await;
    }

    async fn until_expired(&self, order: &str) {
        let path = format!("/v1/orders/{order}");
        eventually(async || self.client().get(&path).await.ok()["lines"][0]["locked"] == 0).await;
    }

    /// Lets the provider and the buyer send their requests, unless they are held back. The
    /// checkout remembers no payment, so it acts on every notification.
    fn meet_the_world(&mut self) {
        let Some(service) = &self.service else { return };
        let agent = Checkout::config().proxy(None).build().into();
        let url = service.url().to_owned();
        let checkout = Checkout { agent, url };
        if !self.customers_are_held_back {
            for (sku, _) in SUPPLY {
                let order = format!("buyer-{}", self.payments.len());
                // The service may not know the item yet.
                let held = block_in_place(|| checkout.set_cart(&order, 1, &[(sku.to_owned(), 1)]));
                if matches!(held, Ok(Held::Yes)) {
                    self.payments.insert(order, sku);
                }
            }
        }
        if !self.notifications_are_held_back {
            for (order, &sku) in &self.payments {
                let payment = block_in_place(|| checkout.pay(order, "pay-1", &[(sku.into(), 1)]));
                assert_eq!(payment.unwrap(), Payment::Keep, "order {order}");
            }
        }
    }

    async fn resend_lost_requests(&mut self) {
        // The operator takes so long that this cart expires, although it was paid in time.
        self.until_expired("2").await;
        let (path, payment) = self.sent["5-paid"].clone();
        let too_early = self.client().post(&path, payment).await;
        too_early.is_problem(409, "hold_not_found");

        let lost = self.operator.lost_changes().await;
        assert!(lost.iter().all(|[id, _]| id != "1-paid"));
        for [id, order] in lost {
            if let Some((path, body)) = self.sent.get(&id) {
                self.client().post(path, body.clone()).await.ok();
            } else if id.starts_with("expire:") {
                let path = format!("/v1/orders/{order}/extend");
                self.client().post(&path, json!({"expires_in": 1})).await;
                self.until_expired(&order).await;
            } else {
                self.import_delivery().await;
            }
            self.meet_the_world();
        }
    }

    /// Does what a step of the manual says.
    async fn take_step(&mut self, step: &str) {
        let says = |words| step.contains(words);
        if says("Hold back") {
            self.customers_are_held_back = says("customers");
            self.notifications_are_held_back = says("notifications");
        } else if says("Stop all instances") {
            self.service.take().unwrap().kill();
        } else if says("as shown below") {
            self.operator.save().await;
            self.operator.run(&self.operator.restore).await;
        } else if says("Run the command below") {
            self.operator.check().await;
        } else if says("Start the instances") {
            self.service = Some(self.operator.serve().await);
        } else if says("Resend the lost requests") {
            self.resend_lost_requests().await;
        } else if says("Let the notifications through") {
            self.let_everything_through();
        } else {
            assert!(says("With `resident`"), "this step is not tested: {step}");
        }
    }

    fn let_everything_through(&mut self) {
        self.notifications_are_held_back = false;
        self.meet_the_world();
        self.customers_are_held_back = false;
        self.meet_the_world();
    }

    /// Checks that each unit was sold exactly once, and that the shipped ones have left the stock.
    async fn assert_is_sold_out(&self) {
        for (sku, supply) in SUPPLY {
            let sold = self.payments.values().filter(|sold| **sold == sku);
            assert_eq!(sold.count(), supply, "{sku}");
        }
        for (sku, on_shelf) in [("CAP", 1), ("MUG", 2), ("POSTER", 0), ("TEE", 1)] {
            let list = self.client().get(&format!("/v1/stocks?sku={sku}")).await;
            let record = &list.ok()["items"][0];
            assert_eq!(record["stock"], on_shelf, "{record}");
            assert_eq!(record["reserved_stock"], on_shelf, "{record}");
        }
        self.operator.run("stock check").await;
    }
}

pub(super) async fn assert_restore_keeps_later_orders(operator: &Operator) {
    let mut shop = Shop::open(operator).await;
    operator.run(&operator.backup).await;
    shop.go_on_selling().await;
    for step in restore_steps() {
        shop.take_step(&step).await;
        shop.meet_the_world();
    }
    shop.assert_is_sold_out().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_restore_steps_refund_no_shipped_order_and_sell_no_unit_twice_on_sqlite() {
    assert_restore_keeps_later_orders(&Operator::of_sqlite()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_restore_steps_refund_no_shipped_order_and_sell_no_unit_twice_on_mariadb() {
    let server = SqlServer::start().await.unwrap();
    let operator = Operator::of_new(&server).await;
    assert_restore_keeps_later_orders(&operator).await;

    let second_attempt = operator.try_run(&block("stock_saved")).await;
    assert!(!second_attempt.status.success(), "{second_attempt:?}");
    // Entries that are pruned after the restore do not look lost.
    operator.run("stock logs prune --before 0s").await;
    let lost = operator.lost_changes().await;
    assert!(lost.iter().all(|[id, _]| id != "1-paid"));
}

#[tokio::test(flavor = "multi_thread")]
async fn resending_after_a_lossy_failover_refunds_no_shipped_order_and_sells_no_unit_twice() {
    let pair = Cluster::start(Kind::Pair).await;
    let [primary, replica] = [&pair.servers[0], &pair.servers[1]];
    let before = Operator::of(primary);
    let after = Operator::of(replica).with_old_server(primary);
    let mut shop = Shop::open(&before).await;
    cluster::run(primary, "SET GLOBAL rpl_semi_sync_master_enabled = OFF").await;
    cluster::run(replica, "STOP SLAVE IO_THREAD").await;
    shop.go_on_selling().await;
    primary.kill().await.unwrap();

    let page = Document::read(cluster::MANUAL).text;
    let (_, advice) = page.split_once("## After a loss of changes").unwrap();
    let holds_back = advice.contains("hold back requests and payment notifications");
    shop.customers_are_held_back = holds_back;
    shop.notifications_are_held_back = holds_back;
    pair.fail_over(0).await;
    shop.operator = &after;
    shop.service = Some(after.serve().await);
    shop.meet_the_world();

    primary.restart().await.unwrap();
    let from_old_primary = block("stock_saved").replace("dump --host=db", "dump --host=old");
    after.run(&from_old_primary).await;
    shop.resend_lost_requests().await;
    shop.let_everything_through();
    shop.assert_is_sold_out().await;
}
