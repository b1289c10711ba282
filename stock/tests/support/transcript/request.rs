//! Sends the requests of a transcript, and compares the responses.

use std::collections::BTreeMap;

use serde_json::{Deserializer, Value, json};
use stock::RequestId;
use testkit::is_like;

use super::shop::{Setup, Shop};
use super::{Mismatch, split_at_arrow};
use crate::support::service::Answer;

/// The value of a header or field that is not there.
const ABSENT: &str = "(absent)";

/// What later requests need from earlier responses.
pub(super) struct Requests {
    setup: Setup,
    captured: BTreeMap<String, Value>,
    /// The first body for each request id.
    first_bodies: BTreeMap<String, Value>,
}

impl Requests {
    pub(super) fn new(setup: Setup) -> Self {
        Self {
            setup,
            captured: BTreeMap::new(),
            first_bodies: BTreeMap::new(),
        }
    }

    pub(super) async fn check(
        &mut self,
        shop: &mut Shop,
        head: &str,
        rest: &[String],
    ) -> Result<(), Mismatch> {
        let text = format!("{head}\n{}", rest.join("\n"));
        let (request, response) = split_at_arrow(&text);
        let answer = self.send(shop, request).await;
        let headers = answer.headers.iter().map(|(name, value)| {
            let value = String::from_utf8_lossy(value.as_bytes());
            (name.to_string(), json!(value))
        });
        let real = json!({
            "status": answer.status, "headers": Value::from_iter(headers), "body": answer.body,
        });
        let id = real["headers"]["stock-request-id"].as_str();
        let id = id.unwrap_or_default();
        for part in self.expected(response, id) {
            if !self.matches(&real, &part) {
                return Err(Mismatch {
                    expected: format!("{response}\n that is: {part}"),
                    real: format!("{} {}\n{}", answer.status, answer.body, real["headers"]),
                });
            }
        }
        if real["headers"]["stock-replayed"] == "false" {
            self.first_bodies.insert(id.to_owned(), answer.body);
        }
        Ok(())
    }

    async fn send(&self, shop: &mut Shop, request: &str) -> Answer {
        let (mut headers, text) = split_off_headers(request);
        let (method, text) = text.split_once(' ').unwrap();
        let (path, body) = text.split_once(' ').unwrap_or((text, ""));
        let path = self.fill(path, |value| {
            value.as_str().map_or(value.to_string(), str::to_owned)
        });
        let body = self.fill(body.trim(), Value::to_string);
        let new_id = RequestId::generate();
        let needs_id = method == "POST" && !body.contains("\"request_id\"");
        let defaults = [
            ("content-type", "application/json", method != "GET"),
            ("idempotency-key", new_id.as_str(), needs_id),
        ];
        for (name, value, is_needed) in defaults {
            if is_needed && headers.iter().all(|(given, _)| *given != name) {
                headers.push((name, value));
            }
        }
        let mut request = shop.client().await.ask(method.parse().unwrap(), &path);
        for (name, value) in headers.into_iter().filter(|(_, value)| *value != ABSENT) {
            request = request.header(name, value);
        }
        let answer = Answer::of(request.body(body).send().await.unwrap()).await;
        shop.settle().await;
        answer
    }

    /// The parts that the whole response must have.
    fn expected(&self, response: &str, request_id: &str) -> Vec<Value> {
        let (headers, text) = split_off_headers(response);
        let text = self.fill(&text, Value::to_string);
        let (words, values) = text.split_at(text.find(['"', '{']).unwrap_or(text.len()));
        let mut words = words.split_whitespace();
        let status: u16 = words.next().expect("a status after `->`").parse().unwrap();
        let mut parts = vec![json!({"status": status, "headers": Value::from_iter(headers)})];
        match words.next() {
            Some("replayed") => {
                let first = self.first_bodies.get(request_id).cloned();
                let mut first = first.unwrap_or(json!("the body of an earlier response"));
                if self.setup.is_resident() {
                    forget_versions(&mut first);
                }
                parts.push(json!({"headers": {"stock-replayed": "true"}, "body": first}));
                parts.push(json!({"body": {"replayed": true, "holds": "=holds"}}));
            }
            Some(code) => parts.push(problem(status, code)),
            None if values.contains("\"replayed\"") => {}
            None => parts.push(json!({"body": {"replayed": ABSENT}})),
        }
        assert_eq!(words.next(), None, "not an expectation, in {response}");
        for value in Deserializer::from_str(values).into_iter::<Value>() {
            parts.push(match value.expect("JSON after the status") {
                Value::String(detail) => json!({"body": {"detail": detail}}),
                fields => json!({"body": fields}),
            });
        }
        parts
    }

    /// Whether `real` has the expected fields, and lists of the same length. Captures values.
    fn matches(&mut self, real: &Value, expected: &Value) -> bool {
        match (real, expected) {
            (Value::Object(real), Value::Object(fields)) => {
                fields.iter().all(|(name, field)| match real.get(name) {
                    Some(real) => self.matches(real, field),
                    None => field == ABSENT,
                })
            }
            (Value::Array(real), Value::Array(items)) => {
                let mut pairs = real.iter().zip(items);
                real.len() == items.len() && pairs.all(|(real, item)| self.matches(real, item))
            }
            (_, Value::String(text)) if let Some(name) = text.strip_prefix('=') => {
                self.captured.insert(name.to_owned(), real.clone());
                !real.is_null()
            }
            (Value::String(real), Value::String(text)) => is_like(real, text),
            _ => real == expected,
        }
    }

    /// Replaces each `$NAME` by its captured value, longer names first.
    fn fill(&self, text: &str, show: fn(&Value) -> String) -> String {
        let values = self.captured.iter().rev();
        let filled = values.fold(text.to_owned(), |text, (name, value)| {
            text.replace(&format!("${name}"), &show(value))
        });
        assert!(!filled.contains('$'), "an unknown name in {filled}");
        filled
    }
}

/// What every error response has.
fn problem(status: u16, code: &str) -> Value {
    json!({
        "headers": {
            "content-type": "application/problem+json",
            "x-request-id": "…",
            "retry-after": if status == 503 { "…" } else { ABSENT },
        },
        "body": {"code": code, "status": status, "type": "…", "title": "…", "detail": "…"},
    })
}

/// Returns the lines of the form `name: value`, and the other lines as one.
fn split_off_headers(text: &str) -> (Vec<(&str, &str)>, String) {
    let (mut headers, mut others) = (Vec::new(), Vec::new());
    for line in text.lines() {
        match line.split_once(':') {
            Some((name, value)) if name.bytes().all(|b| b == b'-' || b.is_ascii_lowercase()) => {
                headers.push((name, value.trim()));
            }
            _ => others.push(line),
        }
    }
    (headers, others.join(" "))
}

/// The first response to a lock that Redis has accepted has the version from before the lock.
fn forget_versions(body: &mut Value) {
    match body {
        Value::Object(fields) => {
            fields.remove("version");
            fields.values_mut().for_each(forget_versions);
        }
        Value::Array(items) => items.iter_mut().for_each(forget_versions),
        _ => {}
    }
}
