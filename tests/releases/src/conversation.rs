//! Records what a release of `stock` stores and answers, and replays it.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::differences::differences;
use crate::site::{Instance, Servers, Site};
use crate::{PATIENCE, Release, script};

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
    let mut instance = None;
    let mut varying = Vec::new();
    let mut found = Vec::new();
    for line in release.lines(&file(servers))? {
        match line {
            Line::Start { start, .. } if start == "resident" && servers == Servers::None => break,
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
                let text = |name| request[name].as_str().unwrap_or_default();
                let place = format!("{} {}: answer", text("method"), text("path"));
                let present = instance.ask(&request).await?;
                found.extend(differences(&place, &answer, &present, &varying));
            }
        }
    }
    let instance = instance.context("the conversation is empty")?;
    let present = routes(&instance.expect(&script::get("/openapi.json")).await?);
    let recorded = routes(&release.json("openapi.json")?);
    found.extend(
        recorded
            .difference(&present)
            .map(|it| format!("{it} is gone")),
    );
    Ok(found)
}

/// Each method of each path, alone and with each of its query parameters and headers.
fn routes(openapi: &Value) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (path, methods) in openapi["paths"].as_object().into_iter().flatten() {
        for (method, operation) in methods.as_object().into_iter().flatten() {
            let route = format!("{} {path}", method.to_uppercase());
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            let parameters = parameters.filter(|parameter| parameter["in"] != "path");
            found.extend(parameters.map(|it| format!("{route} with {}", it["name"])));
            found.insert(route);
        }
    }
    found
}

/// Stores data with the `stock` of a release, and records its answers about that data.
pub async fn record(release: &Release, servers: Servers, stock: &Path) -> anyhow::Result<()> {
    let site = Site::start(servers).await?;
    let (offer, cursor) = fill(&site, stock).await?;
    site.save(release).await?;
    release.write_lines("openapi.json", &[&offer.openapi])?;

    // The conversation begins as a replay does: with the saved files.
    let site = Site::restore(servers, release).await?;
    let mut lines = Vec::new();
    for (repository, as_stored, requests) in [
        ("redlock", true, script::questions(&cursor)),
        ("redlock", false, script::changes()),
        ("resident", false, script::about_residents()),
    ] {
        site.forget_leases().await?;
        let instance = site.serve(stock, &["--repository", repository]).await?;
        let start = repository.to_owned();
        lines.push(Line::Start { start, as_stored });
        for request in offer.fit(requests) {
            let answer = instance.ask(&request).await?;
            lines.push(Line::Exchange { request, answer });
        }
    }
    release.write_lines(&file(servers), &lines)
}

/// Stores the data. Returns what the release offers, and a cursor from the middle of the log.
async fn fill(site: &Site, stock: &Path) -> anyhow::Result<(Offer, String)> {
    let instance = site.serve(stock, &[]).await?;
    let openapi = instance.expect(&script::get("/openapi.json")).await?;
    let offer = Offer { openapi };
    offer.store(&instance, script::pruned()).await?;
    // The command takes whole seconds.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let now = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
    let prune = ["logs", "prune", "--before", &now];
    let pruned = site.run(stock, &prune).await?;
    ensure!(pruned.status.success(), "{pruned:?}");

    offer.store(&instance, script::before_cursor()).await?;
    let has_expired = async || {
        let holds = instance.get("/v1/orders/expired/holds").await;
        holds.is_ok_and(|holds| holds["body"]["items"][0]["state"] == "expired")
    };
    testkit::eventually(PATIENCE, has_expired).await;
    let changes = instance.get("/v1/changes").await?;
    let cursor = changes["body"]["next_cursor"].as_str().unwrap_or_default();
    offer.store(&instance, script::after_cursor()).await?;
    drop(instance);

    site.forget_leases().await?;
    let flags = ["--repository", "resident", "--resident-lag", "600"];
    let instance = site.serve(stock, &flags).await?;
    offer.store(&instance, script::waiting()).await?;
    Ok((offer, cursor.to_owned()))
}

/// What a release describes. Its refusal of anything else is no promise.
struct Offer {
    openapi: Value,
}

impl Offer {
    /// The requests without the routes, parameters and fields that the release does not have.
    fn fit(&self, mut requests: Vec<Value>) -> Vec<Value> {
        let description = self.openapi.to_string();
        requests.retain(|request| {
            let path = request["path"].as_str().unwrap_or_default();
            let (path, query) = path.split_once('?').unwrap_or((path, ""));
            let subject = path.split('/').nth(2).unwrap_or_default();
            let mut names = query.split('&').filter_map(|pair| pair.split_once('='));
            description.contains(&format!("\"/v1/{subject}"))
                && names.all(|(name, _)| description.contains(&format!("\"name\":\"{name}\"")))
        });
        let schemas = self.openapi["components"]["schemas"].as_object();
        let bodies = schemas
            .into_iter()
            .flatten()
            .map(|(_, it)| &it["properties"]);
        // Answers have a `version` in every release, so only the schemas of requests count.
        let bodies: Vec<_> = bodies.filter(|it| it.get("id").is_none()).collect();
        for body in requests
            .iter_mut()
            .filter_map(|it| it.get_mut("body")?.as_object_mut())
        {
            body.retain(|field, _| bodies.iter().any(|it| it.get(field).is_some()));
        }
        requests
    }

    async fn store(&self, instance: &Instance, requests: Vec<Value>) -> anyhow::Result<()> {
        for request in self.fit(requests) {
            instance.expect(&request).await?;
        }
        Ok(())
    }
}
