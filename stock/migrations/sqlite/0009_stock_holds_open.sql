-- Lists the open holds of a record without reading its closed ones.
CREATE INDEX stock_holds_open ON stock_holds (stock_id, id) WHERE state = 'open';
