//! The control room in a real browser: it shows the state of the service, follows changes, loads
//! nothing from other hosts, and logs no errors.

mod demo;
mod event_source;
mod stub;
mod views;

use serde_json::{Value, json};
use stock::internals::instance::Mode;
use testkit::PATIENCE;

use crate::support::browser::Browser;
use crate::support::control_room::{DESKTOP, Running, node};
use crate::system::control_room::stub::Stub;

const PHONE: (u32, u32) = (390, 844);

#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_fits_a_phone_switches_themes_and_works_by_keyboard() {
    let running = Running::start(Mode::Demo, &[]).await;
    for variant in 1..=12_u64 {
        let path = format!("/v1/stocks/{variant}/0");
        running
            .ask(
                reqwest::Method::PUT,
                &path,
                json!({"product_id": 7, "stock": 9_007_199_254_740_000_u64}),
            )
            .await;
        let path = format!("{path}/lock");
        running
            .ask(reqwest::Method::POST, &path, json!({"quantity": variant}))
            .await;
    }
    let browser = Browser::open(PHONE.0, PHONE.1).await;
    browser.goto(&running.url("/")).await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelectorAll('#records td').length === 96",
        )
        .await;
    assert_eq!(
        browser.run("return window.innerWidth").await,
        json!(PHONE.0)
    );
    let overflow =
        "return document.documentElement.scrollWidth - document.documentElement.clientWidth";
    assert_eq!(
        browser.run(overflow).await,
        json!(0),
        "the page scrolls sideways"
    );

    let ground = "return getComputedStyle(document.body).backgroundColor";
    let mut grounds = Vec::new();
    for theme in ["light", "dark"] {
        // Uses only the keyboard.
        browser
            .run("document.querySelector('#theme').focus(); return null")
            .await;
        browser.press("\u{e007}").await;
        browser
            .until_true(
                PATIENCE,
                &format!("document.documentElement.dataset.theme === '{theme}'"),
            )
            .await;
        grounds.push(browser.run(ground).await);
        browser.save_screenshot(&format!("phone-{theme}")).await;
    }
    assert_ne!(grounds[0], grounds[1], "light and dark look alike");

    let reachable = "const seen = [...document.querySelectorAll('a[href], button, input, [tabindex=\"0\"]')]\
                     .filter((element) => element.checkVisibility());\
                     return seen.filter((element) => element.tabIndex < 0).length";
    assert_eq!(browser.run(reachable).await, json!(0));
    let nameless = "return [...document.querySelectorAll('button')].filter((button) => \
                    !(button.getAttribute('aria-label') || button.textContent.trim())).length";
    assert_eq!(browser.run(nameless).await, json!(0));
    assert_eq!(browser.console_problems().await, Vec::<String>::new());
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_asks_for_the_token_and_shows_when_the_service_is_down() {
    let running = Running::start(Mode::Service, &[("STOCK_API_TOKEN", "open-sesame")]).await;
    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(&running.url("/")).await;
    let log_in = async |token: &str| {
        browser
            .until_true(
                PATIENCE,
                "document.activeElement === document.querySelector('#token')",
            )
            .await;
        browser.press(&format!("{token}\u{e007}")).await;
    };
    log_in("something else").await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelector('#refused').textContent !== ''",
        )
        .await;
    log_in("open-sesame").await;
    browser.until_true(PATIENCE, &node(5, "up")).await;
    assert!(running.service.close().await);
    browser
        .until_true(
            PATIENCE,
            "document.querySelector('#link').classList.contains('gone')",
        )
        .await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelector('#room').classList.contains('stale')",
        )
        .await;
    browser.close().await;
}

/// The service sends the busiest records first. In that order, rows would swap places every second.
#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_sorts_records_by_article() {
    let running = Running::start(Mode::Service, &[]).await;
    let mut room = running
        .ask(reqwest::Method::GET, "/v1/room", Value::Null)
        .await;
    let mut records = Vec::new();
    for path in ["/v1/stocks/10/0", "/v1/stocks/9/0"] {
        records.push(
            running
                .ask(
                    reqwest::Method::PUT,
                    path,
                    json!({"product_id": 7, "stock": 1}),
                )
                .await,
        );
    }
    room["records"] = json!(records);
    let (stub, browser) = (
        Stub::start().await,
        Browser::open(DESKTOP.0, DESKTOP.1).await,
    );
    browser.goto(&stub.url).await;
    stub.say(&format!("event: room\ndata: {room}\n\n")).await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelectorAll('#records td').length === 16",
        )
        .await;
    assert_eq!(
        browser
            .run("return document.querySelector('#records td').textContent")
            .await,
        "variant 9"
    );
    browser.close().await;
}

/// The page survives any event, and shows its state.
#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_survives_malformed_events_disconnects_and_a_revoked_token() {
    let running = Running::start(Mode::Service, &[]).await;
    let room = running
        .ask(reqwest::Method::GET, "/v1/room", Value::Null)
        .await;
    let event = |state: &str| {
        let mut room = room.clone();
        room["nodes"][1]["state"] = json!(state);
        format!("event: room\ndata: {room}\n\n")
    };
    let stub = Stub::start().await;
    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(&stub.url).await;
    let says = async |text: &str| {
        browser
            .until_true(
                PATIENCE,
                &format!("document.querySelector('#link').textContent === '{text}'"),
            )
            .await;
    };
    stub.say(&event("up")).await;
    browser.until_true(PATIENCE, &node(2, "up")).await;
    says("live").await;
    for unreadable in [
        "data: {\"nodes\": [\n\n",
        "data: {\"nodes\": 7}\n\n",
        "data: null\n\n",
        ": a comment\n\nnonsense\n\ndata: []\n\n",
    ] {
        stub.say(unreadable).await;
        says("unreadable update").await;
        stub.say(&event("hung")).await;
        says("live").await;
        stub.say(&event("up")).await;
        browser.until_true(PATIENCE, &node(2, "up")).await;
    }
    // Sends an event in pieces, as networks do.
    let whole = event("down");
    let (first, second) = whole.split_at(whole.len() / 2);
    stub.say(first).await;
    stub.say(second).await;
    browser.until_true(PATIENCE, &node(2, "down")).await;
    // The stream ends, and the service is busy for a moment.
    stub.hang_up(503);
    says("busy, retrying").await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelector('#room').classList.contains('stale')",
        )
        .await;
    stub.hang_up(200);
    stub.say(&event("up")).await;
    says("live").await;
    browser
        .until_true(
            PATIENCE,
            "!document.querySelector('#room').classList.contains('stale')",
        )
        .await;
    stub.hang_up(401);
    browser
        .until_true(
            PATIENCE,
            "document.activeElement === document.querySelector('#token')",
        )
        .await;
    says("token needed").await;
    // The browser itself logs the answers 401 and 503. The page must log nothing else.
    let complaints = browser.console_problems().await;
    assert!(
        complaints
            .iter()
            .all(|complaint| complaint.contains("Failed to load resource")),
        "{complaints:?}"
    );
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn swagger_ui_works_under_its_content_security_policy_and_fits_a_phone() {
    let running = Running::start(Mode::Service, &[]).await;
    let browser = Browser::open(PHONE.0, PHONE.1).await;
    browser.goto(&running.url("/docs/")).await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelectorAll('.opblock').length >= 10",
        )
        .await;
    browser
        .run(
            "document.querySelector('.opblock-post [data-path$=lock]').closest('.opblock')\
             .querySelector('.opblock-summary-control').click(); return null",
        )
        .await;
    browser
        .until_true(
            PATIENCE,
            "document.querySelector('.responses-wrapper')?.textContent.includes('available_stock')",
        )
        .await;
    browser.save_screenshot("docs").await;
    assert_eq!(
        browser
            .run("return document.documentElement.scrollWidth")
            .await,
        json!(PHONE.0)
    );
    let others = "return performance.getEntriesByType('resource').map((entry) => entry.name)\
                  .filter((name) => !name.startsWith('data:') && new URL(name).origin !== location.origin)";
    assert_eq!(browser.run(others).await, json!([]));
    assert_eq!(browser.console_problems().await, Vec::<String>::new());
    browser.close().await;
}
