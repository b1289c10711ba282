//! Rejects query parameters that were meant for the body, since they have no effect in the URL.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Request;
use serde_json::Value;
use url::form_urlencoded;

use super::idempotency_key::IDEMPOTENCY_KEY_HEADER;
use crate::service::problem::Problem;

/// Lists the fields of a body type that a client might put in the URL by mistake.
pub(in crate::service::api) trait BodyOnlyFields {
    /// Fields of the body or its lines. If one also appears in the URL, its values must match the
    /// body's.
    ///
    /// NOTE: never add to a list once it is released, because existing clients may be sending
    /// parameters with any other name.
    const FIELDS: &[&str];
}

/// The query parameters that share a name with a body field, with their values.
pub(super) struct BodyFieldsInUrl(BTreeMap<&'static str, BTreeSet<String>>);

impl BodyFieldsInUrl {
    /// Collects the parameters, skipping empty values and a `request_id` that matches the
    /// `Idempotency-Key` header.
    pub(super) fn from_request<T: BodyOnlyFields>(request: &Request) -> Self {
        let query = request.uri().query().unwrap_or_default();
        let is_key = |id: &str| {
            request
                .headers()
                .get(IDEMPOTENCY_KEY_HEADER)
                .is_some_and(|key| key == id)
        };
        let mut fields = BTreeMap::<_, BTreeSet<_>>::new();
        for (name, value) in form_urlencoded::parse(query.as_bytes()) {
            if value.is_empty() || (name == "request_id" && is_key(&value)) {
                continue;
            }
            if let Some(field) = T::FIELDS.iter().find(|field| **field == name) {
                fields
                    .entry(*field)
                    .or_default()
                    .insert(without_zero_fraction(&value));
            }
        }
        Self(fields)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Rejects values that the body lacks or contradicts.
    pub(super) fn check_against_body(&self, body: &Value) -> Result<(), Problem> {
        let misplaced: Vec<_> = self
            .0
            .iter()
            .filter(|(name, in_url)| **in_url != field_values(body, name))
            .map(|(name, _)| format!("`{name}`"))
            .collect();
        if misplaced.is_empty() {
            return Ok(());
        }
        Err(Problem::invalid(format!(
            "the URL has {}; send the request's fields in the JSON body instead",
            misplaced.join(", ")
        )))
    }
}

/// Collects a field's values from the body and its lines, formatted as they would appear in a URL.
fn field_values(body: &Value, name: &str) -> BTreeSet<String> {
    let fields = body.as_object().into_iter().flat_map(|body| body.values());
    let lines = fields.filter_map(Value::as_array).flatten();
    let values = lines.chain([body]).filter_map(|object| object.get(name));
    values
        .filter(|value| !value.is_null())
        .map(to_url_text)
        .collect()
}

fn to_url_text(value: &Value) -> String {
    match value {
        Value::String(text) => without_zero_fraction(text),
        _ => without_zero_fraction(&value.to_string()),
    }
}

/// Strips `.0` from a whole number, because some languages write 3 as 3.0.
fn without_zero_fraction(text: &str) -> String {
    let is_number = |digits: &&str| digits.parse::<u64>().is_ok();
    let whole = text.strip_suffix(".0").filter(is_number);
    whole.unwrap_or(text).to_owned()
}
