//! A proxy in front of a node, through which a `SELECT` takes long to prepare.
//!
//! A node needs microseconds for that, so an abort seldom meets it. The proxy lets the node prepare
//! the statement again and again. If the node reports an error meanwhile, the client gets it.

use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// The longest time for a statement. Each gets a random part of it, so that nodes overtake each
/// other.
const LONGEST: Duration = Duration::from_millis(200);

/// How many commands are sent at once, so that the node does not wait for the proxy.
const BURST: usize = 30;

/// Each packet begins with three bytes for its length, and one for its number.
const HEADER: usize = 4;

/// A packet with the number 0, the command `COM_STMT_PREPARE`, and the first word of its statement.
const PREPARE_SELECT: &[u8] = b"\x00\x16SELECT";

/// The packet `COM_STMT_CLOSE` for the latest statement.
const CLOSE: &[u8] = b"\x05\x00\x00\x00\x19\xFF\xFF\xFF\xFF";

const ERROR: u8 = 0xFF;

type Stream = BufReader<TcpStream>;

/// Starts a proxy, which ends with the runtime. Returns its address. Clients must not use TLS.
pub(super) async fn start(node: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(relay(client, node));
        }
    });
    address
}

/// Passes packets both ways, until one side closes its connection.
async fn relay(client: TcpStream, node: SocketAddr) -> io::Result<()> {
    let node = TcpStream::connect(node).await?;
    client.set_nodelay(true)?;
    node.set_nodelay(true)?;
    let mut client = BufReader::new(client);
    let mut node = BufReader::new(node);
    loop {
        tokio::select! {
            bytes = node.fill_buf() => {
                let bytes = bytes?.to_vec();
                if bytes.is_empty() {
                    return Ok(());
                }
                node.consume(bytes.len());
                client.write_all(&bytes).await?;
            }
            _ = client.fill_buf() => {
                let packet = read_packet(&mut client).await?;
                if packet[HEADER - 1..].starts_with(PREPARE_SELECT)
                    && let Some(error) = prepare_for_a_while(&mut node, &packet).await?
                {
                    client.write_all(&error).await?;
                } else {
                    node.write_all(&packet).await?;
                }
            }
        }
    }
}

/// Prepares and closes a statement many times. Returns the packet of the first error.
async fn prepare_for_a_while(node: &mut Stream, command: &[u8]) -> io::Result<Option<Vec<u8>>> {
    let end = Instant::now() + rand::random_range(Duration::ZERO..LONGEST);
    let burst = [command, CLOSE].concat().repeat(BURST);
    let mut error = None;
    while error.is_none() && Instant::now() < end {
        node.write_all(&burst).await?;
        for _ in 0..BURST {
            error = error.or(read_response(node).await?);
        }
    }
    Ok(error)
}

/// Reads the response to `COM_STMT_PREPARE`. Returns its packet if it is an error.
async fn read_response(node: &mut Stream) -> io::Result<Option<Vec<u8>>> {
    let first = read_packet(node).await?;
    let payload = &first[HEADER..];
    if payload[0] == ERROR {
        return Ok(Some(first));
    }
    let columns = u16::from_le_bytes([payload[5], payload[6]]);
    let parameters = u16::from_le_bytes([payload[7], payload[8]]);
    for _ in 0..columns + parameters {
        read_packet(node).await?;
    }
    Ok(None)
}

/// Reads a packet with its header.
async fn read_packet(stream: &mut Stream) -> io::Result<Vec<u8>> {
    let mut packet = vec![0; HEADER];
    stream.read_exact(&mut packet).await?;
    let length = u32::from_le_bytes([packet[0], packet[1], packet[2], 0]);
    packet.resize(HEADER + length as usize, 0);
    stream.read_exact(&mut packet[HEADER..]).await?;
    Ok(packet)
}
