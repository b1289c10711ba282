//! How often a request waits for the database.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::try_join_all;
use stock::internals::domain::{OrderLine, OrderRequest, Verb};
use stock::internals::repository::{Engine, StockRepository as _};
use stock::{Inventory, Line, NewRecord, RecordName};
use testkit::{Delivery, Direction, Mode, Proxy};

use crate::support::backends::{Backend, leased, sim_locks};
use crate::support::records::{fresh_order, lock_lines, make_many, quantity};

/// The commands of MySQL's protocol that send a text, and that execute a prepared statement.
const STATEMENTS: [u8; 2] = [0x03, 0x17];

/// Starts a proxy that counts the packets with statements. Also returns the URL of the database
/// behind it.
async fn counting_proxy(backend: &Backend, count: Arc<AtomicU32>) -> (Proxy, String) {
    let mut received = Vec::new();
    let hook = move |direction, bytes: &mut Vec<u8>| {
        if direction == Direction::Requests {
            received.extend_from_slice(bytes);
        }
        while let Some((number, body)) = take_packet(&mut received) {
            // Each new connection sets up its session.
            let is_setup = body[1..].starts_with(b"SET ");
            if number == 0 && STATEMENTS.contains(&body[0]) && !is_setup {
                count.fetch_add(1, Ordering::SeqCst);
            }
        }
        Delivery::Whole
    };
    let proxy = Proxy::with_hook(backend.database().server().addr(), hook).await;
    let name = backend.database().name();
    let url = format!("mysql://root@{}/{name}?ssl-mode=DISABLED", proxy.addr());
    (proxy, url)
}

/// Removes the first packet, if it is complete. Returns its number in the exchange, and its body.
fn take_packet(received: &mut Vec<u8>) -> Option<(u8, Vec<u8>)> {
    let (&[low, middle, high, number], rest) = received.split_first_chunk()?;
    let length = u32::from_le_bytes([low, middle, high, 0]) as usize;
    let body = rest.get(..length)?.to_vec();
    received.drain(..4 + length);
    Some((number, body))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_and_a_payment_with_lines_take_three_round_trips_each() {
    let backend = Backend::mariadb().await;
    let keys = make_many(backend.row_lock().as_ref(), 2, 10).await;
    let count = Arc::new(AtomicU32::new(0));
    let (_proxy, url) = counting_proxy(&backend, count.clone()).await;
    let repository = Engine::redlock(leased(&url).await, sim_locks());
    let order_id = fresh_order();
    let round_trips = async |verb: Verb| {
        count.store(0, Ordering::SeqCst);
        let order = OrderRequest::new(order_id.clone(), verb);
        repository.apply_order(order).await.unwrap();
        count.load(Ordering::SeqCst)
    };
    assert_eq!(
        round_trips(lock_lines(&[(keys[0], 1), (keys[1], 2)])).await,
        3
    );
    // A payment without lines first reads the holds.
    assert_eq!(round_trips(Verb::Reserve).await, 4);

    let mut line = OrderLine::new(keys[0], quantity(1));
    line.limit = Some(quantity(2));
    let lines = vec![line, OrderLine::new(keys[1], quantity(1))];
    let lock = Verb::Lock {
        lines: lines.clone(),
        expires_in: None,
    };
    let mut limited = OrderRequest::new(fresh_order(), lock);
    limited.customer = Some("ann".to_owned());
    let mut payment = OrderRequest::new(limited.order_id.clone(), Verb::Reserve);
    payment.lines = Some(lines);
    // The payment does not count the customer's units, because none was lost.
    for (request, round_trips) in [(limited, 3), (payment, 3)] {
        count.store(0, Ordering::SeqCst);
        repository.apply_order(request).await.unwrap();
        assert_eq!(count.load(Ordering::SeqCst), round_trips);
    }
}

/// An inventory whose database is so far away that simultaneous requests wait together.
struct Counted {
    inventory: Inventory,
    statements: Arc<AtomicU32>,
    _distance: Proxy,
}

impl Counted {
    async fn open(backend: &Backend) -> Self {
        let statements = Arc::new(AtomicU32::new(0));
        let (distance, url) = counting_proxy(backend, statements.clone()).await;
        let inventory = Inventory::builder(&url)
            .locks(sim_locks())
            .open()
            .await
            .unwrap();
        distance.set(Mode::Delay(Duration::from_millis(10)));
        Self {
            inventory,
            statements,
            _distance: distance,
        }
    }

    /// Sends 20 requests at once, and then 200 others. Fails if the second crowd needs many more
    /// statements.
    async fn assert_shared<T>(
        &self,
        name: &str,
        request: impl AsyncFn(u32) -> Result<T, stock::Error>,
    ) {
        let mut counts = Vec::new();
        for crowd in [0..20, 20..ARTICLES] {
            self.statements.store(0, Ordering::SeqCst);
            try_join_all(crowd.map(|number| request(number)))
                .await
                .unwrap();
            counts.push(self.statements.load(Ordering::SeqCst));
        }
        // A query for each request would add 180. The rest allows for background jobs, and for a
        // few more transactions.
        assert!(counts[1] < counts[0] + 40, "{name}: {counts:?}");
    }
}

const ARTICLES: u32 = 220;

#[tokio::test]
async fn two_hundred_waiting_requests_need_about_as_many_statements_as_twenty() {
    let backend = Backend::mariadb().await;
    let stocking = Inventory::builder(&backend.url).open().await.unwrap();
    let record =
        |number: u32, warehouse| RecordName::sku(format!("SKU-{number}")).warehouse(warehouse);
    for warehouse in [0, 1] {
        let records = (0..ARTICLES).map(|number| NewRecord::new(record(number, warehouse), 10));
        stocking.create_all(records).await.unwrap();
    }
    stocking.close().await;

    let shop = Counted::open(&backend).await;
    let order = |kind: &str, number| shop.inventory.order(format!("{kind}-{number}"));
    let anywhere = |number| [(format!("SKU-{number}"), 1)];
    for (kind, warehouse) in [("default", 0), ("named", 1), ("vague", 1), ("whole", 1)] {
        let line = |number| [Line::new(record(number, warehouse), 1)];
        let lock = async |number| order(kind, number).lock(line(number)).await;
        shop.assert_shared(&format!("{kind} lock"), lock).await;
        let pay = async |number| {
            let payment = order(kind, number)
                .reserve()
                .request_id(format!("{kind}-{number}"));
            match kind {
                "named" => payment.lines(line(number)).await,
                "whole" => payment.await,
                _ => payment.lines(anywhere(number)).await,
            }
        };
        shop.assert_shared(&format!("{kind} payment"), &pay).await;
        shop.assert_shared(&format!("{kind} retry"), &pay).await;
    }
}
