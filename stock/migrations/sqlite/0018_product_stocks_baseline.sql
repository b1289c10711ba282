-- A record's baseline: its version and levels after the newest entry that was pruned. `stock check` compares the record,
-- or its next entry, with them. NULL until a prune sets them. Older versions prune without updating them.
ALTER TABLE product_stocks ADD COLUMN baseline_version INTEGER NULL;
ALTER TABLE product_stocks ADD COLUMN baseline_available INTEGER NULL;
ALTER TABLE product_stocks ADD COLUMN baseline_locked INTEGER NULL;
ALTER TABLE product_stocks ADD COLUMN baseline_reserved INTEGER NULL;
