//! The writer's role follows the distance to the database.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use rustix::process::Signal;
use testkit::{Delivery, Mode, PATIENCE, Proxy, eventually};
use tokio::task::block_in_place;
use url::Url;

use crate::support::buyers::{Buyer, Buyers, Wish};
use crate::support::shop::{Instance, RECEIVED, SENT, Shop, figure};

const HANDING_OVER: &str = "handing over the writer's role";

const IS_WRITER: &str = "stock_is_writer";

/// A round trip of 100 ms.
const FAR: Mode = Mode::Delay(Duration::from_millis(50));

/// An instance, and its link to the database.
struct Linked {
    instance: Instance,
    link: Proxy,
}

impl Linked {
    async fn start(shop: &Shop) -> Self {
        Self::behind(shop, Proxy::start(shop.database.server().addr()).await).await
    }

    async fn behind(shop: &Shop, link: Proxy) -> Self {
        let mut database: Url = shop.database.url_through(&link).parse().unwrap();
        // Without TLS, a hook can recognise statements.
        database
            .query_pairs_mut()
            .append_pair("ssl-mode", "DISABLED");
        let instance = shop.instance(&[("DATABASE_URL", database.as_str())]).await;
        Self { instance, link }
    }

    /// Keeps variant 1 busy at this instance.
    fn sell_to(&self, buyers: &mut Buyers) {
        buyers.add(Buyer::Steady, &self.instance.client, |_| Wish::Single(1));
    }

    async fn figure(&self, name: &str) -> f64 {
        figure(&self.instance.client, name).await
    }

    async fn is_writer(&self) -> bool {
        self.figure(IS_WRITER).await > 0.0
    }

    fn hand_overs(&self) -> usize {
        self.instance.service.log().matches(HANDING_OVER).count()
    }
}

/// Starts a sale at two instances. The first is the writer.
async fn sale(shop: &Shop, sender: Linked) -> ([Linked; 2], Buyers) {
    let writer = Linked::start(shop).await;
    writer.instance.client.make(1, 1_000_000).await;
    let mut buyers = Buyers::default();
    writer.sell_to(&mut buyers);
    eventually(async || writer.is_writer().await).await;
    sender.sell_to(&mut buyers);
    eventually(async || writer.figure(RECEIVED).await > 0.0).await;
    ([writer, sender], buyers)
}

/// Ends a sale in which no request may have failed. Returns the units sold.
async fn sold(buyers: Buyers) -> u64 {
    let tally = buyers.end().await;
    assert!(tally.failures.is_empty(), "{:?}", tally.failures);
    tally.successes.len() as u64
}

/// Waits for as many requests as one steady buyer sends in this time.
async fn sell_for(buyers: &Buyers, seconds: usize) {
    buyers.until_served(50 * seconds, PATIENCE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_far_from_the_database_hands_over_once_and_returns_only_if_no_other_is_busy() {
    let shop = Shop::open().await;
    let ([far, near], buyers) = sale(&shop, Linked::start(&shop).await).await;
    far.link.set(FAR);
    eventually(async || near.is_writer().await && far.figure(SENT).await > 0.0).await;
    let mut units = sold(buyers).await;

    // After an idle spell, the first buyers come to the far instance.
    eventually(async || shop.writer().await.is_none()).await;
    let mut buyers = Buyers::default();
    far.sell_to(&mut buyers);
    sell_for(&buyers, 2).await;
    assert!(!far.is_writer().await);
    let mut later_buyers = Buyers::default();
    near.sell_to(&mut later_buyers);
    eventually(async || near.is_writer().await).await;
    units += sold(later_buyers).await;

    near.instance.service.signal(Signal::INT);
    eventually(async || far.is_writer().await).await;
    sell_for(&buyers, 3).await;
    assert!(far.is_writer().await);
    assert_eq!(far.hand_overs(), 1);
    units += sold(buyers).await;
    let locked = shop.number("SELECT locked_stock FROM product_stocks").await;
    assert_eq!(locked, Some(units));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_far_writer_hands_over_even_if_every_second_timed_read_of_the_sender_stalls() {
    let shop = Shop::open().await;
    let reads = Arc::new(AtomicUsize::new(0));
    let stalling = Proxy::with_hook(shop.database.server().addr(), {
        let reads = reads.clone();
        move |_, bytes| {
            let reads_shop_number = String::from_utf8_lossy(bytes).contains("shop");
            if reads_shop_number && reads.fetch_add(1, Ordering::Relaxed).is_multiple_of(2) {
                // This is the stall: the proxy holds the read back until the hook returns.
                block_in_place(|| std::thread::sleep(Duration::from_millis(100)));
            }
            Delivery::Whole
        }
    });
    let sender = Linked::behind(&shop, stalling.await).await;
    let ([far, near], buyers) = sale(&shop, sender).await;
    far.link.set(FAR);
    eventually(async || near.is_writer().await).await;
    assert_eq!(far.hand_overs(), 1);
    assert!(
        reads.load(Ordering::Relaxed) >= 8,
        "too few reads were seen"
    );
    sold(buyers).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_writer_stays_while_the_database_slows_down_and_recovers_for_all_instances() {
    let shop = Shop::open().await;
    let (instances, buyers) = sale(&shop, Linked::start(&shop).await).await;
    for mode in [Mode::Forward, FAR, Mode::Forward] {
        instances
            .iter()
            .for_each(|instance| instance.link.set(mode));
        // Two buyers, for longer than a hand-over takes.
        sell_for(&buyers, 2 * 11).await;
        assert!(instances[0].is_writer().await);
    }
    assert_eq!(instances.each_ref().map(Linked::hand_overs), [0, 0]);
    sold(buyers).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_far_writer_does_not_hand_over_to_an_instance_that_cannot_commit() {
    let shop = Shop::on_own_server().await;
    let far = Linked::start(&shop).await;
    far.link.set(FAR);
    far.instance.client.make(1, 1_000_000).await;
    let mut buyers = Buyers::default();
    far.sell_to(&mut buyers);
    eventually(async || far.is_writer().await).await;
    let run = async |sql: &str| shop.database.query(sql).await.unwrap();
    run("CREATE USER clerk").await;
    for table in run("SHOW TABLES").await.into_iter().flatten().flatten() {
        run(&format!("GRANT ALL ON {table} TO clerk")).await;
    }
    let database = shop.database.url().replace("root@", "clerk@");
    let near = shop
        .instance(&[("DATABASE_URL", &database), ("STOCK_MIGRATE", "off")])
        .await;
    run("REVOKE INSERT ON product_stock_logs FROM clerk").await;
    buyers.add(Buyer::Steady, &near.client, |_| Wish::Single(1));
    eventually(async || far.figure(RECEIVED).await > 0.0).await;
    sell_for(&buyers, 2 * 11).await;
    assert_eq!(far.hand_overs(), 0);
}
