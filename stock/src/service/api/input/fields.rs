//! Refuses fields of a body that come as parameters of the URL, where they would have no effect.

use std::any::type_name;
use std::collections::{BTreeMap, BTreeSet};

use axum::http::Uri;
use parking_lot::Mutex;
use serde_json::{Value, json};
use url::form_urlencoded;
use utoipa::ToSchema;

use crate::service::problem::Problem;

/// The field names of each type of body. To make a schema takes longer than a request.
static NAMES: Mutex<BTreeMap<&str, BTreeSet<String>>> = Mutex::new(BTreeMap::new());

/// Refuses parameters that are named like a field of `T` or of its lines. Others are ignored.
pub(super) fn refuse_in_query<T: ToSchema>(uri: &Uri) -> Result<(), Problem> {
    let Some(query) = uri.query() else {
        return Ok(());
    };
    let mut known = NAMES.lock();
    let fields = known.entry(type_name::<T>()).or_insert_with(names::<T>);
    let misplaced: BTreeSet<_> = form_urlencoded::parse(query.as_bytes())
        .filter(|(name, _)| fields.contains(&**name))
        .map(|(name, _)| format!("`{name}`"))
        .collect();
    if misplaced.is_empty() {
        return Ok(());
    }
    let misplaced = Vec::from_iter(misplaced).join(", ");
    Err(Problem::invalid(format!(
        "the URL has {misplaced}: fields of the request belong in the JSON body"
    )))
}

fn names<T: ToSchema>() -> BTreeSet<String> {
    let mut parts = Vec::new();
    T::schemas(&mut parts);
    let mut names = BTreeSet::new();
    add_names(&json!([T::schema(), parts]), &mut names);
    names
}

fn add_names(schema: &Value, names: &mut BTreeSet<String>) {
    if let Some(fields) = schema["properties"].as_object() {
        names.extend(fields.keys().cloned());
    }
    match schema {
        Value::Array(parts) => parts.iter().for_each(|part| add_names(part, names)),
        Value::Object(parts) => parts.values().for_each(|part| add_names(part, names)),
        _ => {}
    }
}
