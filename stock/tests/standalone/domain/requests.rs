//! Invalid parts of requests.

use stock::{Id, OrderId, Quantity, RequestId};

/// Invalid quantities and ids are refused without asking the database. The message quotes only a
/// few characters of them.
#[test]
fn oversized_quantities_and_ids_are_rejected_and_long_ids_are_not_echoed() {
    assert!(Quantity::new(1 << 53).is_err() && Id::new(1 << 63).is_err());
    assert!(Quantity::new((1 << 53) - 1).is_ok() && Id::new((1 << 63) - 1).is_ok());
    let large = "x".repeat(100_000);
    for error in [
        RequestId::new(&large).unwrap_err(),
        OrderId::new(&large).unwrap_err(),
    ] {
        assert_eq!(error.code(), "invalid_request");
        assert!(format!("{error} {error:?}").len() < 300);
    }
}
