//! One direction of a connection: a reader that pauses on command, and a writer that delays bytes.

use std::io;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{mpsc, watch};

use super::hook::{Delivery, Direction, Hook};
use super::timer::Timer;
use super::{Mode, Order};

/// How many chunks may be in flight. Then the reader waits, as with a full network.
const IN_FLIGHT: usize = 1024;

/// One direction of a connection that comes from `source`.
#[derive(Clone, Copy)]
pub(super) struct Flow {
    pub(super) source: IpAddr,
    pub(super) direction: Direction,
}

impl Flow {
    /// Whether its bytes are forwarded, and how much later.
    fn passes(self, order: &Order) -> Option<Duration> {
        let is_request = self.direction == Direction::Requests;
        match order.mode_for(self.source) {
            Mode::Forward => Some(Duration::ZERO),
            Mode::Delay(delay) => Some(delay),
            Mode::RoundTrip { least, most } => Some(match self.direction {
                Direction::Requests => rand::random_range(least..=most),
                Direction::Replies => Duration::ZERO,
            }),
            Mode::BlackHole => None,
            Mode::BlackHoleReplies => is_request.then_some(Duration::ZERO),
            Mode::BlackHoleRequests => (!is_request).then_some(Duration::ZERO),
        }
    }
}

/// Forwards bytes from one side to the other until the first side is closed.
pub(super) async fn pump(
    from: ReadHalf<'_>,
    to: WriteHalf<'_>,
    flow: Flow,
    hook: Hook,
    orders: watch::Receiver<Order>,
) -> io::Result<()> {
    let (chunks, due) = mpsc::channel(IN_FLIGHT);
    tokio::try_join!(
        read(from, chunks, flow, hook, orders.clone()),
        write(to, due, flow, orders)
    )
    .map(drop)
}

type Chunk = (Instant, Vec<u8>);

async fn read(
    mut from: ReadHalf<'_>,
    chunks: mpsc::Sender<Chunk>,
    flow: Flow,
    mut hook: Hook,
    mut orders: watch::Receiver<Order>,
) -> io::Result<()> {
    let mut buffer = vec![0; 64 * 1024];
    loop {
        wait_open(flow, &mut orders).await;
        let length = tokio::select! {
            length = from.read(&mut buffer) => length?,
            // The mode has changed, so it is checked before the next read.
            _ = orders.changed() => continue,
        };
        if length == 0 {
            return Ok(());
        }
        let delay = flow.passes(&orders.borrow()).unwrap_or_default();
        let due = Instant::now() + delay;
        let mut bytes = buffer[..length].to_vec();
        let delivery = hook(flow.direction, &mut bytes);
        // Sending fails only after an error of the writer, which also ends this future.
        if let Delivery::InPieces(size) = delivery {
            for piece in bytes.chunks(size) {
                let _ = chunks.send((due, piece.to_vec())).await;
            }
        } else {
            let _ = chunks.send((due, bytes)).await;
        }
        if delivery == Delivery::ThenClose {
            return Ok(());
        }
    }
}

async fn write(
    mut to: WriteHalf<'_>,
    mut due: mpsc::Receiver<Chunk>,
    flow: Flow,
    mut orders: watch::Receiver<Order>,
) -> io::Result<()> {
    let mut timer = Timer::default();
    while let Some((at, chunk)) = due.recv().await {
        timer.sleep_until(at).await?;
        // Bytes that were read just before the partition wait too.
        wait_open(flow, &mut orders).await;
        to.write_all(&chunk).await?;
    }
    to.shutdown().await
}

async fn wait_open(flow: Flow, orders: &mut watch::Receiver<Order>) {
    let _ = orders.wait_for(|order| flow.passes(order).is_some()).await;
}
