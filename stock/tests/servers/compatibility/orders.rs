//! Orders that a release has placed or changed can be read and finished, and none of their totals
//! is wrong.

use releases::Release;
use releases::script::{get, post};
use releases::site::{Instance, Servers, Site};
use serde_json::{Value, json};

use super::stock;

const TOTALS: [&str; 5] = ["shipped", "cancelled", "refunded", "expired", "returned"];

/// A request that moves or locks units of one variant.
pub(super) fn line(id: &str, route: &str, variant: u64, quantity: u64) -> Value {
    let lines = json!([{"variant_id": variant, "quantity": quantity}]);
    post(
        &format!("/v1/orders/{route}"),
        json!({"request_id": id, "lines": lines}),
    )
}

/// The locked and the reserved units of an order's first line, and its totals.
pub(super) async fn units(instance: &Instance, order: &str) -> Value {
    let read = get(&format!("/v1/orders/{order}"));
    let line = &instance.expect(&read).await.unwrap()["lines"][0];
    json!([line["locked"], line["reserved"], TOTALS.map(|it| &line[it])])
}

fn unknown(locked: u64, reserved: u64) -> Value {
    json!([locked, reserved, TOTALS.map(|_| Value::Null)])
}

async fn refusal(instance: &Instance, request: &Value) -> Value {
    instance.ask(request).await.unwrap()["body"].take()
}

#[tokio::test]
async fn orders_stored_by_an_old_release_can_be_read_and_completed() -> anyhow::Result<()> {
    for servers in [Servers::Redis, Servers::MariaDb] {
        let site = Site::restore(servers, &Release::named("94fae6b")).await?;
        let new = site.serve(stock(), &[]).await?;
        for (order, expected) in [
            ("open", unknown(3, 0)),
            ("paid", unknown(0, 5)),
            ("shipped", unknown(0, 0)),
            ("expired", unknown(0, 0)),
        ] {
            assert_eq!(units(&new, order).await, expected, "{order}");
        }
        new.expect(&line("a", "open/reserve", 1, 3)).await?;
        new.expect(&line("b", "open/deduct", 1, 2)).await?;
        assert_eq!(units(&new, "open").await, unknown(0, 1));
        new.expect(&line("c", "paid/release", 1, 5)).await?;

        let returned = refusal(&new, &line("d", "shipped/return", 1, 1)).await;
        assert_eq!(returned["code"], "hold_exceeded");
        assert!(
            returned["detail"].to_string().contains("`add`"),
            "{returned}"
        );
        let late = refusal(&new, &line("e", "expired/reserve", 2, 7)).await;
        assert_eq!(late["code"], "hold_expired");
        let again = new.expect(&line("f", "expired/lock", 1, 1)).await?;
        let lost = json!([{"sku": null, "variant_id": 2, "warehouse_id": 0, "quantity": null}]);
        assert_eq!(again["expired"], lost);
        new.expect(&line("g", "expired/lock", 2, 7)).await?;
        new.expect(&line("h", "expired/reserve", 2, 7)).await?;
    }
    Ok(())
}
