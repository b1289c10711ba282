//! What the token of each scope may do.

use serde_json::Value;

use super::orders::whole;
use super::{basket, change, create, get, order, with_header};
use crate::site::{SCOPES, token_of};

/// Each scope sends the same requests. Those that it may send are reads, retries or refused.
pub(super) fn questions() -> Vec<Value> {
    let requests = [
        get("/v1/stocks/3/0"),
        get("/v1/stocks/3/0/logs?limit=1"),
        get("/v1/orders/open"),
        get("/v1/orders/open/holds"),
        get("/v1/requests/open-lock"),
        get("/v1/changes"),
        order("open-lock", "1/0/lock", 3, "open"),
        whole("unknown", "reserve"),
        change("refused", "3/0/remove", 99),
        basket("refused", "remove", "refused", &[(3, 99)]),
        create("1/5", 7, 20),
    ];
    let mut scoped = Vec::new();
    for scope in SCOPES {
        let bearer = format!("Bearer {}", token_of(scope));
        let send = |request| with_header(request, "Authorization", &bearer);
        scoped.extend(requests.clone().map(send));
    }
    scoped
}
