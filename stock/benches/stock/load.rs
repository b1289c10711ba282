//! The clients of a scene over HTTP. They share one thread, and write and read sockets directly, so that they take
//! little of the processors from the service.

use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use serde_json::json;
use stock::request::RequestId;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::sleep_until;

use super::contender::Contender;
use super::database::PLENTY;
use super::orders::{Orders, Record};
use super::scene::Asks;
use super::server::Server;
use super::usage::Usage;

/// Starts the contender of `orders`, measures it, and stops it.
pub(super) async fn measure(orders: &Orders) -> anyhow::Result<Record> {
    let server = Server::start(orders).await?;
    let orders = Arc::new(orders.clone());
    let (server, record) = tokio::task::spawn_blocking(move || {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let record = runtime
            .enable_all()
            .build()?
            .block_on(rush(&server, &orders));
        anyhow::Ok((server, record?))
    })
    .await??;
    let since = Instant::now();
    server.stop().await?;
    Ok(Record {
        drained_ms: since.elapsed().as_millis().try_into()?,
        ..record
    })
}

async fn rush(server: &Server, orders: &Arc<Orders>) -> anyhow::Result<Record> {
    if orders.contender == Contender::WholeOrders {
        give_skus(Connection::open(server).await?, &orders.variants).await?;
    }
    let period = orders.period();
    let mut clients = JoinSet::new();
    for _ in 0..orders.clients {
        let connection = Connection::open(server).await?;
        clients.spawn(client(connection, orders.clone(), period.clone()));
    }
    sleep_until(period.start.into()).await;
    let before = Usage::of(server.id);
    sleep_until(period.end.into()).await;
    let after = Usage::of(server.id);
    let mut all = Record::new();
    all.usage = after.zip(before).map(|(after, before)| after.since(before));
    for one in clients.join_all().await {
        all.add(one?);
    }
    Ok(all)
}

async fn give_skus(mut connection: Connection, variants: &[u64]) -> anyhow::Result<()> {
    let record =
        |variant| json!({"sku": format!("SKU-{variant}"), "variant_id": variant, "stock": PLENTY});
    let records: Vec<_> = variants.iter().map(record).collect();
    let request = post("stocks", &json!({"records": records}).to_string());
    let (status, body) = connection.ask(&request).await?;
    ensure!(status == 200, "{}", String::from_utf8_lossy(body));
    Ok(())
}

/// Sends the next request as soon as the last one is answered.
async fn client(
    mut connection: Connection,
    orders: Arc<Orders>,
    period: Range<Instant>,
) -> anyhow::Result<Record> {
    let asks = orders.scene.asks;
    let expected = if asks == Asks::SoldOut { 409 } else { 200 };
    let mut record = Record::new();
    while Instant::now() < period.end {
        let (request, sent) = (request(&orders), Instant::now());
        let (status, body) = connection.ask(&request).await?;
        if status != expected {
            let body = String::from_utf8_lossy(body);
            record.unknown += u64::from(body.contains("outcome_unknown"));
            record.failed += 1;
            record.error.get_or_insert_with(|| body.into_owned());
            continue;
        }
        record.done += u64::from(asks == Asks::Orders);
        if sent >= period.start {
            record.times.record(sent.elapsed());
        }
    }
    Ok(record)
}

/// The next request of a client. Its id is also that of its order.
fn request(orders: &Orders) -> String {
    let (scene, first) = (orders.scene, orders.variants[0]);
    if scene.asks == Asks::Reads {
        return format!("GET /v1/stocks/{first}/0 HTTP/1.1\r\nHost: localhost\r\n\r\n");
    }
    let id = RequestId::make();
    if scene.lines == 1 {
        let body = format!(r#"{{"quantity":1,"request_id":"{id}"}}"#);
        return post(&format!("stocks/{first}/0/lock"), &body);
    }
    let lines = |line: &dyn Fn(u64) -> String| Vec::from_iter(orders.choose().map(line)).join(",");
    if orders.contender == Contender::WholeOrders {
        let lines = lines(&|variant| format!(r#"{{"sku":"SKU-{variant}","quantity":1}}"#));
        let body = format!(r#"{{"request_id":"{id}","lines":[{lines}]}}"#);
        return post(&format!("orders/{id}/lock"), &body);
    }
    let order = match scene.holds {
        true => format!(r#","order_id":"{id}""#),
        false => String::new(),
    };
    let lines = lines(&|variant| {
        format!(r#"{{"variant_id":{variant},"operation":"lock","quantity":1{order}}}"#)
    });
    let body = format!(r#"{{"request_id":"{id}","operations":[{lines}]}}"#);
    post("operations", &body)
}

fn post(path: &str, body: &str) -> String {
    format!(
        "POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

/// A connection with one request at a time.
struct Connection {
    stream: TcpStream,
    answer: Vec<u8>,
}

impl Connection {
    async fn open(server: &Server) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(server.address).await?;
        stream.set_nodelay(true)?;
        let answer = Vec::with_capacity(4_096);
        Ok(Self { stream, answer })
    }

    /// Returns the status and the body of the answer.
    async fn ask(&mut self, request: &str) -> anyhow::Result<(u16, &[u8])> {
        self.stream.write_all(request.as_bytes()).await?;
        self.answer.clear();
        loop {
            let read = self.stream.read_buf(&mut self.answer).await?;
            ensure!(read > 0, "the service has closed a connection");
            if let Some((status, body)) = whole(&self.answer)? {
                return Ok((status, &self.answer[body..]));
            }
        }
    }
}

/// The status of an answer, and where its body begins. `None` if a part is missing.
fn whole(answer: &[u8]) -> anyhow::Result<Option<(u16, usize)>> {
    let mut headers = [httparse::EMPTY_HEADER; 24];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(body) = head.parse(answer)? else {
        return Ok(None);
    };
    let length = head.headers.iter().find(|it| it.name == "content-length");
    let length = length.context("an answer without a length")?;
    let length: usize = std::str::from_utf8(length.value)?.parse()?;
    let status = head.code.context("an answer without a status")?;
    Ok((answer.len() >= body + length).then_some((status, body)))
}
