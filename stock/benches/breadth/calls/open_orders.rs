//! The paid orders that the shop has while their list is measured.

/// Reserves a unit of every fourth record, in orders of four lines. It writes no log.
pub(super) const PLACE: &str = "
    INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state)
        SELECT id - id % 16, id, variant_id, warehouse_id, 0, 1, 'open' FROM product_stocks WHERE id % 4 = 0;
    UPDATE product_stocks SET available_stock = available_stock - 1, reserved_stock = 1, held_reserved = 1
        WHERE id % 4 = 0;";

/// Undoes [`PLACE`], so that the other rows find the shop as it was.
pub(super) const REMOVE: &str = "
    DELETE FROM stock_holds WHERE state = 'open';
    UPDATE product_stocks SET available_stock = available_stock + 1, reserved_stock = 0, held_reserved = 0
        WHERE id % 4 = 0;";
