//! A network with latency: proxies in front of the nodes that pass every byte on after a delay, both ways.
//!
//! One thread serves all connections. It sleeps in `poll`, because tokio's timers have steps of a millisecond.
//! The order of the bytes is kept, and the throughput has no limit.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::ops::RangeInclusive;
use std::os::unix::net::UnixStream;
use std::rc::Rc;
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;

/// The proxies of one distance. They close when this value is dropped.
pub(crate) struct Network {
    urls: Vec<String>,
    // The thread ends when the other end of this pair reports the hang-up.
    _running: UnixStream,
}

/// A port of the network and the node behind it.
struct Port {
    listener: TcpListener,
    node: SocketAddr,
}

/// One direction of a connection.
struct Pipe {
    from: Rc<TcpStream>,
    to: Rc<TcpStream>,
    delay: RangeInclusive<Duration>,
    /// Bytes under way, with the time of their arrival.
    chunks: VecDeque<(Instant, Vec<u8>)>,
    /// Whether `from` may still send.
    open: bool,
}

impl Network {
    /// Starts a proxy for every node. A round trip takes longer than without it, by a random time in `round_trip`.
    pub(crate) fn start(
        nodes: &[SocketAddr],
        round_trip: RangeInclusive<Duration>,
    ) -> io::Result<Self> {
        let (mut urls, mut ports) = (Vec::new(), Vec::new());
        for node in nodes {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
            listener.set_nonblocking(true)?;
            urls.push(format!("redis://{}", listener.local_addr()?));
            ports.push(Port {
                listener,
                node: *node,
            });
        }
        let (running, dropped) = UnixStream::pair()?;
        thread::spawn(move || {
            if let Err(error) = serve(&dropped, &ports, &round_trip) {
                eprintln!("the network is down: {error}");
            }
        });
        Ok(Self {
            urls,
            _running: running,
        })
    }

    /// The URLs of the nodes as seen through the network.
    pub(crate) fn urls(&self) -> &[String] {
        &self.urls
    }
}

/// Serves all connections until the network is dropped.
fn serve(
    dropped: &UnixStream,
    ports: &[Port],
    round_trip: &RangeInclusive<Duration>,
) -> io::Result<()> {
    // By default Linux wakes a thread up to 50 µs late.
    #[cfg(target_os = "linux")]
    rustix::thread::set_current_timer_slack(std::num::NonZeroU64::new(1))?;
    let mut pipes: Vec<Pipe> = Vec::new();
    loop {
        pipes.retain_mut(Pipe::deliver);
        let mut ready = wait(dropped, ports, &pipes)?.into_iter();
        if ready.next() == Some(true) {
            return Ok(());
        }
        let connecting: Vec<_> = ports
            .iter()
            .zip(&mut ready)
            .filter(|(_, ready)| *ready)
            .collect();
        for (pipe, _) in pipes
            .iter_mut()
            .filter(|pipe| pipe.open)
            .zip(&mut ready)
            .filter(|(_, ready)| *ready)
        {
            pipe.receive();
        }
        for (port, _) in connecting {
            pipes.extend(port.accept(round_trip)?);
        }
    }
}

/// Sleeps until something arrives or is due. Returns what is readable: `dropped`, the ports, then the open pipes.
fn wait(dropped: &UnixStream, ports: &[Port], pipes: &[Pipe]) -> io::Result<Vec<bool>> {
    let mut sources = vec![PollFd::new(dropped, PollFlags::IN)];
    sources.extend(
        ports
            .iter()
            .map(|port| PollFd::new(&port.listener, PollFlags::IN)),
    );
    sources.extend(
        pipes
            .iter()
            .filter(|pipe| pipe.open)
            .map(|pipe| PollFd::new(&*pipe.from, PollFlags::IN)),
    );
    let due = pipes
        .iter()
        .filter_map(|pipe| pipe.chunks.front())
        .map(|(due, _)| *due)
        .min();
    let timeout = due.map(|due| Timespec::try_from(due.saturating_duration_since(Instant::now())));
    let timeout = timeout.transpose().map_err(io::Error::other)?;
    retry_on_intr(|| poll(&mut sources, timeout.as_ref()))?;
    Ok(sources
        .iter()
        .map(|source| !source.revents().is_empty())
        .collect())
}

impl Port {
    /// Connects a client to the node: one pipe for each direction. Only the answers vary.
    fn accept(&self, round_trip: &RangeInclusive<Duration>) -> io::Result<[Pipe; 2]> {
        let client = Rc::new(self.listener.accept()?.0);
        let node = Rc::new(TcpStream::connect(self.node)?);
        for stream in [&client, &node] {
            stream.set_nodelay(true)?;
            stream.set_nonblocking(true)?;
        }
        let there = *round_trip.start() / 2;
        let back = there..=*round_trip.end() - there;
        Ok([
            Pipe::new(&client, &node, there..=there),
            Pipe::new(&node, &client, back),
        ])
    }
}

impl Pipe {
    fn new(from: &Rc<TcpStream>, to: &Rc<TcpStream>, delay: RangeInclusive<Duration>) -> Self {
        Self {
            from: Rc::clone(from),
            to: Rc::clone(to),
            delay,
            chunks: VecDeque::new(),
            open: true,
        }
    }

    /// Takes what has arrived. It is due after a delay.
    fn receive(&mut self) {
        let delay = rand::random_range(self.delay.clone());
        let mut chunk = vec![0; 64 * 1024];
        match (&*self.from).read(&mut chunk) {
            Ok(length) if length > 0 => {
                chunk.truncate(length);
                self.chunks.push_back((Instant::now() + delay, chunk));
            }
            Err(error)
                if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
            _ => self.open = false,
        }
    }

    /// Passes on what is due. Returns whether the pipe is still needed.
    fn deliver(&mut self) -> bool {
        while let Some((due, chunk)) = self
            .chunks
            .front_mut()
            .filter(|(due, _)| *due <= Instant::now())
        {
            match (&*self.to).write(chunk) {
                Ok(length) if length == chunk.len() => drop(self.chunks.pop_front()),
                Ok(length) => drop(chunk.drain(..length)),
                // The receiver is slow: tries again soon.
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    *due = Instant::now() + Duration::from_micros(100);
                }
                Err(_) => {
                    self.chunks.clear();
                    self.open = false;
                }
            }
        }
        let needed = self.open || !self.chunks.is_empty();
        if !needed {
            // The other side learns that nothing more will come. If it has gone already, there is nothing to tell.
            let _ = self.to.shutdown(Shutdown::Write);
        }
        needed
    }
}
