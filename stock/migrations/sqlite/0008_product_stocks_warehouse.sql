-- Lists the records of a warehouse page by page.
CREATE INDEX product_stocks_warehouse ON product_stocks (warehouse_id, id);
