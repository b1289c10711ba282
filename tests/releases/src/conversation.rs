//! Records what a release of `stock` stores and answers, and replays it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::differences::differences;
use crate::openapi::OpenApi;
use crate::site::{Instance, Servers, Site};
use crate::{Release, script};

const OPENAPI: &str = "openapi.json";

/// The file that `stock backup` has made of the SQLite database. Releases before 94fae6b have none.
const BACKUP: &str = "backup.db";

/// Fields with times and with prose.
const VARYING: [&str; 4] = ["created_at", "expires_at", "detail", "title"];

/// Fields that vary too, once the stored data has been changed.
const GENERATED: [&str; 3] = ["id", "fence", "next_cursor"];

/// A line of a recorded conversation.
#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Line {
    /// The instance is killed, and one with this repository starts.
    Start {
        start: String,
        as_stored: bool,
    },
    Exchange {
        request: Value,
        answer: Value,
    },
}

fn file(servers: Servers) -> String {
    format!("{}-conversation.jsonl", servers.database())
}

/// Opens the data of a release with `stock`, and repeats the conversation. Without Redis it ends
/// before the resident records.
pub async fn replay(
    release: &Release,
    servers: Servers,
    stock: &Path,
) -> anyhow::Result<Vec<String>> {
    let site = Site::restore(servers, release).await?;
    replay_on(&site, release.lines(&file(servers))?, stock).await
}

/// Restores the backup of a release with `stock`, and repeats the conversation on that database.
pub async fn replay_backup(release: &Release, stock: &Path) -> anyhow::Result<Vec<String>> {
    let site = Site::from_backup(&release.path(BACKUP), stock).await?;
    let mut lines: Vec<Line> = release.lines(&file(site.servers()))?;
    // A restore makes the cursors of the feed invalid.
    for line in &mut lines {
        if let Line::Exchange { request, answer } = line
            && let Some(query) = request["path"]
                .as_str()
                .and_then(|path| path.strip_prefix("/v1/changes"))
            && answer["status"] == 200
        {
            let has_cursor =
                query.contains("after=") || request.to_string().contains("Last-Event-ID");
            *answer = json!({"status": if has_cursor { 410 } else { 200 }});
        }
    }
    replay_on(&site, lines, stock).await
}

/// Whether the release can make backups.
#[must_use]
pub fn has_backup(release: &Release) -> bool {
    release.path(BACKUP).exists()
}

async fn replay_on(site: &Site, lines: Vec<Line>, stock: &Path) -> anyhow::Result<Vec<String>> {
    let has_redis = site.servers() != Servers::None;
    let mut instance = None;
    let mut varying = Vec::new();
    let mut found = Vec::new();
    for line in lines {
        match line {
            Line::Start { start, .. } if start == "resident" && !has_redis => break,
            Line::Start { start, as_stored } => {
                drop(instance.take());
                site.forget_leases().await?;
                instance = Some(site.serve(stock, &["--repository", &start]).await?);
                varying = VARYING.to_vec();
                if !as_stored {
                    varying.extend(GENERATED);
                }
            }
            Line::Exchange { request, answer } => {
                let instance = instance.as_ref().context("no instance was started")?;
                let present = ask(site, stock, instance, &request).await?;
                let varying = [&varying[..], &texts(&request["varying"])].concat();
                found.extend(differences(&place(&request), &answer, &present, &varying));
            }
        }
    }
    ensure!(instance.is_some(), "the conversation is empty");
    Ok(found)
}

async fn ask(
    site: &Site,
    stock: &Path,
    instance: &Instance,
    request: &Value,
) -> anyhow::Result<Value> {
    if request.get("arguments").is_some() {
        site.ask(stock, request).await
    } else if request["path"] == "/readyz" {
        instance.ask_until_ready(request).await
    } else {
        instance.ask(request).await
    }
}

/// Names the answer to a request in a difference.
fn place(request: &Value) -> String {
    match (request["method"].as_str(), request["path"].as_str()) {
        (Some(method), Some(path)) => format!("{method} {path}: answer"),
        _ => format!("stock {}: answer", texts(&request["arguments"]).join(" ")),
    }
}

fn texts(array: &Value) -> Vec<&str> {
    let items = array.as_array().into_iter().flatten();
    items.filter_map(Value::as_str).collect()
}

/// The routes, fields and names in the OpenAPI of the release that `stock` does not describe.
pub async fn no_longer_described(release: &Release, stock: &Path) -> anyhow::Result<Vec<String>> {
    let site = Site::start(Servers::None).await?;
    let instance = site.serve(stock, &[]).await?;
    let present = OpenApi(instance.expect(&script::get("/openapi.json")).await?);
    let recorded = OpenApi(release.json(OPENAPI)?);
    let mut gone = &recorded.promises() - &present.promises();
    gone.extend(&recorded.names() - &present.names());
    Ok(gone.iter().map(|it| format!("{it} is gone")).collect())
}

/// The routes and fields in the OpenAPI of a recording that its conversation does not use.
pub fn unrecorded(release: &Release, servers: Servers) -> anyhow::Result<Vec<String>> {
    let mut exchanges = Vec::new();
    for line in release.lines(&file(servers))? {
        if let Line::Exchange { request, answer } = line {
            exchanges.push((request, answer));
        }
    }
    let unused = OpenApi(release.json(OPENAPI)?).unused(&exchanges);
    Ok(unused.into_iter().collect())
}

/// Stores data with the `stock` of a release, and records its answers about that data.
pub async fn record(release: &Release, servers: Servers, stock: &Path) -> anyhow::Result<()> {
    let site = Site::start(servers).await?;
    let cursor = fill(&site, stock).await?;
    site.save(release).await?;
    if servers != Servers::MariaDb {
        let backup = release.path(BACKUP).display().to_string();
        site.expect(stock, &["backup", &backup]).await?;
    }

    // The conversation begins as a replay does: with the saved files.
    let site = Site::restore(servers, release).await?;
    let export = site.expect(stock, &["export"]).await?;
    let mut lines = Vec::new();
    for (repository, as_stored, requests) in [
        ("redlock", true, script::questions(&cursor)),
        ("redlock", false, script::changes(&export)),
        ("resident", false, script::about_residents()),
    ] {
        site.forget_leases().await?;
        let instance = site.serve(stock, &["--repository", repository]).await?;
        let start = repository.to_owned();
        lines.push(Line::Start { start, as_stored });
        for request in requests {
            let answer = ask(&site, stock, &instance, &request).await?;
            lines.push(Line::Exchange { request, answer });
        }
        let openapi = instance.expect(&script::get("/openapi.json")).await?;
        release.write_lines(OPENAPI, &[&openapi])?;
    }
    release.write_lines(&file(servers), &lines)
}

/// Stores the data. Returns a cursor from the middle of the log.
async fn fill(site: &Site, stock: &Path) -> anyhow::Result<String> {
    let instance = site.serve(stock, &[]).await?;
    store(&instance, &script::pruned()).await?;
    // The command takes whole seconds.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let now = format!("{:.0}", jiff::Timestamp::now());
    let prune = ["logs", "prune", "--before", &now];
    site.expect(stock, &prune).await?;

    store(&instance, &script::before_cursor()).await?;
    let has_expired = async || {
        let holds = instance.get("/v1/orders/expired/holds").await;
        holds.is_ok_and(|holds| holds["body"]["items"][0]["state"] == "expired")
    };
    testkit::eventually(has_expired).await;
    let changes = instance.get("/v1/changes").await?;
    let cursor = changes["body"]["next_cursor"].as_str().unwrap_or_default();
    store(&instance, &script::after_cursor()).await?;
    store(&instance, &script::with_skus()).await?;
    drop(instance);

    site.forget_leases().await?;
    let flags = ["--repository", "resident", "--resident-lag", "600"];
    let instance = site.serve(stock, &flags).await?;
    store(&instance, &script::waiting()).await?;
    Ok(cursor.to_owned())
}

async fn store(instance: &Instance, requests: &[Value]) -> anyhow::Result<()> {
    for request in requests {
        instance.expect(request).await?;
    }
    Ok(())
}
