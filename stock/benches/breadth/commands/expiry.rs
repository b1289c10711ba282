//! The rows of carts that have all expired when an instance starts.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use jiff::Timestamp;

use crate::meter;
use crate::shop::{Shop, scattered_variant, variants};

const TIMEOUT: Duration = Duration::from_mins(10);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The variants of an order.
type Cart = Vec<u64>;

/// In both rows, there is a hold for every fourth record.
pub(super) async fn measure_all(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    let (holds, records) = (shop.records / 4, shop.records);
    let lines = Vec::from_iter((0..holds).map(|line| scattered_variant(line, records)));
    let carts = Vec::from_iter(lines.chunks(4).map(<[u64]>::to_vec));
    measure(shop, "expiry of carts with unrelated items", &carts).await?;

    let Some(path) = &shop.arguments.orders else {
        return Ok(());
    };
    let history = fs::read_to_string(path).with_context(|| path.display().to_string())?;
    let (mut carts, mut lines) = (Vec::new(), 0);
    for order in history
        .lines()
        .filter(|order| !order.trim().is_empty())
        .cycle()
    {
        let items = order.split_whitespace().map(str::parse::<u64>);
        let items = items.map(|item| Ok(scattered_variant(item? % variants(records), records)));
        let mut cart = items.collect::<anyhow::Result<Cart>>()?;
        cart.sort_unstable();
        cart.dedup();
        lines += cart.len() as u64;
        carts.push(cart);
        if lines >= holds {
            break;
        }
    }
    measure(shop, "expiry of a gift shop's carts", &carts).await
}

async fn measure(shop: &mut Shop<'_>, row: &str, carts: &[Cart]) -> anyhow::Result<()> {
    if !shop.arguments.includes(row) {
        return Ok(());
    }
    shop.run_on_both(&place_expired_carts(shop, carts)).await?;
    let holds = carts.iter().map(Vec::len).sum::<usize>();
    let expire = async || {
        let service = shop.serve().await?;
        let wait = async || wait_until_unlocked(&service.url(), holds).await;
        let mut cost = meter::cost_to_process(service.id(), wait).await?;
        // The first pass begins before the instance listens.
        cost.processor = meter::processor_time_of(service.id())?;
        Ok(cost)
    };
    let cost = meter::measure(shop.subject.server(), expire).await?;
    let script = format!(
        "BEGIN; {} UPDATE stock_holds SET locked = 0, expired = 1, lapsed = 1, state = 'expired', expires_at = NULL
        WHERE expires_at <= '2100-01-01'; COMMIT;",
        shop.engine.move_open_holds(-1)
    );
    let baseline = shop.cost_of_baseline(&script).await?;
    shop.record(row, cost, baseline).await
}

/// Returns a script that locks one unit for each line. Each millisecond, a cart has expired.
fn place_expired_carts(shop: &Shop<'_>, carts: &[Cart]) -> String {
    let mut script = "BEGIN;".to_owned();
    for (number, cart) in (0..).zip(carts) {
        let order = format!("{:016x}", rand::random::<u64>());
        let time = Timestamp::from_millisecond(1 << 40 | number).expect("a time in 2004");
        let time = time.strftime("%F %T%.3f");
        let hold =
            |variant| format!("('{order}', {variant}, {variant}, 0, 1, 0, 1, 'open', '{time}')");
        script += &format!(
            "INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, ordered, state,
                expires_at) VALUES {};\n",
            Vec::from_iter(cart.iter().map(hold)).join(",")
        );
    }
    script + &shop.engine.move_open_holds(1) + "COMMIT;"
}

async fn wait_until_unlocked(url: &str, holds: usize) -> anyhow::Result<()> {
    let done = format!("stock_swept_holds_total{{outcome=\"expired\"}} {holds}\n");
    let (agent, started) = (ureq::agent(), Instant::now());
    loop {
        let mut response = agent.get(format!("{url}/metrics")).call()?;
        if response.body_mut().read_to_string()?.contains(&done) {
            return Ok(());
        }
        ensure!(started.elapsed() < TIMEOUT, "the holds have not expired");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
