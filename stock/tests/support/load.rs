//! A steady rate of reads, single changes and baskets, and the checks of their outcome.

use std::time::{Duration, Instant};

use testkit::{eventually, eventually_within};

use crate::support::buyers::{Buyer, Buyers, Wish};
use crate::support::service::Client;

/// The number of records. Their variants begin with 1.
const RECORDS: u64 = 4;

pub(crate) struct Load {
    client: Client,
    buyers: Buyers,
}

impl Load {
    /// Creates records with many units, and starts to send requests to `url`.
    pub(crate) async fn start(url: &str) -> Self {
        let client = Client::new(url);
        for variant in 1..=RECORDS {
            client.make(variant, 1_000_000).await;
        }
        let mut buyers = Buyers::default();
        buyers.add(Buyer::Steady, &client, |number| {
            let variant = 1 + number % RECORDS;
            match number % 3 {
                0 => Wish::Read(variant),
                1 => Wish::Single(variant),
                _ => Wish::Basket([variant, 1 + variant % RECORDS]),
            }
        });
        Self { client, buyers }
    }

    /// Waits for this many more successful requests.
    pub(crate) async fn until_answered(&self, requests: usize) {
        let within = Duration::from_secs(30);
        self.buyers.until_served(requests, within).await;
    }

    /// Waits until no request has failed for the time `quiet`, for `within` at most.
    pub(crate) async fn until_no_failures_for(&self, quiet: Duration, within: Duration) {
        let since = Instant::now();
        let is_well = || {
            let tally = self.buyers.tally.lock().unwrap();
            tally.failures.last().map(|it| it.at.elapsed() > quiet)
        };
        let is_over = async || is_well() == Some(true) || since.elapsed() > within;
        eventually_within(within + quiet, is_over).await;
        assert_ne!(is_well(), Some(false), "requests still fail");
    }

    /// Ends the load. Checks that the records have every confirmed change, and no others than those
    /// of failed requests. Returns why requests have failed.
    pub(crate) async fn end(self) -> Vec<String> {
        let tally = self.buyers.end().await;
        let mut unconfirmed = 0;
        for variant in 1..=RECORDS {
            let sold = tally.sold(variant).count() as u64;
            let locked = async || {
                let record = self.client.get(&format!("/v1/stocks/{variant}/0")).await;
                record.ok()["locked_stock"].as_u64().unwrap()
            };
            // Another instance may have an older copy for a moment.
            eventually(async || locked().await >= sold).await;
            unconfirmed += locked().await.saturating_sub(sold);
        }
        let failures = tally.failures;
        let unknown: u64 = failures.iter().map(|it| it.wish.locks().len() as u64).sum();
        assert!(unconfirmed <= unknown, "{unconfirmed} units: {failures:?}");
        failures.into_iter().map(|it| it.reason).collect()
    }
}
