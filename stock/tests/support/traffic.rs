//! Counts what a client sends to MariaDB, and what it gets back.

use std::sync::Arc;

use redlock::internals::Mutex;
use testkit::{Delivery, Direction, Proxy};

use crate::support::backends::Backend;

/// The commands of MySQL's protocol that send a text, and that execute a prepared statement.
const STATEMENTS: [u8; 2] = [0x03, 0x17];

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Traffic {
    /// The round trips that have carried statements.
    pub(crate) statements: u32,
    /// The packets of the responses, most of which are rows.
    pub(crate) packets: u32,
}

/// A proxy in front of a database.
pub(crate) struct TrafficMeter {
    pub(crate) proxy: Proxy,
    /// The URL of the database through the proxy.
    pub(crate) url: String,
    traffic: Arc<Mutex<Traffic>>,
}

impl TrafficMeter {
    pub(crate) async fn start(backend: &Backend) -> Self {
        let traffic = Arc::new(Mutex::new(Traffic::default()));
        let (counted, mut requests, mut responses) = (traffic.clone(), Vec::new(), Vec::new());
        let hook = move |direction, bytes: &mut Vec<u8>| {
            match direction {
                Direction::Requests => requests.extend_from_slice(bytes),
                Direction::Replies => responses.extend_from_slice(bytes),
            }
            let mut counted = counted.lock();
            while let Some((number, body)) = take_packet(&mut requests) {
                // Each new connection sets up its session.
                let is_setup = body[1..].starts_with(b"SET ");
                if number == 0 && STATEMENTS.contains(&body[0]) && !is_setup {
                    counted.statements += 1;
                }
            }
            while take_packet(&mut responses).is_some() {
                counted.packets += 1;
            }
            Delivery::Whole
        };
        let proxy = Proxy::with_hook(backend.database().server().addr(), hook).await;
        let name = backend.database().name();
        let url = format!("mysql://root@{}/{name}?ssl-mode=DISABLED", proxy.addr());
        Self {
            proxy,
            url,
            traffic,
        }
    }

    /// Returns the result of `work`, and the traffic until it has ended.
    pub(crate) async fn during<T>(&self, work: impl Future<Output = T>) -> (T, Traffic) {
        *self.traffic.lock() = Traffic::default();
        let result = work.await;
        (result, *self.traffic.lock())
    }
}

/// Removes the first packet, if it is complete. Returns its number in the exchange, and its body.
fn take_packet(received: &mut Vec<u8>) -> Option<(u8, Vec<u8>)> {
    let (&[low, middle, high, number], rest) = received.split_first_chunk()?;
    let length = u32::from_le_bytes([low, middle, high, 0]) as usize;
    let body = rest.get(..length)?.to_vec();
    received.drain(..4 + length);
    Some((number, body))
}
