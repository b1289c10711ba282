//! Turns the questions of buyers into requests of the library.

use anyhow::bail;
use stock::domain::operation::{Id, Quantity, StockKey};
use stock::domain::request::{Change, ExpiresIn, OrderId, Request, RequestId};
use stock::internals::domain::{OrderLine, OrderRequest, Verb};

use super::orders::{Line, Part, WholeOrder};

pub(super) fn basket(id: &str, parts: &[Part]) -> anyhow::Result<Request> {
    let changes = parts.iter().map(change).collect::<Result<Vec<_>, _>>()?;
    Ok(Request::batch(changes).id(RequestId::new(id)?))
}

fn change(part: &Part) -> anyhow::Result<Change> {
    let key = StockKey::new(part.key.variant, part.key.warehouse)?;
    let quantity = Quantity::new(part.quantity)?;
    let mut change = match part.operation.as_str() {
        "remove" => Change::remove(key, quantity),
        operation => Change::new(key, operation.parse()?, quantity),
    };
    change.order_id = part.order.as_deref().map(OrderId::new).transpose()?;
    change.expires_in = part.expires_in.map(ExpiresIn::seconds).transpose()?;
    Ok(change)
}

pub(super) fn order(order: &WholeOrder) -> anyhow::Result<OrderRequest> {
    let expires_in = order.expires_in.map(ExpiresIn::seconds).transpose()?;
    let verb = match (order.verb.as_str(), expires_in) {
        ("lock", _) => Verb::Lock {
            lines: order.lines.iter().map(line).collect::<Result<_, _>>()?,
            expires_in,
        },
        ("extend", Some(expires_in)) => Verb::Extend(expires_in),
        ("reserve", _) => Verb::Reserve,
        ("unlock", _) => Verb::Unlock,
        ("release", _) => Verb::Release,
        ("deduct", _) => Verb::Deduct,
        _ => bail!("an instance is not asked {order:?}"),
    };
    Ok(OrderRequest::new(OrderId::new(&order.order)?, verb).id(RequestId::new(&order.id)?))
}

fn line(line: &Line) -> anyhow::Result<OrderLine> {
    let warehouses: Result<Vec<_>, _> = line.warehouses.iter().copied().map(Id::new).collect();
    let first = OrderLine::new(
        StockKey::new(line.variant, 0)?,
        Quantity::new(line.quantity)?,
    );
    Ok(first
        .warehouses(warehouses?)
        .keep(Quantity::new(line.keep)?))
}
