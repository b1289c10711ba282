-- What the log keeps of a change beside its operation. Most changes have none of it.
--
-- reason: why the change was made. reference: the number of a document. asked: what the request asked for, where the
-- operation does not show it, such as `remove`; a request that comes again is compared with it.
ALTER TABLE product_stock_logs ADD COLUMN reason TEXT NULL;
ALTER TABLE product_stock_logs ADD COLUMN reference TEXT NULL;
ALTER TABLE product_stock_logs ADD COLUMN asked TEXT NULL;
