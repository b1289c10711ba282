//! Parses a query in which the parameter `sku` may be repeated.

use std::ops::RangeInclusive;

use axum::extract::Query;
use axum::http::Uri;
use serde::de::DeserializeOwned;
use url::form_urlencoded;

use crate::service::problem::Problem;

/// Most SKUs in a query.
pub(in crate::service::api) const MAX_SKUS: usize = 100;

/// Returns the values of `sku`, and the other parameters. `allowed` is the number of SKUs that the route takes.
pub(in crate::service::api) fn skus_and_others<T: DeserializeOwned>(
    uri: &Uri,
    allowed: RangeInclusive<usize>,
) -> Result<(Vec<String>, T), Problem> {
    let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    let (skus, others): (Vec<_>, Vec<_>) = pairs.partition(|(name, _)| name == "sku");
    if !allowed.contains(&skus.len()) {
        let detail = format!("sku: {} values; expected 1 to {MAX_SKUS}", skus.len());
        return Err(Problem::invalid(detail));
    }
    let others = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(others)
        .finish();
    let others = Uri::try_from(format!("/?{others}"));
    let others = others.map_err(|error| Problem::invalid(error.to_string()))?;
    let query = Query::try_from_uri(&others);
    let Query(query) = query.map_err(|error| Problem::invalid(error.body_text()))?;
    let skus = skus.into_iter().map(|(_, sku)| sku.into_owned());
    Ok((skus.collect(), query))
}
