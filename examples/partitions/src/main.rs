//! Starts three Redis servers and two workers, each a process, and shows who holds which partition.
//! Type `add`, `stop 1` or `kill 1`, and watch the partitions move. `worker.rs` has the code that a
//! service needs.

mod worker;

use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use redlock::Redlock;
use testkit::RedisServer;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use self::worker::{PARTITIONS, TOPIC};

const HELP: &str = "Type `add`, `stop NUMBER` or `kill NUMBER`. Ctrl-D ends the example.";

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    if let [name, nodes] = &std::env::args().skip(1).collect::<Vec<_>>()[..] {
        return worker::run(name, nodes).await;
    }
    let servers = RedisServer::fleet(3).await?;
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    let mut workers = Workers {
        nodes: urls.join(","),
        running: BTreeMap::new(),
        started: 0,
    };
    workers.add()?;
    workers.add()?;
    println!("{HELP}\nThe new servers grant their first locks in a few seconds.");

    let observer = worker::builder(&workers.nodes).observer().build()?;
    let showing = tokio::spawn(show_changes(observer));
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        if let Err(error) = workers.obey(&line).await {
            println!("{error}");
        }
    }
    showing.abort();
    Ok(())
}

struct Workers {
    nodes: String,
    running: BTreeMap<String, Child>,
    started: u32,
}

impl Workers {
    async fn obey(&mut self, line: &str) -> anyhow::Result<()> {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["add"] => self.add()?,
            // Waiting closes the worker's standard input.
            ["stop", number] => drop(self.remove(number)?.wait().await?),
            ["kill", number] => self.remove(number)?.kill().await?,
            _ => bail!(HELP),
        }
        Ok(())
    }

    fn add(&mut self) -> anyhow::Result<()> {
        self.started += 1;
        let child = Command::new(std::env::current_exe()?)
            .args([&format!("worker {}", self.started), &self.nodes])
            .stdin(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        self.running.insert(self.started.to_string(), child);
        Ok(())
    }

    fn remove(&mut self, number: &str) -> anyhow::Result<Child> {
        let child = self.running.remove(number);
        child.with_context(|| format!("worker {number} is not running"))
    }
}

async fn show_changes(observer: Redlock) {
    let (start, mut shown) = (Instant::now(), String::new());
    loop {
        let line = holders(&observer).await;
        let line = line.unwrap_or_else(|error| error.to_string());
        if line != shown {
            println!("{:5.1} s  {line}", start.elapsed().as_secs_f64());
            shown = line;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Returns a line such as `worker 1: 0 2 5 | worker 2: 1 3 4`.
async fn holders(observer: &Redlock) -> anyhow::Result<String> {
    let locks = observer.list(TOPIC).await?.locks;
    let mut partitions = BTreeMap::<_, String>::new();
    for number in 0..PARTITIONS {
        let name = format!("{TOPIC}{number}");
        let lock = locks.iter().find(|lock| lock.name == name);
        let holder = lock.map_or("free", |lock| &lock.owner);
        *partitions.entry(holder).or_default() += &format!(" {number}");
    }
    let shares = partitions
        .iter()
        .map(|(holder, numbers)| format!("{holder}:{numbers}"));
    Ok(shares.collect::<Vec<_>>().join(" | "))
}
