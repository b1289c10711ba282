//! A TCP proxy between a client and a server, for network faults: a partition in one or both directions, a delay, or a
//! reset.

mod pump;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use pump::{Direction, pump};

/// What the proxy does with bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Forwards them.
    Forward,
    /// Holds them back in both directions. Nothing is lost, and neither side is notified. They are forwarded when the mode
    /// changes. New connections are accepted and wait too.
    BlackHole,
    /// The server gets requests, but its answers do not arrive.
    BlackHoleReplies,
    /// Requests do not reach the server.
    BlackHoleRequests,
    /// Forwards them later, in each direction. A round trip takes twice as long.
    Delay(Duration),
}

/// The present mode of the proxy, for all its connections.
#[derive(Debug, Clone, Copy)]
struct Order {
    /// The server for new connections.
    upstream: SocketAddr,
    mode: Mode,
    // The number of resets. A connection ends when it changes.
    resets: u64,
}

/// A proxy in front of one server. Dropping it closes its port and its connections.
#[derive(Debug)]
pub struct Proxy {
    addr: SocketAddr,
    order: watch::Sender<Order>,
    accepting: JoinHandle<()>,
}

impl Proxy {
    /// Starts a proxy on a free port, in the mode `Forward`. The server need not run yet. For each client the proxy
    /// connects to the server, and closes the client's connection if that fails.
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub async fn start(upstream: SocketAddr) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .expect("a free port on the loopback");
        let addr = listener
            .local_addr()
            .expect("the address of a bound socket");
        let (order, orders) = watch::channel(Order {
            upstream,
            mode: Mode::Forward,
            resets: 0,
        });
        let accepting = tokio::spawn(accept(listener, orders));
        Self {
            addr,
            order,
            accepting,
        }
    }

    /// The address for clients.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Changes the mode of present and new connections.
    pub fn set(&self, mode: Mode) {
        self.order.send_modify(|order| order.mode = mode);
    }

    /// Sends new connections to another server. Present ones stay, as with the address of a managed database.
    pub fn lead_to(&self, upstream: SocketAddr) {
        self.order.send_modify(|order| order.upstream = upstream);
    }

    /// Resets all connections, on both sides.
    pub fn reset_connections(&self) {
        self.order.send_modify(|order| order.resets += 1);
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// This task owns the connections, so they end with the proxy.
async fn accept(listener: TcpListener, orders: watch::Receiver<Order>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                // A client that disconnects before it is accepted must not stop the proxy.
                if let Ok((client, _)) = accepted {
                    connections.spawn(carry(client, orders.clone()));
                }
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

/// Serves a connection until its end or the next reset.
async fn carry(mut client: TcpStream, mut orders: watch::Receiver<Order>) -> io::Result<()> {
    let resets = orders.borrow_and_update().resets;
    let was_reset = async |orders: &mut watch::Receiver<Order>| {
        let _ = orders.wait_for(|order| order.resets != resets).await;
    };
    let mut control = orders.clone();
    tokio::select! {
        _ = orders.wait_for(|order| order.mode != Mode::BlackHole) => {}
        () = was_reset(&mut control) => return client.set_zero_linger(),
    }
    let upstream = orders.borrow().upstream;
    let mut server = TcpStream::connect(upstream).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_client, to_client) = client.split();
    let (from_server, to_server) = server.split();
    let carried = tokio::select! {
        // Resets come first. Otherwise delayed bytes could pass a connection that is reset.
        biased;
        () = was_reset(&mut control) => Err(io::ErrorKind::ConnectionReset.into()),
        done = async {
            tokio::try_join!(
                pump(from_client, to_server, Direction::Requests, orders.clone()),
                pump(from_server, to_client, Direction::Replies, orders.clone()),
            )
        } => done.map(drop),
    };
    if carried.is_err() {
        // Without lingering, closing the socket sends a reset.
        client.set_zero_linger()?;
        server.set_zero_linger()?;
    }
    carried
}
