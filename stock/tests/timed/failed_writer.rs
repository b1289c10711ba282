//! How long a failed writer delays the sale.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::json;

use crate::support::service::Client;
use crate::support::shop::{Pair, Shop, until_forwarded};

const SALE_GOES_ON: Duration = Duration::from_secs(3);

const ROWS_ARE_FREE: Duration = Duration::from_secs(13);

/// The writer has the longest leases, which must not delay the sender.
async fn with_long_leases() -> Pair {
    Pair::in_shop(Shop::open().await, &[("STOCK_LOCK_TTL", "60")], &[]).await
}

/// Locks a unit. Returns how many are locked then.
async fn buy(client: &Client, variant: u64, request_id: &str) -> u64 {
    let order = client.change(
        variant,
        "lock",
        json!({"request_id": request_id, "quantity": 1}),
    );
    order.await.ok()["locked_stock"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_resume_within_seconds_after_the_writer_instance_is_killed_or_frozen() {
    for signal in [Signal::KILL, Signal::STOP] {
        let mut pair = with_long_leases().await;
        until_forwarded(&pair.sender.client, 1).await;
        pair.writers_buyer = None;
        pair.writer.service.signal(signal);
        let failed = Instant::now();
        for number in 1..=20 {
            assert_eq!(
                buy(&pair.sender.client, 1, &number.to_string()).await,
                number
            );
        }
        assert!(
            failed.elapsed() < SALE_GOES_ON,
            "{signal:?}: {:?}",
            failed.elapsed()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_that_hangs_in_a_transaction_delays_only_the_requests_for_its_rows() {
    let mut pair = with_long_leases().await;
    let gate = pair.shop.gate("in-doubt").await;
    let sender = &pair.sender.client;
    until_forwarded(sender, 2).await;
    until_forwarded(sender, 1).await;
    pair.writers_buyer = None;
    let began = Instant::now();
    let in_doubt = async {
        assert_eq!(buy(sender, 1, "in-doubt").await, 1);
        began.elapsed()
    };
    let others = async {
        pair.shop.until_at_gate().await;
        pair.writer.service.pause().await;
        gate.open().await;
        for number in 1..=20 {
            assert_eq!(buy(sender, 2, &number.to_string()).await, number);
        }
        began.elapsed()
    };
    let (in_doubt, others) = tokio::join!(in_doubt, others);
    assert!(others < SALE_GOES_ON, "{others:?}");
    assert!(
        others < in_doubt && in_doubt < ROWS_ARE_FREE,
        "{in_doubt:?}"
    );
}
