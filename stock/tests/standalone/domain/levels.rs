//! The seven operations, with random levels.

use proptest::prelude::*;
use stock::internals::domain::LevelsError;
use stock::{MAX_INTEGER, Operation, Quantity, StockLevels};

/// Numbers near zero, near the limit, and in between.
fn figure() -> impl Strategy<Value = u64> {
    prop_oneof![0..5u64, 0..=MAX_INTEGER, MAX_INTEGER - 5..=MAX_INTEGER]
}

fn levels() -> impl Strategy<Value = StockLevels> {
    let parts = (figure(), figure(), figure());
    // Most triples of large numbers exceed the limit, so they are reduced.
    parts.prop_map(|(available, locked, reserved)| {
        let available = available.min(MAX_INTEGER);
        let locked = locked.min(MAX_INTEGER - available);
        let reserved = reserved.min(MAX_INTEGER - available - locked);
        StockLevels::new(available, locked, reserved).unwrap()
    })
}

fn operation() -> impl Strategy<Value = Operation> {
    proptest::sample::select(Operation::ALL.as_slice())
}

fn quantity(units: u64) -> Quantity {
    Quantity::new(units).unwrap()
}

/// The expected refusals, written independently of the implementation.
fn expected_refusal(before: StockLevels, operation: Operation, units: u64) -> Option<&'static str> {
    let (available, locked, reserved) = (before.available(), before.locked(), before.reserved());
    let refused = match operation {
        Operation::Reset => (locked + reserved > units, "below_committed"),
        _ if units == 0 => (true, "invalid_quantity"),
        Operation::Lock => (available < units, "insufficient_stock"),
        Operation::Unlock | Operation::Reserve => (locked < units, "insufficient_locked"),
        Operation::Release | Operation::Deduct => (reserved < units, "insufficient_reserved"),
        Operation::Add => (before.stock() + units > MAX_INTEGER, "overflow"),
    };
    refused.0.then_some(refused.1)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_096))]

    #[test]
    fn a_stock_operation_is_rejected_exactly_when_its_precondition_fails(
        before in levels(), operation in operation(), units in figure(),
    ) {
        let code = before.apply(operation, quantity(units)).err().map(|error| error.code().name());
        prop_assert_eq!(code, expected_refusal(before, operation, units));
    }

    #[test]
    fn available_locked_and_reserved_always_sum_to_a_stock_within_the_limit(
        before in levels(), operation in operation(), units in figure(),
    ) {
        if let Ok(after) = before.apply(operation, quantity(units)) {
            let sum = after.available() + after.locked() + after.reserved();
            prop_assert_eq!(after.stock(), sum);
            prop_assert!(after.stock() <= MAX_INTEGER);
        }
    }

    #[test]
    fn only_add_deduct_and_reset_change_the_total_stock(
        before in levels(), operation in operation(), units in figure(),
    ) {
        if let Ok(after) = before.apply(operation, quantity(units)) {
            let expected = match operation {
                Operation::Add => before.stock() + units,
                Operation::Deduct => before.stock() - units,
                Operation::Reset => units,
                _ => before.stock(),
            };
            prop_assert_eq!(after.stock(), expected);
        }
    }

    #[test]
    fn each_operation_moves_its_quantity_between_the_expected_stock_levels(
        before in levels(), operation in operation(), units in figure(),
    ) {
        if let Ok(after) = before.apply(operation, quantity(units)) {
            let moved = |from: u64, to: u64| i128::from(to) - i128::from(from);
            let found = (
                moved(before.available(), after.available()),
                moved(before.locked(), after.locked()),
                moved(before.reserved(), after.reserved()),
            );
            let units = i128::from(units);
            let expected = match operation {
                Operation::Lock => (-units, units, 0),
                Operation::Unlock => (units, -units, 0),
                Operation::Reserve => (0, -units, units),
                Operation::Release => (units, 0, -units),
                Operation::Deduct => (0, 0, -units),
                Operation::Add => (units, 0, 0),
                Operation::Reset => (units - i128::from(before.stock()), 0, 0),
            };
            prop_assert_eq!(found, expected);
        }
    }

    #[test]
    fn opposite_stock_operations_restore_the_original_levels(before in levels(), units in figure()) {
        for (there, back) in [
            (Operation::Lock, Operation::Unlock),
            (Operation::Unlock, Operation::Lock),
        ] {
            if let Ok(after) = before.apply(there, quantity(units)) {
                prop_assert_eq!(after.apply(back, quantity(units)), Ok(before));
            }
        }
        // A refunded unit is available again, and lock and reserve move it back.
        if let Ok(released) = before.apply(Operation::Release, quantity(units)) {
            let again = released
                .apply(Operation::Lock, quantity(units))
                .and_then(|locked| locked.apply(Operation::Reserve, quantity(units)));
            prop_assert_eq!(again, Ok(before));
        }
    }

    #[test]
    fn the_error_of_a_rejected_operation_has_the_actual_levels_and_quantity(
        before in levels(), operation in operation(), units in figure(),
    ) {
        let Err(error) = before.apply(operation, quantity(units)) else { return Ok(()) };
        let true_to = match error {
            LevelsError::InsufficientStock { available, quantity } =>
                (available, quantity) == (before.available(), units),
            LevelsError::InsufficientLocked { locked, quantity } =>
                (locked, quantity) == (before.locked(), units),
            LevelsError::InsufficientReserved { reserved, quantity } =>
                (reserved, quantity) == (before.reserved(), units),
            LevelsError::Overflow { stock, quantity } =>
                (stock, quantity) == (before.stock(), units),
            LevelsError::BelowCommitted { locked, reserved, quantity } =>
                (locked, reserved, quantity) == (before.locked(), before.reserved(), units),
            LevelsError::InvalidQuantity(invalid) =>
                (invalid.quantity, invalid.least) == (0, 1),
        };
        prop_assert!(true_to, "{:?} of {:?}", error, before);
    }

    #[test]
    fn stock_levels_that_do_not_sum_to_the_total_are_rejected(
        stock in figure(), available in figure(), locked in figure(), reserved in figure(),
    ) {
        let read = StockLevels::from_figures(stock, available, locked, reserved);
        let adds_up = available + locked + reserved == stock && stock <= MAX_INTEGER;
        prop_assert_eq!(read.is_some(), adds_up);
    }
}

#[test]
fn stock_levels_that_overflow_are_rejected_without_wrapping_around() {
    assert!(StockLevels::from_figures(1, u64::MAX, 1, 1).is_none());
    assert_eq!(
        StockLevels::new(u64::MAX, u64::MAX, 2).unwrap_err().code(),
        "overflow"
    );
}
