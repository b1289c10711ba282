//! A TCP proxy between a client and a server, for network faults: a partition in one or both
//! directions, a delay, or a reset. A hook can see or change the bytes.

mod hook;
mod pump;
mod timer;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{LazyLock, mpsc};
use std::time::Duration;

use redis::io::tcp::socket2::SockRef;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use hook::Hook;
pub use hook::{Delivery, Direction};
use pump::{Flow, pump};

/// The thread of all proxies. On the caller's runtime, a busy caller would make each delay longer.
static NETWORK: LazyLock<Runtime> = LazyLock::new(|| {
    let mut runtime = Builder::new_multi_thread();
    runtime.worker_threads(1).thread_name("proxy").enable_all();
    runtime.build().expect("a thread for the proxies")
});

/// What the proxy does with bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Forwards them.
    Forward,
    /// Holds them back in both directions. Nothing is lost, and neither side is notified. They are
    /// forwarded when the mode changes. New connections are accepted and wait too.
    BlackHole,
    /// The server gets requests, but its answers do not arrive.
    BlackHoleReplies,
    /// Requests do not reach the server.
    BlackHoleRequests,
    /// Forwards them later, in each direction. A round trip takes twice as long.
    Delay(Duration),
    /// Puts the server at a distance: a round trip takes a random time in this range longer.
    /// Requests wait for all of that time, and responses pass at once. Neither side can tell that
    /// from two halves, and the proxy wakes less often.
    RoundTrip {
        /// The shortest added time.
        least: Duration,
        /// The longest added time.
        most: Duration,
    },
}

/// The connections that a mode applies to, by the address from which they come.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Sources {
    All,
    Only(IpAddr),
    AllBut(IpAddr),
}

/// The present mode of the proxy.
#[derive(Debug, Clone, Copy)]
struct Order {
    /// The server for new connections.
    upstream: SocketAddr,
    mode: Mode,
    sources: Sources,
    // The number of resets. A connection ends when it changes.
    resets: u64,
}

impl Order {
    /// The mode of a connection that comes from `source`.
    fn mode_for(&self, source: IpAddr) -> Mode {
        let applies = match self.sources {
            Sources::All => true,
            Sources::Only(address) => source == address,
            Sources::AllBut(address) => source != address,
        };
        if applies { self.mode } else { Mode::Forward }
    }
}

/// A proxy in front of one server. Dropping it closes its port and its connections.
#[derive(Debug)]
pub struct Proxy {
    addr: SocketAddr,
    order: watch::Sender<Order>,
    accepting: JoinHandle<()>,
    /// Disconnects when the port is closed. The mutex only makes the proxy `Sync`.
    closed: std::sync::Mutex<mpsc::Receiver<()>>,
}

impl Proxy {
    /// Starts a proxy on a free port, in the mode `Forward`. The server need not run yet. For each
    /// client the proxy connects to the server, and closes the client's connection if that fails.
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub async fn start(upstream: SocketAddr) -> Self {
        Self::with_hook(upstream, |_, _| Delivery::Whole).await
    }

    /// Starts a proxy that calls `hook` with the bytes of each read. The hook may change them.
    ///
    /// Each direction of each connection gets its own clone of the hook. So a hook can keep the
    /// beginning of a message until the rest arrives.
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub async fn with_hook(
        upstream: SocketAddr,
        hook: impl FnMut(Direction, &mut Vec<u8>) -> Delivery + Clone + Send + 'static,
    ) -> Self {
        Self::listen((Ipv4Addr::LOCALHOST, 0).into(), upstream, hook).await
    }

    /// Starts a proxy at `address`.
    ///
    /// # Panics
    ///
    /// If the address is in use.
    pub async fn at(address: SocketAddr, upstream: SocketAddr) -> Self {
        Self::listen(address, upstream, |_, _| Delivery::Whole).await
    }

    async fn listen(
        address: SocketAddr,
        upstream: SocketAddr,
        hook: impl FnMut(Direction, &mut Vec<u8>) -> Delivery + Clone + Send + 'static,
    ) -> Self {
        let listener = NETWORK.spawn(TcpListener::bind(address));
        let listener = listener.await.expect("binding does not panic");
        let listener = listener.expect("a free port on the loopback");
        let addr = listener
            .local_addr()
            .expect("the address of a bound socket");
        let (order, orders) = watch::channel(Order {
            upstream,
            mode: Mode::Forward,
            sources: Sources::All,
            resets: 0,
        });
        let (open, closed) = mpsc::channel();
        let accepting = NETWORK.spawn(async move {
            let _open = open;
            accept(listener, move || Box::new(hook.clone()), orders).await;
        });
        Self {
            addr,
            order,
            accepting,
            closed: closed.into(),
        }
    }

    /// The address for clients.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Changes the mode of present and new connections.
    pub fn set(&self, mode: Mode) {
        self.set_for(Sources::All, mode);
    }

    /// The same for the connections from some `sources`. The others are forwarded.
    pub(crate) fn set_for(&self, sources: Sources, mode: Mode) {
        self.order.send_modify(|order| {
            order.mode = mode;
            order.sources = sources;
        });
    }

    /// Sends new connections to another server. Present ones stay, as with the address of a managed
    /// database.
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
        // Waits for the thread of the proxies, so that the next client finds the port closed.
        let _ = self.closed.get_mut().map(|closed| closed.recv());
    }
}

/// This task owns the connections, so they end with the proxy.
async fn accept(
    listener: TcpListener,
    new_hook: impl Fn() -> Hook,
    orders: watch::Receiver<Order>,
) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                // A client that disconnects before it is accepted must not stop the proxy.
                if let Ok((client, _)) = accepted {
                    connections.spawn(carry(client, [new_hook(), new_hook()], orders.clone()));
                }
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

/// Serves a connection until its end or the next reset.
async fn carry(
    mut client: TcpStream,
    [on_requests, on_replies]: [Hook; 2],
    mut orders: watch::Receiver<Order>,
) -> io::Result<()> {
    let source = client.peer_addr()?.ip();
    let resets = orders.borrow_and_update().resets;
    let was_reset = async |orders: &mut watch::Receiver<Order>| {
        let _ = orders.wait_for(|order| order.resets != resets).await;
    };
    let mut control = orders.clone();
    tokio::select! {
        _ = orders.wait_for(|order| order.mode_for(source) != Mode::BlackHole) => {}
        () = was_reset(&mut control) => return reset_on_close(&client),
    }
    let upstream = orders.borrow().upstream;
    let mut server = TcpStream::connect(upstream).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_client, to_client) = client.split();
    let (from_server, to_server) = server.split();
    let flow = |direction| Flow { source, direction };
    let carried = tokio::select! {
        // Resets come first. Otherwise delayed bytes could pass a connection that is reset.
        biased;
        () = was_reset(&mut control) => Err(io::ErrorKind::ConnectionReset.into()),
        done = async {
            tokio::try_join!(
                pump(from_client, to_server, flow(Direction::Requests), on_requests, orders.clone()),
                pump(from_server, to_client, flow(Direction::Replies), on_replies, orders.clone()),
            )
        } => done.map(drop),
    };
    if carried.is_err() {
        reset_on_close(&client)?;
        reset_on_close(&server)?;
    }
    carried
}

/// Turns lingering off, so that closing the socket sends a reset. Tokio's own method is newer than
/// the oldest tokio that `redlock` is tested with.
fn reset_on_close(stream: &TcpStream) -> io::Result<()> {
    SockRef::from(stream).set_linger(Some(Duration::ZERO))
}
