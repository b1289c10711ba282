-- What the log keeps of a change beside its operation. Most changes have none of it.
--
-- reason: why the change was made. reference: the number of a document. asked: what the request asked for, where the
-- operation does not show it, such as `remove`; a request that comes again is compared with it.
--
-- Nullable columns at the end of the table are added instantly, without copying it.
ALTER TABLE product_stock_logs
    ADD COLUMN reason    VARCHAR(32)  CHARACTER SET utf8mb4 NULL,
    ADD COLUMN reference VARCHAR(64)  CHARACTER SET utf8mb4 NULL,
    ADD COLUMN asked     VARCHAR(400) CHARACTER SET ascii NULL;
