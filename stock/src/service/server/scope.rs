//! Defines what each token scope allows. Anything not listed here requires `admin`.

use axum::extract::{MatchedPath, Request};
use axum::http::Method;

use crate::domain::code::Code;
use crate::service::problem::Problem;
use crate::settings::Scope;

/// The routes that `read` and `order` tokens may GET.
const READ_SCOPE_GET_ROUTES: [&str; 3] = [
    "/v1/levels",
    "/v1/stocks",
    "/v1/stocks/{variant_id}/{warehouse_id}",
];

/// The additional routes that `order` tokens may GET.
const ORDER_SCOPE_EXTRA_GET_ROUTES: [&str; 5] = [
    "/v1/orders",
    "/v1/orders/{order_id}",
    "/v1/stocks/{variant_id}/{warehouse_id}/holds",
    "/v1/orders/{order_id}/holds",
    "/v1/requests/{request_id}",
];

/// The operations that `order` may apply.
const ORDER_SCOPE_OPERATIONS: [&str; 6] =
    ["lock", "unlock", "reserve", "release", "deduct", "extend"];

/// Checks the method and the route of a request. [`check_basket_operations`] checks its body.
pub(in crate::service) fn check_route(scope: Scope, request: &Request) -> Result<(), Problem> {
    let route = request.extensions().get::<MatchedPath>();
    let route = route.map_or("", MatchedPath::as_str);
    let method = request.method();
    let path = request.uri().path();
    let is_get = method == Method::GET || method == Method::HEAD;
    let is_allowed = match scope {
        Scope::Admin => true,
        Scope::Monitor => is_get,
        Scope::Read => is_get && READ_SCOPE_GET_ROUTES.contains(&route),
        Scope::Order if is_get => {
            READ_SCOPE_GET_ROUTES.contains(&route) || ORDER_SCOPE_EXTRA_GET_ROUTES.contains(&route)
        }
        Scope::Order => method == Method::POST && is_order_scope_post_route(route, path),
    };
    if is_allowed {
        return Ok(());
    }
    Err(forbidden_problem(scope, &format!("{method} {path}")))
}

/// Checks the operation of each line of a basket.
pub(in crate::service) fn check_basket_operations<'a>(
    scope: Scope,
    operations: impl Iterator<Item = &'a str>,
) -> Result<(), Problem> {
    for (index, operation) in operations.enumerate() {
        let is_allowed = match scope {
            Scope::Admin => true,
            Scope::Order => ORDER_SCOPE_OPERATIONS.contains(&operation),
            Scope::Read | Scope::Monitor => false,
        };
        if !is_allowed {
            let line = format!("`{operation}` in operations[{index}]");
            return Err(forbidden_problem(scope, &line).with_line(index + 1));
        }
    }
    Ok(())
}

fn is_order_scope_post_route(route: &str, path: &str) -> bool {
    if route == "/v1/operations" {
        return true;
    }
    let Some((subject, _)) = route.rsplit_once('/') else {
        return false;
    };
    let subjects = [
        "/v1/stocks/{variant_id}/{warehouse_id}",
        "/v1/orders/{order_id}",
    ];
    let operation = path.rsplit('/').next().unwrap_or_default();
    let only_for_orders = [
        "/v1/orders/{order_id}/cancel",
        "/v1/orders/{order_id}/return",
    ];
    only_for_orders.contains(&route)
        || (subjects.contains(&subject) && ORDER_SCOPE_OPERATIONS.contains(&operation))
}

fn forbidden_problem(scope: Scope, request: &str) -> Problem {
    let allowed = match scope {
        Scope::Read => "read and list records".to_owned(),
        Scope::Order => format!(
            "read records, orders, holds and earlier requests, cancel and return orders, and {}",
            ORDER_SCOPE_OPERATIONS.join(", ")
        ),
        Scope::Monitor => "send GET requests".to_owned(),
        Scope::Admin => "do everything".to_owned(),
    };
    let detail = format!("{request} is forbidden: a token with the scope `{scope}` may {allowed}");
    Problem::new(Code::Forbidden, detail)
}
