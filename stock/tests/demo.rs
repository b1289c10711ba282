//! `stock demo` as a process: its output, its exit status, and its table.

use std::process::{Command, Output};

use testkit::{RedisServer, SqlServer};
use tokio::io::AsyncBufReadExt as _;

use crate::http::http_client;

/// Runs `stock demo` with these arguments, and with only these variables.
async fn demo(args: &[&str], variables: &[(&str, &str)]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stock"));
    command
        .arg("demo")
        .args(args)
        .env_clear()
        .envs(variables.iter().copied());
    tokio::task::spawn_blocking(move || command.output().unwrap())
        .await
        .unwrap()
}

/// A row of the table: the sale without a lock, and the one with locks.
fn figures(output: &Output, name: &str) -> [String; 2] {
    let table = String::from_utf8_lossy(&output.stdout);
    let row = table
        .lines()
        .find(|line| line.starts_with(&format!("│ {name} ")));
    let row = row.unwrap_or_else(|| panic!("no {name} in {}", everything(output)));
    let cells: Vec<_> = row
        .split(['│', '┆'])
        .map(|cell| cell.trim().to_owned())
        .collect();
    [cells[2].clone(), cells[3].clone()]
}

fn everything(output: &Output) -> String {
    let (out, err) = (&output.stdout, &output.stderr);
    format!(
        "{}\n{}",
        String::from_utf8_lossy(out),
        String::from_utf8_lossy(err)
    )
}

fn assert_says(output: &Output, parts: &[&str]) {
    for part in parts {
        assert!(
            everything(output).contains(part),
            "{} lacks {part}",
            everything(output)
        );
    }
}

/// Only the sale without a lock may oversell, and the figures of both must add up.
fn assert_only_the_first_oversold(output: &Output) {
    assert_eq!(output.status.code(), Some(0), "{}", everything(output));
    assert_says(
        output,
        &["With locks, nothing was oversold", "The database agrees."],
    );
    let number = |name: &str| figures(output, name).map(|figure| figure.parse::<u64>().unwrap());
    let [units, sold, shipped, orders] =
        ["units", "sold", "  shipped", "  in unfinished orders"].map(number);
    let [left, oversold] = [number("left"), number("oversold")];
    assert!(
        oversold[0] > 0 && oversold[1] == 0 && shipped[1] > 0,
        "{}",
        everything(output)
    );
    for sale in 0..2 {
        assert_eq!(
            units[sale] + oversold[sale],
            sold[sale] + left[sale],
            "{}",
            everything(output)
        );
        assert_eq!(
            sold[sale],
            shipped[sale] + orders[sale],
            "{}",
            everything(output)
        );
    }
}

#[tokio::test]
async fn with_nothing_installed_locks_keep_from_overselling_although_nodes_fail() {
    let output = demo(&["--stock", "50", "--seconds", "12"], &[]).await;
    assert_only_the_first_oversold(&output);
    assert_says(
        &output,
        &[
            "was killed; 4 of 5 vote; selling goes on",
            "Sold out. More units have arrived.",
        ],
    );
    assert_ne!(figures(&output, "lock node failures")[1], "0");
}

#[tokio::test]
async fn row_locks_keep_from_overselling_too() {
    let output = demo(&["--seconds", "3", "--repository", "row-lock"], &[]).await;
    assert_only_the_first_oversold(&output);
    assert_says(&output, &["row locks"]);
}

#[tokio::test]
async fn five_redis_servers_and_mariadb_sell_everything_once() {
    let (nodes, server) = tokio::join!(RedisServer::fleet(5), SqlServer::start());
    let (nodes, server) = (nodes.unwrap(), server.unwrap());
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let variables = [
        ("REDLOCK_NODES", &*urls.join(",")),
        ("DATABASE_URL", &*server.url("test")),
        ("REDLOCK_RESTART_GUARD", "off"),
    ];
    let output = demo(&["--seconds", "3"], &variables).await;
    assert_only_the_first_oversold(&output);
    assert_says(&output, &["locks on 5 nodes"]);
}

/// Freshly started lock nodes do not vote yet. The demo must say what it waits for.
#[tokio::test]
async fn lock_nodes_that_were_just_started_are_waited_for_and_it_says_so() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let variables = [
        ("REDLOCK_NODES", &*urls.join(",")),
        ("REDLOCK_RESTART_GUARD", "20"),
    ];
    let output = demo(&["--seconds", "2"], &variables).await;
    assert_only_the_first_oversold(&output);
    assert_says(
        &output,
        &[
            "The lock nodes just started",
            "REDLOCK_RESTART_GUARD",
            "The sale with locks starts in ",
        ],
    );
    assert_eq!(
        figures(&output, "failed requests")[1],
        "0",
        "{}",
        everything(&output)
    );
}

#[tokio::test]
async fn lock_nodes_that_are_down_are_named_before_the_sale() {
    let nodes = RedisServer::fleet(2).await.unwrap();
    let (down, up) = (
        "redis://127.0.0.1:1",
        [nodes[0].url(), nodes[1].url()].join(","),
    );
    let one_is_down = format!("{down},{up}");
    let variables = [
        ("REDLOCK_NODES", &*one_is_down),
        ("REDLOCK_RESTART_GUARD", "off"),
    ];
    let output = demo(&["--seconds", "2"], &variables).await;
    assert_only_the_first_oversold(&output);
    assert_says(&output, &["Warning: redis://127.0.0.1:1"]);

    let variables = [("REDLOCK_NODES", down), ("REDLOCK_RESTART_GUARD", "off")];
    let output = demo(&["--seconds", "2"], &variables).await;
    assert_eq!(output.status.code(), Some(1), "{}", everything(&output));
    assert_says(&output, &["no quorum of lock nodes", down]);
}

#[tokio::test]
async fn container_demo_on_mysql9() {
    let server = SqlServer::container_mysql9().await.unwrap();
    let url = server.url("test");
    assert_only_the_first_oversold(&demo(&["--seconds", "3"], &[("DATABASE_URL", &url)]).await);
}

/// A demo that runs until Ctrl-C.
#[cfg(unix)]
struct Playing {
    child: tokio::process::Child,
    lines: tokio::io::Lines<tokio::io::BufReader<tokio::process::ChildStderr>>,
    said: String,
}

#[cfg(unix)]
impl Playing {
    fn start() -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stock"));
        command.args(["demo", "--seconds", "3600"]).env_clear();
        command
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::piped());
        let mut child = tokio::process::Command::from(command)
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let lines = tokio::io::BufReader::new(child.stderr.take().unwrap()).lines();
        Self {
            child,
            lines,
            said: String::new(),
        }
    }

    /// Waits for this text. Returns the rest of its line.
    async fn says(&mut self, text: &str) -> String {
        loop {
            let line = self.lines.next_line().await.unwrap();
            let line = line.unwrap_or_else(|| panic!("{} lacks {text}", self.said));
            self.said += &format!("{line}\n");
            if let Some((_, rest)) = line.split_once(text) {
                return rest.to_owned();
            }
        }
    }

    /// Sends Ctrl-C.
    async fn end(mut self) -> Output {
        let process = self.child.id().unwrap().to_string();
        assert!(
            Command::new("kill")
                .args(["-INT", &process])
                .status()
                .unwrap()
                .success()
        );
        let rest = async {
            while let Some(line) = self.lines.next_line().await.unwrap() {
                self.said += &format!("{line}\n");
            }
        };
        let (output, ()) = tokio::join!(self.child.wait_with_output(), rest);
        Output {
            stderr: self.said.into_bytes(),
            ..output.unwrap()
        }
    }
}

/// If visitors stop lock nodes, they stay stopped, and nothing is oversold.
#[cfg(unix)]
#[tokio::test]
async fn without_a_quorum_the_sale_stops_until_visitors_let_nodes_answer_again() {
    let (mut playing, client) = (Playing::start(), http_client());
    let url = playing.says("Control room: ").await;
    let page = client.get(&url).send().await.unwrap().text().await.unwrap();
    assert!(
        page.contains("<title>stock · control room</title>"),
        "{page}"
    );
    playing.says("The second sale has locks on 5 nodes").await;
    let look = async || -> serde_json::Value {
        client
            .get(format!("{url}/v1/room"))
            .send()
            .await
            .unwrap()
            .json()
            .await
            .unwrap()
    };
    let sells = async || look().await["operations"]["per_second"].as_f64().unwrap() > 0.0;
    let soon = std::time::Duration::from_secs(30);
    testkit::eventually(soon, sells).await;
    let act = async |action: &str| {
        for node in 1..=3 {
            let answer = client
                .post(format!("{url}/v1/room/nodes/{node}/{action}"))
                .send()
                .await
                .unwrap();
            assert_eq!(answer.status(), 204);
        }
    };
    let are = async |state: &str| {
        let room = look().await;
        (0..3).all(|node| room["nodes"][node]["state"] == state)
    };
    act("freeze").await;
    playing.says("selling stops").await;
    testkit::eventually(soon, async || are("hung").await && !sells().await).await;
    act("unfreeze").await;
    testkit::eventually(soon, sells).await;
    let output = playing.end().await;
    assert_only_the_first_oversold(&output);
}

#[cfg(unix)]
#[tokio::test]
async fn ctrl_c_ends_the_sale_with_a_table() {
    let mut playing = Playing::start();
    playing.says("The second sale").await;
    playing.says("was killed").await;
    assert_only_the_first_oversold(&playing.end().await);
}

#[cfg(unix)]
#[tokio::test]
async fn ctrl_c_before_the_sale_with_locks_is_no_success() {
    let mut playing = Playing::start();
    playing.says("First without a lock").await;
    let output = playing.end().await;
    assert_eq!(output.status.code(), Some(1), "{}", everything(&output));
    assert_says(&output, &["stopped before the sale with locks began"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_dies_and_returns_is_counted_and_nothing_is_oversold() {
    let server = SqlServer::start().await.unwrap();
    let url = server.url("test");
    let variables = [("DATABASE_URL", &*url)];
    let selling = demo(&["--seconds", "20"], &variables);
    let outage = async {
        let has_sold = "SELECT 1 FROM product_stock_logs WHERE action = 'deduct' LIMIT 1";
        testkit::eventually(std::time::Duration::from_secs(60), async || {
            server
                .query("test", has_sold)
                .await
                .is_ok_and(|rows| !rows.is_empty())
        })
        .await;
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        server.kill().await.unwrap();
        // Longer than the timeout for a connection. A shorter outage may fall between two transactions.
        tokio::time::sleep(std::time::Duration::from_secs(7)).await;
        server.restart().await.unwrap();
    };
    let (output, ()) = tokio::join!(selling, outage);
    assert_only_the_first_oversold(&output);
    assert_ne!(figures(&output, "failed requests")[1], "0");
}

#[tokio::test]
async fn bad_values_are_refused_with_what_is_allowed() {
    for (args, variables, parts) in [
        (
            &["--buyers", "0"][..],
            &[][..],
            &["--buyers", "'0'", "1..=1000"][..],
        ),
        (
            &["--buyers", "1001"],
            &[],
            &["--buyers", "'1001'", "1..=1000"],
        ),
        (&["--seconds", "0"], &[], &["--seconds", "1..=3600"]),
        (
            &["--stock", "1000000001"],
            &[],
            &["--stock", "1..=1000000000"],
        ),
        (&["--stock", "-5"], &[], &["'-5'"]),
        (
            &["--repository", "hope"],
            &[],
            &["--repository", "'hope'", "row-lock, redlock, resident"],
        ),
        (
            &[],
            &[("STOCK_REPOSITORY", "hope")],
            &["STOCK_REPOSITORY", "'hope'", "row-lock"],
        ),
        (
            &[],
            &[("REDLOCK_RESTART_GUARD", "soon")],
            &["REDLOCK_RESTART_GUARD", "'soon'", "max-ttl, off or whole"],
        ),
        (
            &[],
            &[("DATABASE_URL", "postgres://me:hush@h/d")],
            &["DATABASE_URL", "me:***@h", "mysql://"],
        ),
        (
            &[],
            &[("REDLOCK_NODES", "redis://h:1,,")],
            &["REDLOCK_NODES", "redis://h:", "redis://host:port"],
        ),
        (
            &[],
            &[("REDLOCK_NODES", "http://:hush@h:1")],
            &["REDLOCK_NODES", "http://***@h:1", "redis://host:port"],
        ),
    ] {
        let output = demo(args, variables).await;
        let message = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{message}");
        for part in parts {
            assert!(message.contains(part), "{message} lacks {part}");
        }
        assert!(!message.contains("hush"), "{message}");
    }
}

#[tokio::test]
async fn a_database_that_is_down_is_named_with_the_cause() {
    let variables = [("DATABASE_URL", "mysql://me:hush@127.0.0.1:1/stock")];
    let output = demo(&["--repository", "row-lock"], &variables).await;
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{message}");
    for part in ["mysql://me:***@127.0.0.1:1/stock", "unavailable", "refused"] {
        assert!(message.contains(part), "{message} lacks {part}");
    }
    assert!(!message.contains("hush"), "{message}");
}
