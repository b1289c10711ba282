//! How often a request waits for the database.

use std::time::Duration;

use futures_util::future::try_join_all;
use stock::internals::domain::{Portion, with_limit};
use stock::internals::repository::{Engine, StockRepository as _};
use stock::{Inventory, Line, NewRecord, PageSize, RecordName, Request, Selection};
use testkit::Mode;

use crate::support::backends::{Backend, leased, sim_locks};
use crate::support::orders::{Step, line_in, lock_lines};
use crate::support::records::{fresh_order, make_many, quantity};
use crate::support::traffic::TrafficMeter;

#[tokio::test(flavor = "multi_thread")]
async fn an_order_and_a_payment_with_lines_take_three_round_trips_each() {
    let backend = Backend::mariadb().await;
    let keys = make_many(backend.row_lock().as_ref(), 2, 10).await;
    let meter = TrafficMeter::start(&backend).await;
    let repository = Engine::group_commit(leased(&meter.url).await, Some(sim_locks()));
    let statements_of = async |order: Request| {
        let (answer, traffic) = meter.during(repository.apply_order(order)).await;
        answer.unwrap();
        traffic.statements
    };
    let order_id = fresh_order();
    let round_trips = async |step: Step| statements_of(step.of(&order_id)).await;
    assert_eq!(
        round_trips(lock_lines(&[(keys[0], 1), (keys[1], 2)])).await,
        3
    );
    // A payment without lines first reads the holds.
    assert_eq!(round_trips(Step::RESERVE).await, 4);

    let order_id = fresh_order();
    let lines = [
        with_limit(line_in(&keys[..1], 1), quantity(2)),
        line_in(&keys[1..2], 1),
    ];
    let limited = Step::lock(&lines).customer("ann").of(&order_id);
    let payment = Step::RESERVE
        .lines(lines.iter().map(Portion::of))
        .of(&order_id);
    // The payment does not count the customer's units, because none was lost.
    for (request, round_trips) in [(limited, 3), (payment, 3)] {
        assert_eq!(statements_of(request).await, round_trips);
    }
}

/// An inventory whose database is so far away that simultaneous requests wait together.
struct Counted {
    inventory: Inventory,
    meter: TrafficMeter,
}

impl Counted {
    async fn open(backend: &Backend) -> Self {
        let meter = TrafficMeter::start(backend).await;
        let inventory = Inventory::builder(&meter.url)
            .locks(sim_locks())
            .open()
            .await
            .unwrap();
        meter.proxy.set(Mode::Delay(Duration::from_millis(10)));
        Self { inventory, meter }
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
            let requests = try_join_all(crowd.map(|number| request(number)));
            let (answers, traffic) = self.meter.during(requests).await;
            answers.unwrap();
            counts.push(traffic.statements);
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

#[tokio::test]
async fn a_search_by_prefix_reads_more_than_a_page_only_if_the_warehouse_lacks_the_first_skus() {
    let backend = Backend::mariadb().await;
    for sql in [
        "INSERT INTO stock_skus (sku, variant_id) SELECT 10000 + seq, seq FROM seq_1_to_3000",
        "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock)
            SELECT seq, seq, seq > 2900, 1, 1 FROM seq_1_to_3000",
    ] {
        backend.run_sql(sql).await;
    }
    let meter = TrafficMeter::start(&backend).await;
    let inventory = Inventory::builder(&meter.url).open().await.unwrap();
    // The least traffic of three searches leaves out that of background jobs.
    let search = async |selection: Selection| {
        let mut least = (u32::MAX, u32::MAX);
        for _ in 0..3 {
            let page = inventory.list(&selection, None, PageSize::clamped(50));
            let (page, traffic) = meter.during(page).await;
            assert_eq!(page.unwrap().items.len(), 50);
            least = least.min((traffic.statements, traffic.packets));
        }
        least
    };
    let prefix = || Selection::sku_prefix("1");
    let (_, anywhere) = search(prefix()).await;
    let (_, in_warehouse) = search(prefix().warehouse(0)).await;
    assert!(in_warehouse < 2 * anywhere, "{in_warehouse}, {anywhere}");
    // Pages of 50 SKUs would need more than a hundred.
    let (statements, _) = search(prefix().warehouse(1)).await;
    assert!(statements < 20, "{statements}");
}
