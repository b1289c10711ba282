-- A record's baseline: its version and levels after the newest entry that was pruned. `stock check` compares the record,
-- or its next entry, with them. NULL until a prune sets them. Older versions prune without updating them.
ALTER TABLE product_stocks
    ADD COLUMN baseline_version BIGINT NULL,
    ADD COLUMN baseline_available BIGINT NULL,
    ADD COLUMN baseline_locked BIGINT NULL,
    ADD COLUMN baseline_reserved BIGINT NULL;
