//! The requests of the recipes, when they come again or late.

use serde_json::{Value, json};
use testkit::Port;
use testkit::documents::Document;

use super::documents::shell_with_stock;
use crate::support::files::Shop;
use crate::support::program::Service;
use crate::support::service::Answer;

/// The requests that a payment provider's notices cause. The shop cannot know whether they are up
/// to date.
const NOTICES: [&str; 3] = ["/extend", "/reserve", "/unlock"];

/// A `POST` of the page.
#[derive(Debug, Clone)]
struct Event {
    path: String,
    body: Value,
}

/// The events of the page, in its order.
struct Recipes(Vec<Event>);

impl Recipes {
    /// Runs the page, which must print what it shows, and records its requests.
    fn run() -> Self {
        let (port, record) = (
            Port::draw().unwrap(),
            tempfile::NamedTempFile::new().unwrap(),
        );
        let recording = format!(
            r#"{}
            curl() {{
              [ "${{*: -2:1}}" != -d ] || printf '%s\0' "${{*: -5:1}}" "${{*: -1}}" >>'{}'
              command curl --disable --noproxy '*' "$@"
            }}"#,
            shell_with_stock(&port),
            record.path().display()
        );
        let here = format!(":{}", port.number());
        Document::read("stock/docs/recipes.md").run(&recording, &[(":8080", &here)]);
        let record = std::fs::read_to_string(record).unwrap();
        let words = Vec::from_iter(record.split_terminator('\0'));
        let event = |pair: &[&str]| Event {
            path: pair[0].split_once(&here).unwrap().1.to_owned(),
            body: serde_json::from_str(pair[1]).unwrap(),
        };
        let events = Vec::from_iter(words.chunks(2).map(event));
        assert!(events.len() > 30, "{events:?}");
        Self(events)
    }

    fn position(&self, id: &str) -> usize {
        let found = self.0.iter().position(|it| it.body["request_id"] == id);
        found.unwrap_or_else(|| panic!("the recipes have no request {id}"))
    }

    /// The event with this id, after these replacements in its body.
    fn event(&self, id: &str, changes: &[(&str, &str)]) -> Event {
        let Event { path, body } = self.0[self.position(id)].clone();
        let replace = |body: String, (old, new): &(&str, &str)| {
            assert!(body.contains(old), "{body} lacks {old}");
            body.replace(old, new)
        };
        let body = changes.iter().fold(body.to_string(), replace);
        let body = serde_json::from_str(&body).unwrap();
        Event { path, body }
    }

    /// A shop that has got all events before the one with this id.
    async fn until(&self, id: &str) -> Site {
        Site::after(&self.0[..self.position(id)]).await
    }
}

/// A service that has begun with the sample.
struct Site {
    shop: Shop,
    service: Service,
}

impl Site {
    async fn after(events: &[Event]) -> Self {
        let shop = Shop::sqlite();
        shop.apply(include_str!("../../sample.csv"))
            .await
            .is_clean();
        let service = shop.serve().await;
        let site = Self { shop, service };
        for event in events {
            site.import_before(event).await;
            site.send(event).await;
        }
        site
    }

    /// Runs the import that the page has before this event, if there is one, in the event's
    /// warehouse.
    async fn import_before(&self, event: &Event) {
        if event.body["request_id"] != "shortage-1" {
            return;
        }
        let page = Document::read("stock/docs/recipes.md");
        let command = page.block_commands().find(|it| it.contains("VASE,"));
        let [_, file, import] = Vec::from_iter(command.unwrap().split('\''))[..] else {
            panic!("{command:?} has no quoted file");
        };
        let warehouse = &event.body["operations"][0]["warehouse_id"];
        let import = import.replace("--warehouse 0", &format!("--warehouse {warehouse}"));
        let flags = import.split_whitespace().skip_while(|word| *word != "-");
        let flags = Vec::from_iter(flags.skip(1));
        let file = file.replace(r"\n", "\n");
        let said = self.shop.import(file, &flags).await;
        assert_eq!(said.status, Some(0), "{said:?}");
    }

    async fn send(&self, event: &Event) -> Answer {
        let answer = self.post(&event.path, event.body.clone()).await;
        assert!([200, 404, 409].contains(&answer.status), "{answer:?}");
        answer
    }

    async fn post(&self, path: &str, body: Value) -> Answer {
        let request = self.service.client.ask(reqwest::Method::POST, path);
        Answer::of(request.json(&body).send().await.unwrap()).await
    }

    async fn get(&self, path: &str) -> Value {
        self.service.client.get(path).await.body
    }

    /// The sum of these levels over the records that a query finds.
    async fn sum(&self, query: &str, levels: &[&str]) -> u64 {
        let records = self.get(&format!("/v1/stocks?{query}")).await;
        let records = records["items"].as_array().unwrap().iter();
        let units =
            records.flat_map(|record| levels.iter().map(|level| record[level].as_u64().unwrap()));
        units.sum()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn resending_any_earlier_request_of_the_recipes_changes_no_stock() {
    let Recipes(events) = Recipes::run();
    let site = Site::after(&[]).await;
    for (place, event) in events.iter().enumerate() {
        site.import_before(event).await;
        site.send(event).await;
        let records = site.get("/v1/stocks").await;
        for earlier in &events[..=place] {
            site.send(earlier).await;
            let now = site.get("/v1/stocks").await;
            assert_eq!(now, records, "{earlier:?} after {event:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn late_recipe_requests_apply_at_most_once_and_late_payment_notices_free_no_units() {
    let Recipes(events) = Recipes::run();
    for late in 0..events.len() {
        let mut others = events.clone();
        let late = others.remove(late);
        let site = Site::after(&others).await;
        let ordered = async || site.sum("", &["locked_stock", "reserved_stock"]).await;
        let before = ordered().await;
        site.import_before(&late).await;
        site.send(&late).await;
        if NOTICES.iter().any(|end| late.path.ends_with(end)) {
            assert!(ordered().await >= before, "{late:?}");
        }
        let records = site.get("/v1/stocks").await;
        site.send(&late).await;
        assert_eq!(site.get("/v1/stocks").await, records, "{late:?}");
        let checked = site.shop.run(&["check"]).await;
        assert_eq!(checked.status, Some(0), "{late:?}: {checked:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cart_after_a_failed_payment_can_be_paid_unless_the_order_is_unlocked() {
    let recipes = Recipes::run();
    for (unlocks, status) in [(false, 200), (true, 409)] {
        let site = recipes.until("51-cart-1").await;
        let cart = recipes.event("50-cart-1", &[("cart-1", "cart-3")]);
        site.send(&cart).await.ok();
        if unlocks {
            let unlock = json!({"request_id": "50-cart-4"});
            site.post("/v1/orders/50/unlock", unlock).await.ok();
        }
        let payment = json!({"request_id": "50-paid", "lines": cart.body["lines"]});
        let paid = site.post("/v1/orders/50/reserve", payment).await;
        assert_eq!(paid.status, status, "{paid:?}");
    }
    let page = Document::read("stock/docs/recipes.md").text;
    assert!(page.contains("If the payment fails, send nothing"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_retried_after_cancellation_is_replayed_and_reserves_nothing() {
    let recipes = Recipes::run();
    let site = recipes.until("54-change-1").await;
    let cancel = json!({"request_id": "54-cancel"});
    site.post("/v1/orders/54/cancel", cancel).await.ok();
    site.send(&recipes.event("54-paid", &[])).await.replayed();
    assert_eq!(site.sum("sku=MUG", &["reserved_stock"]).await, 0);
    let table = Document::read("stock/docs/orders.md").text;
    assert!(table.contains("ships the order once, unless it was cancelled"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_voided_parcel_of_a_cancelled_order_is_restocked_only_once() {
    let recipes = Recipes::run();
    let site = recipes.until("55-void-1").await;
    let cancel = json!({"request_id": "55-cancel"});
    site.post("/v1/orders/55/cancel", cancel).await.ok();
    let void = json!({"request_id": "55-void-1", "lines": [{"sku": "POSTER", "quantity": 1}]});
    site.post("/v1/orders/55/return", void).await.ok();
    let basket = site.send(&recipes.event("55-void-1", &[])).await;
    basket.is_problem(409, "request_conflict");
    for level in ["stock", "available_stock"] {
        assert_eq!(site.sum("sku=POSTER", &[level]).await, 1, "{level}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backorder_recipe_empties_its_warehouse_and_works_for_a_second_purchase() {
    let recipes = Recipes::run();
    let site = Site::after(&recipes.0).await;
    let on_order = async || site.sum("sku=POSTER&warehouse_id=99", &["stock"]).await;
    assert_eq!(on_order().await, 0);
    let creation = &recipes.0[recipes.position("purchase-1") - 1];
    site.send(creation).await.ok();
    let purchase = recipes.event("purchase-1", &[("purchase-1", "purchase-2")]);
    site.send(&purchase).await.ok();
    assert_eq!(on_order().await, 20);

    let second_return = recipes.event("56-return-1", &[("return-1", "return-2")]);
    site.send(&second_return).await.ok();
    assert_eq!(site.sum("sku=TEE-M&warehouse_id=1", &["stock"]).await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guests_unit_in_another_warehouse_is_merged_into_the_customers_cart() {
    let recipes = Recipes::run();
    let site = Site::after(&[]).await;
    let record = json!({"records": [{"sku": "POSTER", "warehouse_id": 3, "stock": 1}]});
    site.post("/v1/stocks", record).await.ok();
    let elsewhere = (r#""quantity":1"#, r#""quantity":1,"warehouse_ids":[3,0]"#);
    site.send(&recipes.event("52-cart-1", &[elsewhere]))
        .await
        .ok();
    let guest = site.get("/v1/orders/52").await;
    let warehouse = format!(r#""warehouse_id":{}"#, guest["lines"][0]["warehouse_id"]);
    for id in ["52-merge", "53-cart-2"] {
        let event = recipes.event(id, &[(r#""warehouse_id":0"#, &warehouse)]);
        site.send(&event).await.ok();
    }
    assert_eq!(
        site.sum("sku=POSTER&warehouse_id=3", &["locked_stock"])
            .await,
        1
    );
    assert_eq!(
        site.sum("sku=POSTER&warehouse_id=0", &["locked_stock"])
            .await,
        0
    );
}

#[test]
fn the_stock_is_right_after_the_open_orders_of_a_move_are_paid_shipped_and_counted() {
    const LATER: &str = r#"$ post /v1/orders/31/reserve '{"request_id": "31-paid", "lines": [{"sku": "CUP", "quantity": 4}]}'
{"records":[{…"stock":100,"available_stock":90,"locked_stock":0,"reserved_stock":10,…}]} 200
$ post /v1/orders/30/deduct '{"request_id": "30-parcel"}'
{"records":[{…"stock":94,"available_stock":90,…}]} 200
$ printf 'sku,counted\nCUP,94\n' | stock import - --apply
…0 created, 0 reset, 1 unchanged
control total: 94 units in the file; the import adds 0 and removes 0
$ post /v1/orders/31/deduct '{"request_id": "31-parcel"}'
{"records":[{…"stock":90,"available_stock":90,"locked_stock":0,"reserved_stock":0,…}]} 200
$ stock check
"#;
    let mut page = Document::read("stock/docs/recipes.md");
    // The first block starts the service, and the second moves in. Repeating it changes nothing.
    page.blocks.truncate(2);
    page.blocks[1].text = page.blocks[1].text.repeat(2) + LATER;
    let port = Port::draw().unwrap();
    let here = format!(":{}", port.number());
    page.run(&shell_with_stock(&port), &[(":8080", &here)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_buyer_gets_a_missing_unit_between_the_steps_for_a_shortage() {
    let recipes = Recipes::run();
    let mut basket = recipes.event("shortage-1", &[]);
    let cart = json!({"request_id": "62-cart-1", "lines": [{"sku": "VASE", "quantity": 1}]});
    let assert_sold_out = async |site: &Site| {
        let buyer = site.post("/v1/orders/62/lock", cart.clone()).await;
        buyer.is_problem(409, "insufficient_stock");
    };
    let site = recipes.until("shortage-1").await;
    site.import_before(&basket).await;
    assert_sold_out(&site).await;
    site.send(&basket).await.ok();
    assert_sold_out(&site).await;
    for level in ["stock", "reserved_stock"] {
        assert_eq!(site.sum("sku=VASE", &[level]).await, 1, "{level}");
    }

    // The counted vase is shipped before the basket, and must not come back.
    let site = recipes.until("shortage-1").await;
    site.import_before(&basket).await;
    let parcel = json!({"request_id": "60-parcel-1"});
    site.post("/v1/orders/60/deduct", parcel).await.ok();
    site.send(&basket).await.is_problem(409, "version_conflict");
    site.import_before(&basket).await;
    assert_sold_out(&site).await;

    // A buyer is faster than the import, so that order is given up too.
    let site = recipes.until("shortage-1").await;
    site.post("/v1/orders/62/lock", cart.clone()).await.ok();
    site.import_before(&basket).await;
    let unlock = json!({"sku": "VASE", "operation": "unlock", "quantity": 1, "order_id": "62"});
    let operations = basket.body["operations"].as_array_mut().unwrap();
    operations[1]["expected_stock"] = json!(3);
    operations.insert(0, unlock);
    site.send(&basket).await.ok();
    assert_eq!(site.sum("sku=VASE", &["stock", "available_stock"]).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shortage_in_another_warehouse_leaves_warehouse_0_alone() {
    let recipes = Recipes::run();
    let site = recipes.until("shortage-1").await;
    let records = json!({"records": [{"sku": "VASE", "warehouse_id": 2, "stock": 3}]});
    site.post("/v1/stocks", records).await.ok();
    let lines = json!([{"sku": "VASE", "warehouse_id": 2, "quantity": 2}]);
    for step in ["lock", "reserve"] {
        let request = json!({"request_id": format!("63-{step}"), "lines": lines});
        let path = format!("/v1/orders/63/{step}");
        site.post(&path, request).await.ok();
    }

    let changes = [
        (r#""warehouse_id":0"#, r#""warehouse_id":2"#),
        (r#""order_id":"61""#, r#""order_id":"63""#),
    ];
    let basket = recipes.event("shortage-1", &changes);
    site.import_before(&basket).await;
    site.send(&basket).await.ok();
    for (warehouse, stock) in [(0, 3), (2, 1)] {
        let query = format!("sku=VASE&warehouse_id={warehouse}");
        assert_eq!(site.sum(&query, &["stock"]).await, stock, "{query}");
    }
}

/// Twelve shirts of size S are booked as M, and then none, one or both of the sizes are counted.
#[test]
fn a_corrected_delivery_ends_with_the_stock_on_the_shelf_even_after_a_count() {
    for counts in ["", "TEE-M,1000", "TEE-S,12", r"TEE-M,1000\nTEE-S,12"] {
        let mut page = Document::read("stock/docs/files.md");
        page.blocks.retain(|block| block.language == "console");
        page.blocks.truncate(3);
        let skips_counted = page.text.contains("Skip any record that has been counted");
        let is_skipped = |sku| skips_counted && counts.contains(sku);
        let correction = page.blocks[2].text.clone();
        let (removal, booking) = correction.split_at(correction.find("$ printf").unwrap());

        let mut steps = String::new();
        if !counts.is_empty() {
            steps += &format!("$ printf 'sku,stock\\n{counts}' | stock import - --apply\n");
        }
        for (sku, step) in [("TEE-M", removal), ("TEE-S", booking)] {
            if !is_skipped(sku) {
                steps += step;
            }
        }
        page.blocks[2].text =
            steps + "$ stock export | cut -d, -f1,5 | grep TEE | sort\nTEE-M,1000\nTEE-S,12\n";
        let port = Port::draw().unwrap();
        let here = format!(":{}", port.number());
        page.run(&shell_with_stock(&port), &[(":8080", &here)]);
    }
}
