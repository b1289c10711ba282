//! Records the keys that a release of `redlock` leaves on a node and what its command answers, and
//! replays both.

use std::path::Path;

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use testkit::{Child, RedisServer};

use crate::differences::differences;
use crate::{Release, keys, programs};

/// The keys of the node, as commands. The locks [`HELD`] and perhaps [`READ`] are held.
pub const KEYS: &str = "lock-keys.jsonl";
const CONVERSATION: &str = "lock-conversation.jsonl";

/// The name of an exclusive lock that is held.
pub const HELD: &str = "held";
/// The name of a lock with readers and a waiting writer. cbd55d1 has none.
pub const READ: &str = "read";
/// The name of a free lock. Its counter is far ahead of the clock.
pub const FREE: &str = "free";
/// The token that the release gave for [`FREE`] is the next one after this.
pub const AHEAD: u64 = 4_000_000_000_000_000;

/// Fields that depend on the server, the time, or the wording of a message.
const VARYING: [&str; 11] = [
    "clock_ahead_ms",
    "message",
    "node",
    "remaining_ms",
    "retry_after_ms",
    "run_id",
    "ttl_ms",
    "uptime_seconds",
    "used_memory",
    "version",
    "warnings",
];

/// A field in the recordings that no manual has shown, and that the command does not print.
const UNDOCUMENTED: &str = ".barred is missing";

/// The commands with which a release is recorded. A new command or field belongs here.
const COMMANDS: &[&str] = &[
    "preflight --json",
    "inspect held --json",
    "inspect free --json",
    "inspect read --json",
    "inspect data --json",
    "inspect data --include-data --json",
    "list --json",
    "list render: --json",
    "watch held --json",
    "watch free --json",
    "run -r held --wait 0 --json -- true",
    "run -r held --ttl never -- true",
    "run held --shared --wait 0 --json -- true",
    "run held --if-held skip --json -- false",
    "run -r read --wait 0 --json -- true",
    "run read --shared --wait 0 -- true",
    "run data --if-held skip --wait 0 --json -- true",
    "run render --slots 1 --wait 0 --json -- true",
    "run render --slots 2 -- printenv REDLOCK_SLOT",
    "run render --slots 65 -- true",
    "release data --force --json",
    "release held --json",
    "release held --force --json",
    "run -r held --wait 0 -- false",
    "run -r held --wait 0 -- no-such-program",
    "run -r held --wait 0 -- /",
    "run held --shared -- true",
    "run -r free -- printenv REDLOCK_FENCE",
];

#[derive(Debug, Serialize, Deserialize)]
struct Exchange {
    arguments: Vec<String>,
    answer: Value,
}

/// Starts a node with the keys of a release.
pub async fn restore(release: &Release) -> anyhow::Result<RedisServer> {
    let node = RedisServer::start().await?;
    keys::restore(&node, &release.lines(KEYS)?).await?;
    Ok(node)
}

/// Repeats the commands with `redlock`, on the keys of a release.
pub async fn replay(release: &Release, redlock: &Path) -> anyhow::Result<Vec<String>> {
    let node = restore(release).await?;
    let mut found = Vec::new();
    for Exchange { arguments, answer } in release.lines(CONVERSATION)? {
        let place = format!("redlock {}: answer", arguments.join(" "));
        let present = ask(redlock, &node, &arguments).await?;
        found.extend(differences(&place, &answer, &present, &VARYING));
    }
    found.retain(|difference| !difference.ends_with(UNDOCUMENTED));
    Ok(found)
}

/// Takes locks with the `redlock` of a release, and records the keys and the answers about them.
pub async fn record(release: &Release, redlock: &Path) -> anyhow::Result<()> {
    release.write_lines(KEYS, &take_locks(redlock).await?)?;
    let node = restore(release).await?;
    let mut exchanges = Vec::new();
    for command in COMMANDS {
        let arguments: Vec<_> = command.split(' ').map(str::to_owned).collect();
        let answer = ask(redlock, &node, &arguments).await?;
        exchanges.push(Exchange { arguments, answer });
    }
    release.write_lines(CONVERSATION, &exchanges)
}

async fn take_locks(redlock: &Path) -> anyhow::Result<keys::Commands> {
    let node = RedisServer::start().await?;
    let urls = [node.url()];
    let counter = format!("redlock:fence:{{{FREE}}}");
    node.command(&["SET", &counter, &AHEAD.to_string()]).await?;
    let free = Holder::exclusive(redlock, &urls, FREE)?;
    ensure!(free.token().await? > AHEAD, "{counter} is not the counter");
    free.release().await;

    node.command(&["SET", "data", "of another program"]).await?;
    let mut holders = vec![
        Holder::exclusive(redlock, &urls, HELD)?,
        Holder::exclusive(redlock, &urls, "render:0")?,
        Holder::shared(redlock, &urls, READ)?,
        Holder::shared(redlock, &urls, READ)?,
    ];
    for holder in &holders {
        holder.token().await?;
    }
    holders.push(Holder::exclusive(redlock, &urls, READ)?);
    let has_mark = async || !node.keys("redlock:wanted:*").await.is_empty();
    testkit::eventually(has_mark).await;
    keys::dump(&node, "*", 600_000).await
}

/// The exit status, and each line of JSON in the output. `watch` does not end, so it gives its
/// first line.
async fn ask(redlock: &Path, node: &RedisServer, arguments: &[String]) -> anyhow::Result<Value> {
    let mut command = command(redlock, &[node.url()]);
    command.args(arguments);
    if arguments[0] == "watch" {
        let line = Child::spawn(&mut command)?.line().await;
        let state: Value = serde_json::from_str(&line.context("watch has printed nothing")?)?;
        return Ok(json!({ "stdout": [state] }));
    }
    let output = programs::output(command).await?;
    let lines = |bytes: &[u8]| -> Vec<Value> {
        let lines = bytes.split(|byte| *byte == b'\n');
        lines
            .filter_map(|line| serde_json::from_slice::<Value>(line).ok())
            // Warnings depend on the load of the machine.
            .filter(|line| line["event"] != "warning")
            .collect()
    };
    let (stdout, stderr) = (lines(&output.stdout), lines(&output.stderr));
    Ok(json!({"status": output.status.code(), "stdout": stdout, "stderr": stderr}))
}

/// The command `redlock` on nodes that vote at once.
#[must_use]
pub fn command(redlock: &Path, urls: &[String]) -> std::process::Command {
    let mut command = programs::command(redlock);
    command.env("REDLOCK_NODES", urls.join(","));
    command.env("REDLOCK_RESTART_GUARD", "off");
    command
}

/// A process that waits for a lock, and then holds it until it is released or dropped.
#[derive(Debug)]
pub struct Holder(Child);

impl Holder {
    /// Starts `redlock run`.
    pub fn exclusive(redlock: &Path, urls: &[String], name: &str) -> anyhow::Result<Self> {
        Self::start(redlock, urls, &[name])
    }

    /// Starts `redlock run --shared`.
    pub fn shared(redlock: &Path, urls: &[String], name: &str) -> anyhow::Result<Self> {
        Self::start(redlock, urls, &[name, "--shared"])
    }

    fn start(redlock: &Path, urls: &[String], lock: &[&str]) -> anyhow::Result<Self> {
        let mut command = command(redlock, urls);
        command.arg("run").args(lock);
        command.args(["--owner", "release", "--wait", "60s", "--"]);
        command.args(["sh", "-c", "echo $REDLOCK_FENCE; exec cat"]);
        Ok(Self(Child::spawn(&mut command)?))
    }

    /// Waits until the process has the lock, and returns its token. Call it once.
    pub async fn token(&self) -> anyhow::Result<u64> {
        let line = self.0.line().await;
        Ok(line.context("the process did not get the lock")?.parse()?)
    }

    /// Lets the process release the lock, and waits for its end.
    pub async fn release(self) {
        self.0.close_input().await;
        testkit::eventually(|| std::future::ready(self.0.has_ended())).await;
    }
}
