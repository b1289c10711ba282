//! Parses a query in which some parameters may be repeated.

use std::ops::RangeInclusive;

use axum::extract::Query;
use axum::http::Uri;
use serde::de::DeserializeOwned;
use url::form_urlencoded;

use crate::service::problem::Problem;

/// The maximum number of SKUs in one query string.
pub(in crate::service::api) const MAX_SKUS: usize = 100;

/// The name of a repeatable parameter, and how many values the route accepts for it.
pub(in crate::service::api) type RepeatedParameter = (&'static str, RangeInclusive<usize>);

/// Returns the values of each `repeated` parameter, and the other parameters.
///
/// An unknown parameter is reported first, because it may be the misspelt name of a missing one.
pub(in crate::service::api) fn parse_query_with_lists<T: DeserializeOwned, const N: usize>(
    uri: &Uri,
    repeated: &[RepeatedParameter; N],
) -> Result<([Vec<String>; N], T), Problem> {
    let mut lists = [const { Vec::new() }; N];
    let mut others = form_urlencoded::Serializer::new(String::new());
    for (name, value) in form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
        if let Some(list) = repeated.iter().position(|(known, _)| *known == name) {
            lists[list].push(value.into_owned());
        } else {
            others.append_pair(&name, &value);
        }
    }
    let others = Uri::try_from(format!("/?{}", others.finish()));
    let others = others.map_err(|error| Problem::invalid(error.to_string()))?;
    let query = Query::try_from_uri(&others);
    let Query(query) = query.map_err(|error| Problem::invalid(error.body_text()))?;
    for ((name, allowed), values) in repeated.iter().zip(&lists) {
        if !allowed.contains(&values.len()) {
            let (count, most) = (values.len(), allowed.end());
            let detail = format!("{name}: {count} values; expected 1 to {most}");
            return Err(Problem::invalid(detail));
        }
    }
    Ok((lists, query))
}
