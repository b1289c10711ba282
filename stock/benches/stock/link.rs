//! A proxy that puts a server at a distance.
//!
//! Requests wait for the whole round trip, and responses pass at once. Neither side can tell that
//! from two halves, and the proxy wakes less often. A thread does the waiting, because the timers
//! of tokio have steps of a millisecond.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use tokio::io::AsyncReadExt as _;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

/// The most bytes of one read.
const BUFFER: usize = 64 * 1024;

/// A running proxy. It closes its connections when it is dropped.
pub(crate) struct Link {
    pub(crate) address: SocketAddr,
    _accepting: AbortOnDropHandle<()>,
}

/// Bytes on their way to the server.
struct Packet {
    due: Instant,
    bytes: Vec<u8>,
    /// The server reads the end of the stream when the last packet is dropped.
    server: Arc<OwnedWriteHalf>,
}

/// The way to the server. All packets have the same delay, so one queue keeps them in order.
#[derive(Clone)]
struct Route {
    server: String,
    delay: Duration,
    packets: mpsc::Sender<Packet>,
}

impl Link {
    /// Starts a proxy for the server at `HOST:PORT`. It adds `delay` to each round trip.
    pub(crate) async fn start(server: String, delay: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (packets, queue) = mpsc::channel();
        let runtime = Handle::current();
        std::thread::spawn(move || deliver(queue, &runtime));
        let route = Route {
            server,
            delay,
            packets,
        };
        Ok(Self {
            address: listener.local_addr()?,
            _accepting: AbortOnDropHandle::new(tokio::spawn(accept(listener, route))),
        })
    }
}

async fn accept(listener: TcpListener, route: Route) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((client, _)) => connections.spawn(route.clone().connect(client)),
            Err(error) => return eprintln!("the proxy for {} has ended: {error}", route.server),
        };
    }
}

impl Route {
    /// Passes bytes both ways. After an error it closes both connections, which the client notices.
    async fn connect(self, client: TcpStream) -> io::Result<()> {
        let server = TcpStream::connect(&self.server).await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let (from_client, mut to_client) = client.into_split();
        let (from_server, to_server) = server.into_split();
        let mut from_server = tokio::io::BufReader::with_capacity(BUFFER, from_server);
        let responses = async move { tokio::io::copy_buf(&mut from_server, &mut to_client).await };
        tokio::try_join!(self.delay_requests(from_client, to_server), responses)?;
        Ok(())
    }

    async fn delay_requests(
        &self,
        mut client: OwnedReadHalf,
        server: OwnedWriteHalf,
    ) -> io::Result<()> {
        let server = Arc::new(server);
        let mut buffer = vec![0; BUFFER];
        loop {
            let length = client.read(&mut buffer).await?;
            if length == 0 {
                return Ok(());
            }
            let packet = Packet {
                due: Instant::now() + self.delay,
                bytes: buffer[..length].to_vec(),
                server: server.clone(),
            };
            self.packets.send(packet).map_err(io::Error::other)?;
        }
    }
}

/// Writes each packet when it is due, until the link is dropped.
fn deliver(queue: mpsc::Receiver<Packet>, runtime: &Handle) {
    // By default Linux wakes a thread up to 50 µs late. If this fails, the delay is that much longer.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::set_current_timer_slack(std::num::NonZeroU64::new(1));
    for packet in queue {
        std::thread::sleep(packet.due.saturating_duration_since(Instant::now()));
        // The task that reads the responses notices a broken connection.
        let _ = runtime.block_on(packet.write());
    }
}

impl Packet {
    async fn write(&self) -> io::Result<()> {
        let mut rest = self.bytes.as_slice();
        while !rest.is_empty() {
            self.server.writable().await?;
            match self.server.try_write(rest) {
                Ok(written) => rest = &rest[written..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
