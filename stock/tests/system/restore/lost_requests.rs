//! Orders are paid and shipped after the backup, and no binary log has them. While the operator
//! follows the manual, a payment provider repeats its notifications, and a buyer wants every item.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use testkit::documents::Document;
use testkit::{SqlServer, eventually};
use tokio::task::block_in_place;

use super::manual::{Operator, steps};
use crate::support::checkout::{Checkout, Held, Payment};
use crate::support::cluster::{self, Cluster, Kind};
use crate::support::program::Service;
use crate::support::service::Client;

/// The first stock list. Only `TEE` is in two warehouses.
const STOCK_LIST: &str = "sku,warehouse,stock\nMUG,0,3\nPOSTER,0,1\nTEE,0,2\nTEE,1,1";

/// A delivery with a new item, and more of a known one.
const DELIVERY: &str = "sku,quantity\nCAP,1\nPOSTER,1";

/// A count, which finds that a mug is missing, and lists a new item.
const COUNT: &str = "sku,stock\nMUG,2\nPEN,1";

/// How many units of each item there are to sell. One cap is sold again after its return.
const SUPPLY: [(&str, usize); 5] = [
    ("CAP", 2),
    ("MUG", 2),
    ("PEN", 1),
    ("POSTER", 2),
    ("TEE", 3),
];

/// A successful request for an order.
#[derive(Clone)]
struct Request {
    order: String,
    endpoint: &'static str,
    body: Value,
}

/// A shop whose orders have one unit each.
struct Shop<'a> {
    operator: &'a Operator,
    service: Option<Service>,
    sent: Vec<Request>,
    /// The item of each order whose customer has paid.
    payments: BTreeMap<String, &'static str>,
    /// The levels just before the loss.
    levels: String,
    customers_are_held_back: bool,
    notifications_are_held_back: bool,
}

impl<'a> Shop<'a> {
    /// Takes the orders that the backup has: order 1 is paid, and order 2 has a cart.
    async fn open(operator: &'a Operator) -> Self {
        let mut shop = Self {
            operator,
            service: Some(operator.serve().await),
            sent: Vec::new(),
            payments: BTreeMap::new(),
            levels: String::new(),
            customers_are_held_back: false,
            notifications_are_held_back: false,
        };
        shop.import(STOCK_LIST, "").await;
        shop.set_cart("1", "TEE").await;
        shop.pay("1", "TEE").await;
        shop.set_cart("2", "TEE").await;
        shop
    }

    /// Makes the changes that will be lost.
    async fn go_on_selling(&mut self) {
        // The only poster is sold after another cart with it has expired.
        self.set_cart("3", "POSTER").await;
        self.let_cart_run_out("3").await;
        self.until_expired("3").await;
        // Order 5 gets its shirt from warehouse 1, because order 2 holds the last one nearby.
        for (order, sku) in [("4", "POSTER"), ("5", "TEE")] {
            self.set_cart(order, sku).await;
            self.pay(order, sku).await;
        }
        self.pay("2", "TEE").await;
        self.import(DELIVERY, "--add note-1").await;
        self.pay("3", "POSTER").await;
        for order in ["1", "2", "3", "4", "5"] {
            self.send(order, "deduct", "parcel-1", json!({})).await;
        }
        self.set_cart("6", "CAP").await;
        self.pay("6", "CAP").await;
        self.rename_caps().await;
        self.send("6", "deduct", "parcel-1", json!({})).await;
        let cap = json!({"lines": [{"sku": "CAP-RED", "quantity": 1}]});
        self.send("6", "return", "return-1", cap).await;
        self.import(COUNT, "").await;
        self.set_cart("7", "PEN").await;
        self.pay("7", "PEN").await;
        self.send("7", "deduct", "parcel-1", json!({})).await;
        self.set_cart("unpaid", "MUG").await;
        self.send("unpaid", "cancel", "gave-up", json!({})).await;
        // The first notification of this payment comes only after the loss.
        self.set_cart("8", "MUG").await;
        self.payments.insert("8".to_owned(), "MUG");
        self.levels = self.current_levels().await;
    }

    /// The export, without the ids that a new record draws.
    async fn current_levels(&self) -> String {
        let export = "stock export | cut -d, -f1,3,5- | sort";
        self.operator.run(export).await
    }

    fn client(&self) -> &Client {
        &self.service.as_ref().unwrap().client
    }

    async fn send(&mut self, order: &str, endpoint: &'static str, name: &str, mut body: Value) {
        body["request_id"] = json!(format!("{order}-{name}"));
        let request = Request {
            order: order.to_owned(),
            endpoint,
            body,
        };
        self.post(&request, 200).await;
        self.sent.push(request);
    }

    async fn post(&self, request: &Request, status: u16) {
        let path = format!("/v1/orders/{}/{}", request.order, request.endpoint);
        let response = self.client().post(&path, request.body.clone()).await;
        assert_eq!(response.status, status, "{path}: {}", response.body);
    }

    /// Sets the cart under a new id.
    async fn set_cart(&mut self, order: &str, sku: &str) {
        let warehouses = if sku == "TEE" { vec![0, 1] } else { vec![0] };
        let lines = json!([{"sku": sku, "quantity": 1, "warehouse_ids": warehouses}]);
        let cart = json!({"replace": true, "expires_in": 900, "lines": lines});
        let name = format!("cart-{}", self.sent.len());
        self.send(order, "lock", &name, cart).await;
    }

    async fn pay(&mut self, order: &str, sku: &'static str) {
        let payment = json!({"reference": "pay-1", "lines": [{"sku": sku, "quantity": 1}]});
        self.send(order, "reserve", "paid", payment).await;
        self.payments.insert(order.to_owned(), sku);
    }

    async fn import(&self, file: &str, flags: &str) {
        let import = format!("echo '{file}' | stock import - {flags} --apply");
        self.operator.run(&import).await;
    }

    async fn rename_caps(&self) {
        let rename = json!({"from": "CAP", "to": "CAP-RED"});
        self.client().post("/v1/skus/rename", rename).await.ok();
    }

    /// Moves the expiry of a cart into the past.
    async fn let_cart_run_out(&self, order: &str) {
        let statement = "UPDATE stock_holds SET expires_at = '2020-01-01 00:00:00.000'";
        let statement = format!("{statement} WHERE order_id = '{order}'");
        self.operator.query(&statement).await;
    }

    async fn until_expired(&self, order: &str) {
        let path = format!("/v1/orders/{order}");
        eventually(async || self.client().get(&path).await.ok()["lines"][0]["locked"] == 0).await;
    }

    /// Lets the provider and the buyer send their requests, unless they are held back. The
    /// checkout remembers no payment, so it acts on every notification.
    fn let_buyer_and_provider_act(&mut self) {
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

    /// Resends the whole history, because the shop cannot tell exactly where the backup ends.
    async fn resend_order_requests(&mut self) {
        let mut requests = self.sent.clone();
        requests.retain(|request| request.endpoint != "lock");
        for request in requests {
            if request.endpoint == "reserve" && self.is_lost(&request).await {
                let sku = self.payments[&request.order];
                self.set_cart(&request.order, sku).await;
            }
            let status = if request.order == "unpaid" { 404 } else { 200 };
            self.post(&request, status).await;
            self.let_buyer_and_provider_act();
        }
    }

    async fn is_lost(&self, request: &Request) -> bool {
        let id = request.body["request_id"].as_str().unwrap();
        let path = format!("/v1/requests/{id}");
        self.client().get(&path).await.status == 404
    }

    async fn resend_lost_requests(&mut self, step: &str) {
        self.until_expired("2").await;
        let list = step.split("\n\n").find(|text| text.starts_with("1. "));
        for item in list.unwrap().replace("\n   ", " ").lines() {
            let says = |words| item.contains(words);
            if says("Repeat other imports only with `--create-only`") {
                self.import(STOCK_LIST, "--create-only").await;
                self.import(DELIVERY, "--add note-1").await;
                self.rename_caps().await;
                self.import(COUNT, "--create-only").await;
            } else if says("Resend payments") {
                self.resend_order_requests().await;
            } else if says("If a payment is pending") && says("set its cart under a new id") {
                self.set_cart("8", "MUG").await;
            } else {
                assert!(says("were counted"), "this item is not tested: {item}");
                self.import("sku,stock\nMUG,2\nPEN,0", "").await;
            }
            self.let_buyer_and_provider_act();
        }
        assert_eq!(self.current_levels().await, self.levels);
    }

    /// Does what a step of the manual says.
    async fn take_step(&mut self, step: &str) {
        let says = |words| step.contains(words);
        if says("Hold back") {
            self.customers_are_held_back = says("customers");
            self.notifications_are_held_back = says("notifications");
            self.let_buyer_and_provider_act();
            assert!(says("stop all instances"), "{step}");
            self.service.take().unwrap().kill();
        } else if says("Restore the database") {
            self.operator.run(&self.operator.restore).await;
        } else if says("Start the instances") {
            self.operator.check().await;
            // This cart was paid in time, but the restored database does not know that.
            self.let_cart_run_out("2").await;
            self.service = Some(self.operator.serve().await);
            assert!(self.is_lost(self.sent.last().unwrap()).await);
        } else if says("Resend lost requests") {
            self.resend_lost_requests(step).await;
        } else {
            assert!(
                says("Let the notifications through"),
                "this step is not tested: {step}"
            );
            self.notifications_are_held_back = false;
            self.let_buyer_and_provider_act();
            self.customers_are_held_back = false;
        }
        self.let_buyer_and_provider_act();
    }

    async fn assert_each_unit_is_sold_once(&self) {
        for (sku, supply) in SUPPLY {
            let sold = self.payments.values().filter(|sold| **sold == sku);
            assert_eq!(sold.count(), supply, "{sku}");
        }
        self.operator.run("stock check").await;
    }
}

pub(super) async fn assert_restore_keeps_later_orders(operator: &Operator) {
    let mut shop = Shop::open(operator).await;
    operator.run(&operator.backup).await;
    shop.go_on_selling().await;
    for step in steps() {
        shop.take_step(&step).await;
    }
    shop.assert_each_unit_is_sold_once().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_restore_steps_refund_no_shipped_order_and_sell_no_unit_twice_on_sqlite() {
    assert_restore_keeps_later_orders(&Operator::of_sqlite()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_restore_steps_refund_no_shipped_order_and_sell_no_unit_twice_on_mariadb() {
    let server = SqlServer::start().await.unwrap();
    assert_restore_keeps_later_orders(&Operator::of_new(&server).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resending_after_a_lossy_failover_refunds_no_shipped_order_and_sells_no_unit_twice() {
    let pair = Cluster::start(Kind::Pair).await;
    let [primary, replica] = [&pair.servers[0], &pair.servers[1]];
    let before = Operator::of(primary);
    let after = Operator::of(replica);
    let mut shop = Shop::open(&before).await;
    cluster::run(primary, "SET GLOBAL rpl_semi_sync_master_enabled = OFF").await;
    cluster::run(replica, "STOP SLAVE IO_THREAD").await;
    shop.go_on_selling().await;
    primary.kill().await.unwrap();

    let page = Document::read(cluster::MANUAL).text;
    let advice = page.split_once("## After a loss of changes").unwrap().1;
    let holds_back = advice.contains("hold back requests and payment notifications");
    shop.customers_are_held_back = holds_back;
    shop.notifications_are_held_back = holds_back;
    pair.fail_over(0).await;
    shop.operator = &after;
    shop.service = Some(after.serve().await);
    shop.let_buyer_and_provider_act();

    let mut steps = steps();
    steps.retain(|step| !advice.contains(&format!("skip step {}", &step[..1])));
    for step in steps {
        shop.take_step(&step).await;
    }
    shop.assert_each_unit_is_sold_once().await;
}
