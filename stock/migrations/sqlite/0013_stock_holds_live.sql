-- Finds the open and the lapsed holds of an order without reading its other ones.
CREATE INDEX stock_holds_live ON stock_holds (order_id, lapsed, state);
