//! Two instances behind the manual's block for nginx.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use futures_util::future::join_all;
use rustix::process::Signal;
use serde_json::json;
use tempfile::TempDir;
use testkit::documents::Document;
use testkit::{Port, Process, RedisServer, eventually_within};

use crate::support::backends::Backend;
use crate::support::changes::after;
use crate::support::checkout::{Checkout, Held, Payment};
use crate::support::deployment::{Instance, settings};
use crate::support::service::Client;

const TIME_LIMIT: Duration = Duration::from_secs(90);

/// One process, which keeps its files in its own folder.
const MAIN: &str =
    "daemon off; master_process off; pid nginx.pid; error_log error.log warn; events {}
http {
    access_log off; client_body_temp_path temp; proxy_temp_path temp;
    fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    include stock.conf;
}";

struct Nginx {
    _process: Process,
    folder: TempDir,
    port: Port,
}

impl Nginx {
    async fn start(instances: [&Instance; 2]) -> Self {
        let folder = TempDir::new().unwrap();
        let port = Port::draw().unwrap();
        let manual = Document::read("stock/docs/deploying.md");
        let mut block = manual.in_language("nginx").next().unwrap().text.clone();
        for (theirs, ours) in [
            ("8000", port.addr().to_string()),
            ("10.0.1.1:8080", instances[0].port.addr().to_string()),
            ("10.0.1.2:8080", instances[1].port.addr().to_string()),
        ] {
            assert!(block.contains(theirs), "{block}");
            block = block.replace(theirs, &ours);
        }
        std::fs::write(folder.path().join("stock.conf"), block).unwrap();
        std::fs::write(folder.path().join("nginx.conf"), MAIN).unwrap();
        let mut nginx = Command::new("nginx");
        // Debian installs it where only root looks for programs.
        nginx.env(
            "PATH",
            format!("{}:/usr/sbin", std::env::var("PATH").unwrap()),
        );
        nginx.args(["-c", "nginx.conf", "-p"]).arg(folder.path());
        let process = Process::spawn(&mut nginx).unwrap();
        let listens = async || tokio::net::TcpStream::connect(port.addr()).await.is_ok();
        eventually_within(TIME_LIMIT, listens).await;
        Self {
            _process: process,
            folder,
            port,
        }
    }

    fn url(&self) -> String {
        format!("http://{}", self.port.addr())
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.folder.path().join("error.log")).unwrap()
    }
}

#[derive(Default)]
struct Sale {
    paid: AtomicU64,
    is_over: AtomicBool,
}

impl Sale {
    fn buy(&self, url: String, buyer: u32) {
        let agent = Checkout::config().proxy(None).build().into();
        let shop = Checkout { agent, url };
        let cart = [("TEE".to_owned(), 1)];
        for number in (0..).take_while(|_| !self.is_over.load(SeqCst)) {
            let order = format!("{buyer}-{number}");
            assert_eq!(shop.set_cart(&order, 1, &cart).unwrap(), Held::Yes);
            assert_eq!(shop.pay(&order, "pay-1", &cart).unwrap(), Payment::Keep);
            self.paid.fetch_add(1, SeqCst);
        }
    }

    async fn until_more_is_paid(&self) {
        let goal = self.paid.load(SeqCst) + 30;
        eventually_within(TIME_LIMIT, async || self.paid.load(SeqCst) >= goal).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_order_is_lost_behind_nginx_during_a_rolling_restart_and_a_kill() {
    let backend = Backend::mariadb().await;
    let nodes = RedisServer::fleet(3).await.unwrap();
    let settings = settings(&backend.url, &nodes);
    let mut instances = [
        Instance::start(&settings).await,
        Instance::start(&settings).await,
    ];
    let nginx = Nginx::start(instances.each_ref()).await;
    let records = json!({"records": [{"sku": "TEE", "stock": 1_000_000}]});
    Client::new(&nginx.url())
        .post("/v1/stocks", records)
        .await
        .ok();
    let sale = Arc::new(Sale::default());
    let buyers = Vec::from_iter((0..8).map(|buyer| {
        let sale = sale.clone();
        let url = nginx.url();
        std::thread::spawn(move || sale.buy(url, buyer))
    }));

    sale.until_more_is_paid().await;
    for instance in &mut instances {
        assert_eq!(instance.terminate().await, Some(0));
        sale.until_more_is_paid().await;
        instance.start_again(&settings).await;
    }
    sale.until_more_is_paid().await;
    instances[0].service.kill();
    sale.until_more_is_paid().await;
    sale.is_over.store(true, SeqCst);
    for buyer in buyers {
        buyer.join().unwrap();
    }

    let log = nginx.log();
    assert!(log.contains("Connection refused"), "{log}");
    assert!(!log.contains("no live upstreams"), "{log}");
    let paid = i64::try_from(sale.paid.load(SeqCst)).unwrap();
    for count in [
        "SELECT stock - available_stock FROM product_stocks",
        "SELECT COUNT(*) FROM stock_holds WHERE locked = 0 AND reserved = 1",
    ] {
        assert_eq!(backend.run_sql(count).await, [Some(paid)], "{count}");
    }
}

/// One test has both cases, because each takes a minute.
#[tokio::test(flavor = "multi_thread")]
async fn nginx_waits_for_the_longest_poll_but_also_for_a_frozen_instance() {
    let (healthy, frozen) = (Instance::start(&[]).await, Instance::start(&[]).await);
    healthy.service.client.make(1, 5).await;
    let for_polls = Nginx::start([&healthy, &healthy]).await;
    let for_changes = Nginx::start([&healthy, &frozen]).await;
    frozen.service.signal(Signal::STOP);

    // The changes go to an unknown record, so that they end no poll.
    let client = Client::new(&for_changes.url());
    let change = async |_| client.change(2, "add", json!({"quantity": 1})).await.status;
    let changes = join_all((0..2).map(change));
    let client = Client::new(&for_polls.url());
    let path = after(&client.get("/v1/changes").await.ok()) + "&wait=60";
    // A poll can end just before its time or just after it, so these start at different moments.
    let polls = join_all((0..100).map(async |number| {
        tokio::time::sleep(Duration::from_millis(7 * number)).await;
        client.get(&path).await.status
    }));
    let (mut changes, polls) = tokio::join!(changes, polls);

    assert_eq!(polls, [200; 100]);
    // nginx would hide a timeout by repeating the poll at the other instance.
    assert!(
        !for_polls.log().contains("timed out"),
        "{}",
        for_polls.log()
    );
    changes.sort_unstable();
    assert_eq!(changes, [404, 504]);
}
