//! The views of the database in a real browser: search, what is running out, a record, an order.

use reqwest::Method;
use serde_json::{Value, json};
use stock::internals::instance::Mode;
use testkit::PATIENCE;

use super::PHONE;
use crate::support::browser::Browser;
use crate::support::control_room::{DESKTOP, Running};

const MARKUP: &str = "<img src=x onerror=alert(1)> & \"Tee\"";
const REASON: &str = "<b>broken</b>";
const ORDER: &str = "<i>44/a?b#c%";
/// JavaScript rounds this number to an even one.
const SNOWFLAKE: &str = "9223372036854775805";
const ENTER: char = '\u{e007}';

/// A shop with 63 records, two orders and a write-off.
async fn shop() -> Running {
    let running = Running::start(Mode::Service, &[]).await;
    let post = async |path: &str, body: Value| running.ask(Method::POST, path, body).await;
    let mut records = vec![
        json!({"sku": MARKUP, "variant_id": 1, "product_id": 7, "stock": 20}),
        json!({"sku": "MUG", "variant_id": SNOWFLAKE, "product_id": 7, "stock": 3}),
        json!({"sku": "MUG", "variant_id": SNOWFLAKE, "product_id": 7, "warehouse_id": 2, "stock": 1200}),
    ];
    records.extend((0..60).map(|size| json!({"sku": format!("SHOE-{size}"), "stock": 50 + size})));
    post("/v1/stocks", json!({"records": records})).await;
    let lines = json!([{"sku": MARKUP, "quantity": 5}, {"sku": "MUG", "quantity": 1}]);
    post("/v1/orders/43/lock", json!({"lines": lines})).await;
    post("/v1/orders/43/reserve", json!({})).await;
    let lock = json!({"quantity": 3, "order_id": ORDER, "expires_in": 900});
    post("/v1/stocks/1/0/lock", lock).await;
    let write_off = json!({"quantity": 2, "reason": REASON, "reference": "DOC-7"});
    post("/v1/stocks/1/0/remove", write_off).await;
    running
}

/// Waits for the view with this title. Returns its text, with single spaces between the cells.
async fn view(browser: &Browser, title: &str) -> String {
    let shown = "document.querySelector('#view:not([aria-busy]) h2')?.textContent";
    browser
        .until_true(PATIENCE, &format!("{shown} === {}", json!(title)))
        .await;
    let cells = "return [...document.querySelectorAll('#view :is(h3, p, dd, td)')]\
                 .map((cell) => cell.textContent.trim()).filter(Boolean).join(' ')";
    browser.run(cells).await.as_str().unwrap().to_owned()
}

async fn search(browser: &Browser, text: &str) -> String {
    browser.fill("q", &format!("{text}{ENTER}")).await;
    view(browser, &format!("Search for {}", text.trim())).await
}

/// Clicks the first link or button with this text.
async fn click(browser: &Browser, text: &str) {
    let all = "[...document.querySelectorAll('header a, #view a, #view button')]";
    let script = format!(
        "{all}.find((it) => it.textContent === {}).click()",
        json!(text)
    );
    browser.run(&script).await;
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "`{text}` lacks `{part}`");
}

#[tokio::test(flavor = "multi_thread")]
async fn control_room_search_finds_records_by_sku_or_id_and_links_to_their_orders() {
    let running = shop().await;
    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(&running.url("/")).await;
    let nodes =
        "document.querySelector('#nodes-title').textContent.startsWith('In-process lock nodes')";
    browser.until_true(PATIENCE, nodes).await;
    let link = format!("#records a[href=\"#/stock/{SNOWFLAKE}/0\"]");
    let exact = format!("document.querySelector('{link}')?.textContent === 'MUG'");
    browser.until_true(PATIENCE, &exact).await;

    assert_eq!(
        search(&browser, " MUG ").await,
        "SKU MUG 0 2 0 1 3 MUG 2 1,200 0 0 1,200"
    );
    assert_has(
        &search(&browser, SNOWFLAKE).await,
        "Variant MUG 0 2 0 1 3 MUG 2",
    );
    click(&browser, "MUG").await;
    assert_has(
        &view(&browser, "MUG").await,
        &format!("variant {SNOWFLAKE}"),
    );
    assert_has(&search(&browser, "43").await, "Order 43");
    let shoes = search(&browser, "SHOE-5").await;
    assert_has(&shoes, "SKU SHOE-5 0 55 0 0 55 SKUs that start with SHOE-5");
    assert_has(&shoes, "SHOE-59 0 109 0 0 109");
    assert!(!shoes.contains("SHOE-4"), "{shoes}");
    search(&browser, "SHO").await;
    click(&browser, "Show more").await;
    let rows = "document.querySelectorAll('#view tbody tr').length";
    browser
        .until_true(PATIENCE, &format!("{rows} === 60"))
        .await;
    assert_has(
        &search(&browser, "mug").await,
        "No SKU, variant, product or order",
    );
    assert_has(&search(&browser, "7").await, "Product");
    assert_has(
        &search(&browser, MARKUP).await,
        &format!("{MARKUP} 0 10 3 5 18"),
    );

    click(&browser, MARKUP).await;
    let record = view(&browser, MARKUP).await;
    assert_has(&record, "10 3 5 18 Levels");
    assert_has(&record, &format!("{ORDER} 3 0 open"));
    assert_has(
        &record,
        &format!("reset from 20 to 18 10 18 {REASON} DOC-7"),
    );
    browser
        .until_true(
            PATIENCE,
            "document.querySelectorAll('#view .chart .level').length === 3",
        )
        .await;
    let markup = "return document.querySelectorAll('#view :is(img, b), #view a i').length";
    assert_eq!(browser.run(markup).await, json!(0));

    click(&browser, ORDER).await;
    let order = view(&browser, &format!("Order {ORDER}")).await;
    assert_has(&order, &format!("3 Lines {MARKUP} 0 3 "));
    browser.refresh().await;
    assert_eq!(view(&browser, &format!("Order {ORDER}")).await, order);

    click(&browser, "Running out").await;
    assert_eq!(view(&browser, "Running out").await, "MUG 0 2 0 1 3");
    click(&browser, "All records").await;
    view(&browser, "All records").await;
    assert_eq!(browser.run(&format!("return {rows}")).await, json!(50));
    click(&browser, "Show more").await;
    browser
        .until_true(PATIENCE, &format!("{rows} === 63"))
        .await;
    assert_eq!(browser.console_problems().await, Vec::<String>::new());
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_stock_level_chart_spaces_its_points_by_time() {
    let running = shop().await;
    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(&running.url("/")).await;
    let draw = "return import('/js/chart.js').then(({ levelChart }) => {
        const after = { stock: 1, available_stock: 1, locked_stock: 0, reserved_stock: 0 };
        const entries = ['01', '02', '11'].map((day) => ({ after, created_at: `2026-01-${day}T00:00:00Z` }));
        const path = levelChart(entries, 1_019)[0].querySelector('.level').getAttribute('d');
        return [...path.matchAll(/[MH]([0-9.]+)/g)].map((found) => Math.round(found[1]));
    })";
    // One day, nine days, and the present levels.
    assert_eq!(browser.run(draw).await, json!([19, 109, 919, 1_019]));
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_order_view_shows_shipped_returned_and_cancelled_units() {
    let running = shop().await;
    let post = async |verb: &str, body: Value| {
        let path = format!("/v1/orders/45/{verb}");
        running.ask(Method::POST, &path, body).await;
    };
    let shoes = |quantity: u64| json!([{"sku": "SHOE-1", "quantity": quantity}]);
    post("lock", json!({"customer": "<b>c17", "lines": shoes(6)})).await;
    post("reserve", json!({"lines": shoes(4)})).await;
    post("unlock", json!({})).await;
    post("deduct", json!({})).await;
    post("return", json!({"lines": shoes(1)})).await;

    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    let address = running.url("/#/orders/45");
    browser.goto(&address).await;
    assert_eq!(
        view(&browser, "Order 45").await,
        "Customer <b>c17 4 1 2 Lines SHOE-1 0 4 1 2"
    );
    let fates = "return [...document.querySelectorAll('#view dt')].map((it) => it.textContent)";
    assert_eq!(
        browser.run(fates).await,
        json!(["shipped", "returned", "cancelled"])
    );
    browser.save_screenshot("finished-order").await;
    assert_eq!(browser.console_problems().await, Vec::<String>::new());

    let address = running.url("/#/orders/46");
    browser.goto(&address).await;
    assert_has(&view(&browser, "Order 46").await, "no such order");
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_view_of_open_orders_shows_paid_orders_apart_from_carts() {
    let running = shop().await;
    let post = async |path: &str, body: Value| running.ask(Method::POST, path, body).await;
    let shoes = |quantity: u64| json!([{"sku": "SHOE-1", "quantity": quantity}]);
    let cart = json!({"customer": "<b>c17", "lines": shoes(6)});
    post("/v1/orders/45/lock", cart).await;
    post("/v1/orders/45/reserve", json!({"lines": shoes(4)})).await;
    // The first page of carts ends with one of these ids.
    let cart = |number| {
        let order = format!("5&#+%{number}");
        json!({"operation": "lock", "sku": "SHOE-9", "quantity": 1, "order_id": order})
    };
    let carts = Vec::from_iter((10..60).map(cart));
    post("/v1/operations", json!({"operations": carts})).await;

    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(&running.url("/")).await;
    click(&browser, "Orders").await;
    view(&browser, "Open orders").await;
    // The last two columns are times in the browser's format, so only their presence is compared.
    let rows = |label: &str| {
        format!(
            "[...document.querySelectorAll('[aria-label=\"{label}\"] tbody tr')].map((row) => \
             [...row.cells].map((cell, column) => column < 4 ? cell.textContent : /\\d/.test(cell.textContent)))"
        )
    };
    let (paid, unpaid) = (rows("Paid, not shipped"), rows("Not paid yet"));
    assert_eq!(
        browser.run(&format!("return {paid}")).await,
        json!([["43", "", "0", "6", true], ["45", "<b>c17", "2", "4", true]])
    );
    let count = format!("{unpaid}.length");
    assert_eq!(browser.run(&format!("return {count}")).await, json!(50));
    let more = "document.querySelector('#view .more:not([hidden])').click()";
    browser.run(more).await;
    browser
        .until_true(PATIENCE, &format!("{count} === 52"))
        .await;
    let unpaid = browser.run(&format!("return {unpaid}")).await;
    assert_eq!(unpaid[0], json!(["45", "<b>c17", "2", "4", true, false]));
    assert_eq!(unpaid[50], json!(["5&#+%59", "", "1", "0", true, false]));
    assert_eq!(unpaid[51], json!([ORDER, "", "3", "0", true, true]));

    click(&browser, ORDER).await;
    assert_has(&view(&browser, &format!("Order {ORDER}")).await, "3 Lines");
    assert_eq!(browser.console_problems().await, Vec::<String>::new());
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_control_room_view_fits_a_desktop_and_a_phone_without_sideways_scrolling() {
    let running = shop().await;
    let views = [
        ("search", "/#/stock?q=7", "Search for 7"),
        ("running-out", "/#/running-out?below=52", "Running out"),
        ("record", "/#/stock/1/0", MARKUP),
        ("order", "/#/orders/43", "Order 43"),
        ("open-orders", "/#/orders", "Open orders"),
    ];
    for (width, height) in [DESKTOP, PHONE] {
        let browser = Browser::open(width, height).await;
        for (name, address, title) in views {
            browser.goto(&running.url(address)).await;
            view(&browser, title).await;
            browser
                .until_true(PATIENCE, "!document.querySelector('#view .chart:empty')")
                .await;
            for theme in ["light", "dark"] {
                browser
                    .run(&format!(
                        "document.documentElement.dataset.theme = '{theme}'"
                    ))
                    .await;
                browser
                    .save_screenshot(&format!("{name}-{width}-{theme}"))
                    .await;
            }
            let widths = "return [document.documentElement.scrollWidth, ...[...document\
                          .querySelectorAll('#view .scroll')].filter((it) => it.scrollWidth > it.clientWidth)\
                          .map((it) => it.ariaLabel)]";
            assert_eq!(
                browser.run(widths).await,
                json!([width]),
                "{name} scrolls sideways"
            );
        }
        assert_eq!(browser.console_problems().await, Vec::<String>::new());
        browser.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_control_room_deep_link_opens_its_view_after_login() {
    let tokens = "read:only-a-storefront,monitor:the-whole-page-0";
    let running = Running::with_tokens(Mode::Service, &[], tokens).await;
    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(&running.url("/#/stock")).await;
    let log_in = async |token: &str| {
        browser
            .until_true(PATIENCE, "!document.querySelector('#login').hidden")
            .await;
        browser.fill("token", &format!("{token}{ENTER}")).await;
    };
    log_in("only-a-storefront").await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelector('#refused').textContent.includes('monitor')",
        )
        .await;
    log_in("the-whole-page-0").await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelector('#view-title')?.checkVisibility()",
        )
        .await;
    assert_has(
        &view(&browser, "All records").await,
        "There are no records yet",
    );
    browser.close().await;
}
