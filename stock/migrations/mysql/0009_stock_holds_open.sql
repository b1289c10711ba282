-- Lists the open holds of a record without reading its closed ones.
ALTER TABLE stock_holds ADD INDEX stock_holds_open (stock_id, state, id);
