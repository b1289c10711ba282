-- Finds the open and the lapsed holds of an order without reading its other ones.
ALTER TABLE stock_holds ADD INDEX stock_holds_live (order_id, lapsed, state);
