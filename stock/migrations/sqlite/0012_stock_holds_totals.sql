-- What has become of the units of a hold.
--
-- shipped, cancelled, refunded, expired, returned: the totals of deduct, unlock, release, expiry and returns.
-- lost: expired units that were not locked again in this record.
-- replaced: lost units of the variant's other holds that were locked again in this record.
-- counted_at: the updated_at for which those seven numbers are right. Older versions set only updated_at.
-- ordered: the total of all locks that are known.
-- placed: 0 until a lock of the whole order has written the hold. That fixes the order's customer.
ALTER TABLE stock_holds ADD COLUMN shipped INTEGER NOT NULL DEFAULT 0;
ALTER TABLE stock_holds ADD COLUMN cancelled INTEGER NOT NULL DEFAULT 0;
ALTER TABLE stock_holds ADD COLUMN refunded INTEGER NOT NULL DEFAULT 0;
ALTER TABLE stock_holds ADD COLUMN expired INTEGER NOT NULL DEFAULT 0;
ALTER TABLE stock_holds ADD COLUMN returned INTEGER NOT NULL DEFAULT 0;
ALTER TABLE stock_holds ADD COLUMN lost INTEGER NOT NULL DEFAULT 0;
ALTER TABLE stock_holds ADD COLUMN replaced INTEGER NOT NULL DEFAULT 0;
ALTER TABLE stock_holds ADD COLUMN ordered INTEGER NOT NULL DEFAULT 0;
ALTER TABLE stock_holds ADD COLUMN placed INTEGER NOT NULL DEFAULT 1;
ALTER TABLE stock_holds ADD COLUMN counted_at TEXT NULL;
