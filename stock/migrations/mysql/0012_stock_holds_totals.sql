-- What has become of the units of a hold.
--
-- shipped, cancelled, refunded, expired, returned: the totals of deduct, unlock, release, expiry and returns.
-- lost: expired units that were not locked again in this record.
-- replaced: lost units of the variant's other holds that were locked again in this record.
-- counted_at: the updated_at for which those seven numbers are right. Older versions set only updated_at.
-- ordered: the total of all locks that are known.
-- placed: 0 until a lock of the whole order has written the hold. That fixes the order's customer.
ALTER TABLE stock_holds
    ADD COLUMN shipped    BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN cancelled  BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN refunded   BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN expired    BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN returned   BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN lost       BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN replaced   BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN ordered    BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN placed     BIGINT NOT NULL DEFAULT 1,
    ADD COLUMN counted_at DATETIME(6) NULL;
