-- Lists the records of a warehouse page by page.
ALTER TABLE product_stocks ADD INDEX product_stocks_warehouse (warehouse_id, id);
