-- The SKU of a variant. A variant has at most one, and a row never changes.
CREATE TABLE stock_skus (
    -- 1 to 128 bytes. The collation ignores trailing spaces only, and no SKU has any. So it compares byte by byte.
    sku        VARCHAR(128) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL PRIMARY KEY,
    variant_id BIGINT       NOT NULL,

    CONSTRAINT stock_skus_variant UNIQUE (variant_id)
) ENGINE = InnoDB DEFAULT CHARACTER SET = utf8mb4;
