-- The SKU of a variant. A variant has at most one, and a row never changes.
CREATE TABLE stock_skus (
    -- 1 to 128 bytes, compared byte by byte.
    sku        TEXT    NOT NULL PRIMARY KEY,
    variant_id INTEGER NOT NULL,

    CONSTRAINT stock_skus_variant UNIQUE (variant_id)
) STRICT, WITHOUT ROWID;
