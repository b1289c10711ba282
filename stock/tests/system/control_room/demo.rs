//! The page during `stock demo`.

use std::time::Duration;

use serde_json::json;

use crate::support::browser::Browser;
use crate::support::control_room::DESKTOP;
use crate::support::demo::Playing;

/// The time in which the demo reaches any of its states.
const IN_THE_DEMO: Duration = Duration::from_mins(2);

/// Starts the demo, and opens its page in a window of this size.
async fn open(args: &[&str], (width, height): (u32, u32)) -> (Playing, Browser) {
    let browser = Browser::open(width, height).await;
    let playing = Playing::with(args, &[]);
    let url = playing.says("Control room: ").await;
    browser.goto(&url).await;
    (playing, browser)
}

/// Waits until the article on sale has unpaid units in the table, and compares its figures with
/// those of the sale.
async fn assert_sale_agrees_with_its_record(browser: &Browser) {
    let both = "(() => {
        const sale = document.querySelector('.sale:last-child');
        const row = [...document.querySelectorAll('#records tr')].find((it) => sale.firstChild.textContent.endsWith(it.firstChild.textContent));
        const [sold, unpaid, left] = ['sold', 'unpaid', 'left'].map((name) => row?.querySelector(`[data-name=${name}]`).textContent);
        window.compared = [sale.textContent, `sold ${sold} of`, `${unpaid} unpaid · ${left} left`];
        return row && unpaid !== '0';
    })()";
    browser.until_true(IN_THE_DEMO, both).await;
    let texts = browser.run("return window.compared").await;
    let [sale, sold, rest]: [String; 3] = serde_json::from_value(texts).unwrap();
    assert!(
        sale.contains(&sold) && sale.contains(&rest),
        "{sale}; {sold}; {rest}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_page_shows_the_sale_first_and_its_buttons_kill_instances() {
    for size in [(1_280, DESKTOP.1), super::PHONE] {
        let (_demo, browser) = open(&["--stock", "2000"], size).await;
        let shows = async |selector: &str| {
            let found = format!("document.querySelector('{selector}')");
            browser.until_true(IN_THE_DEMO, &found).await;
        };
        shows("#instances .writer").await;
        shows("#invitation:not([hidden])").await;
        shows("#records a").await;
        let verdicts = "return [...document.querySelectorAll('.sale p :last-child')].map((it) => it.className)";
        assert_eq!(browser.run(verdicts).await, json!(["bad", "good"]));
        let order = "return ['#sales', '#instances', '#nodes', '#records'].map((id) => \
                     document.querySelector(id).getBoundingClientRect().top).every((top, at, all) => at === 0 || top >= all[at - 1])";
        assert_eq!(browser.run(order).await, json!(true));
        let overflow =
            "return document.documentElement.scrollWidth - document.documentElement.clientWidth";
        assert_eq!(browser.run(overflow).await, json!(0));
        assert_sale_agrees_with_its_record(&browser).await;
        browser.save_screenshot(&format!("sale-{}", size.0)).await;

        let freeze =
            "document.querySelector('#nodes .up button[aria-label^=freeze]').click(); return null";
        browser.run(freeze).await;
        shows("#nodes .hung").await;
        let is_cut_off = "return [...document.querySelectorAll('.node .more')].some((it) => it.scrollHeight > it.clientHeight)";
        assert_eq!(browser.run(is_cut_off).await, json!(false));

        // The demo itself never has more than one instance down.
        let click = "document.querySelectorAll('#instances button[aria-label^=kill]').forEach((it) => it.click()); return null";
        browser.run(click).await;
        let two_are_down = "document.querySelectorAll('#instances .down').length >= 2";
        browser.until_true(IN_THE_DEMO, two_are_down).await;
        let invites_only_with_a_writer = "return document.querySelector('#invitation').hidden === \
                                          !document.querySelector('#instances .writer')";
        assert_eq!(browser.run(invites_only_with_a_writer).await, json!(true));
        browser.run(&click.replace("kill", "restart")).await;
        shows("#instances .forwarding").await;
        assert_eq!(browser.console_problems().await, Vec::<String>::new());
        browser.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_page_flags_unlogged_changes_only_for_the_unprotected_record() {
    let (_demo, browser) = open(&["--stock", "2000"], DESKTOP).await;
    let blue_is_sold_out =
        "document.querySelector('#records').textContent.includes('SNEAKER-GREEN')";
    browser.until_true(IN_THE_DEMO, blue_is_sold_out).await;
    for (sku, has_notice) in [("SNEAKER-RED", true), ("SNEAKER-BLUE", false)] {
        browser.run("location.hash = '#/stock'; return null").await;
        let link = format!(
            "[...document.querySelectorAll('#view a')].find((it) => it.textContent === '{sku}')"
        );
        browser.until_true(IN_THE_DEMO, &link).await;
        browser.run(&format!("{link}.click(); return null")).await;
        browser
            .until_true(IN_THE_DEMO, "document.querySelector('#view .chart svg')")
            .await;
        let notice = browser
            .run("return document.querySelector('#unlogged') !== null")
            .await;
        assert_eq!(notice, json!(has_notice), "{sku}");
    }
    browser.close().await;
}

/// Makes the picture in README.md:
/// `cargo test -p stock --features long-tests --test stock-tests -- --ignored picture`
#[tokio::test(flavor = "multi_thread")]
#[ignore = "draws a picture, and tests nothing"]
async fn draws_the_control_room_picture_for_the_readme() {
    let (_demo, browser) = open(&[], (1_280, 875)).await;
    let failures = "['#instances .down', '#instances .writer', '#instances .forwarding', '#nodes .down']\
                    .every((it) => document.querySelector(it)) && document.querySelector('#throughput').dataset.seconds >= 20\
                    && parseFloat(document.querySelector('.sale:last-child .reserved').style.width) > 30";
    browser.until_true(IN_THE_DEMO, failures).await;
    let picture = browser.screenshot().await;
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/control-room.png");
    std::fs::write(path, picture).unwrap();
    browser.close().await;
}
