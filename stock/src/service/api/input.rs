//! Parses requests: bodies, paths and parameters. The types for paths and parameters also describe
//! them in OpenAPI.

mod body;
mod bounded;
mod idempotency_key;

use std::ops::RangeInclusive;

use axum::extract::{FromRequestParts, Path, Query};
use axum::http::Uri;
use axum::http::request::Parts;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use url::form_urlencoded;
use utoipa::IntoParams;

pub(super) use self::body::{Body, LineCount};
pub(super) use self::bounded::{BoundedList, ListElement};
pub(super) use self::idempotency_key::{IdempotencyHeaders, IdempotencyKey};
use crate::domain::operation::{Id, StockKey};
use crate::service::app::App;
use crate::service::problem::Problem;
use crate::store::{MAX_PAGE, PageSize};

/// The maximum number of SKUs in one query string.
pub(super) const MAX_SKUS_PER_QUERY: usize = 100;

/// The name of a repeatable parameter, and how many values the route accepts for it.
pub(super) type RepeatedParameter = (&'static str, RangeInclusive<usize>);

/// Like axum's `Path` extractor, but rejects invalid parameters with a [`Problem`].
pub(super) struct PathParams<T>(pub(super) T);

impl<T: DeserializeOwned + Send> FromRequestParts<App> for PathParams<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Problem> {
        let found = Path::from_request_parts(parts, app).await;
        found
            .map(|Path(found)| Self(found))
            .map_err(|error| Problem::invalid(error.body_text()))
    }
}

/// Like axum's `Query` extractor, but rejects invalid parameters with a [`Problem`].
pub(super) struct QueryParams<T>(pub(super) T);

impl<T: DeserializeOwned> FromRequestParts<App> for QueryParams<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &App) -> Result<Self, Problem> {
        let found = Query::try_from_uri(&parts.uri);
        found
            .map(|Query(found)| Self(found))
            .map_err(|error| Problem::invalid(error.body_text()))
    }
}

/// The key of a record.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct RecordPath {
    #[param(value_type = u64, maximum = 9_223_372_036_854_775_807_u64, example = 1)]
    #[serde(deserialize_with = "variant_in_path")]
    variant_id: Id,
    /// 0 is the default warehouse.
    #[param(value_type = u64, maximum = 9_223_372_036_854_775_807_u64, example = 0)]
    #[serde(deserialize_with = "id")]
    warehouse_id: Id,
}

impl RecordPath {
    pub(super) fn key(&self) -> StockKey {
        StockKey {
            variant_id: self.variant_id,
            warehouse_id: self.warehouse_id,
        }
    }
}

/// The page of a list.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct PageQuery {
    /// The `next_cursor` of the previous page.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    pub(super) cursor: Option<Id>,
    /// The maximum number of results per page. Defaults to 100.
    #[param(value_type = Option<u32>, minimum = 1, maximum = 1000, example = 100)]
    #[serde(default, deserialize_with = "limit")]
    pub(super) limit: PageSize,
}

/// Parses an id.
pub(super) fn id<'de, D: Deserializer<'de>, T: From<Id>>(deserializer: D) -> Result<T, D::Error> {
    parse_id(&String::deserialize(deserializer)?)
        .map(T::from)
        .map_err(D::Error::custom)
}

/// Parses the variant id in a path. Clients may try a SKU there, so the error says where to send
/// one instead.
pub(super) fn variant_in_path<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Id, D::Error> {
    id(deserializer).map_err(|error| {
        D::Error::custom(format!(
            "variant_id: {error}; for a SKU, use GET /v1/stocks?sku=… or POST /v1/operations"
        ))
    })
}

/// Parses 1 to 1000 ids, separated by commas.
pub(super) fn ids<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<Id>>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let ids: Vec<_> = text
        .split(',')
        .map(parse_id)
        .collect::<Result<_, _>>()
        .map_err(D::Error::custom)?;
    if ids.len() > MAX_PAGE as usize {
        return Err(D::Error::custom(format!(
            "expected 1 to {MAX_PAGE} numbers"
        )));
    }
    Ok(Some(ids))
}

/// Parses the size of a page.
pub(super) fn limit<'de, D: Deserializer<'de>>(deserializer: D) -> Result<PageSize, D::Error> {
    let limit = parse_id(&String::deserialize(deserializer)?)
        .ok()
        .and_then(|limit| u32::try_from(limit.get()).ok())
        .filter(|limit| (1..=MAX_PAGE).contains(limit));
    limit
        .map(PageSize::clamped)
        .ok_or_else(|| D::Error::custom(format!("expected 1 to {MAX_PAGE}")))
}

/// Parses an id made up of digits only. `str::parse` alone would also accept a sign.
pub(super) fn parse_id(text: &str) -> Result<Id, String> {
    let number = text
        .parse()
        .ok()
        .filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()));
    let id = number.and_then(|number| Id::new(number).ok());
    id.ok_or_else(|| format!("expected whole numbers from 0 to {}", Id::MAX))
}

/// Returns the values of each `repeated` parameter, and the other parameters.
///
/// An unknown parameter is reported first, because it may be the misspelt name of a missing one.
pub(super) fn parse_query_with_lists<T: DeserializeOwned, const N: usize>(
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

#[cfg(test)]
mod tests {
    use super::*;

    fn parameters(query: &str) -> Result<PageQuery, String> {
        let uri = format!("/?{query}").parse().unwrap();
        Query::try_from_uri(&uri)
            .map(|Query(found)| found)
            .map_err(|error| error.body_text())
    }

    #[test]
    fn unknown_duplicate_and_invalid_query_parameters_are_rejected() {
        let error = parameters("b=1").unwrap_err();
        assert!(
            error.contains("`b`") && error.contains("`cursor`"),
            "{error}"
        );
        assert!(parameters("cursor=1&cursor=1").is_err());
        assert_eq!(parameters("cursor=7").unwrap().cursor.map(Id::get), Some(7));
        for wrong in ["", "%2B1", "-1", "1.0", "9223372036854775808", "%20"] {
            let error = parameters(&format!("cursor={wrong}"))
                .err()
                .unwrap_or_default();
            assert!(
                error.contains("cursor: expected whole numbers"),
                "{wrong}: {error}"
            );
        }
        for wrong in ["limit=0", "limit=1001", "limit=x"] {
            assert!(parameters(wrong).is_err(), "{wrong}");
        }
    }
}
