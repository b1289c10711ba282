//! Reads the holds that the requests of a transaction need. Their rows must be locked before.

use crate::domain::request::Request;
use crate::domain::unit_of_work::UnitOfWork;
use crate::store::{StoreError, Transaction};

/// Adds the holds that changes name, and all holds of whole orders. Requests without an order cost no statement.
pub(super) async fn load(
    transaction: &mut Transaction,
    work: &mut UnitOfWork,
    requests: &[&Request],
) -> Result<(), StoreError> {
    let places = work.needed_holds(requests.iter().copied());
    let mut orders: Vec<_> = requests
        .iter()
        .filter_map(|request| Some(&request.order.as_ref()?.order_id))
        .collect();
    orders.sort_unstable();
    orders.dedup();
    let mut holds = Vec::new();
    if !places.is_empty() {
        holds.extend(transaction.find_holds(&places).await?);
    }
    if !orders.is_empty() {
        holds.extend(transaction.all_holds(&orders).await?);
    }
    holds.into_iter().for_each(|hold| work.put_hold(hold));
    Ok(())
}
