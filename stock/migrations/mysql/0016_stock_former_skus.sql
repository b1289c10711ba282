-- The SKUs that variants had before they were renamed. They keep naming their variants, whose rows in stock_skus have
-- the present ones.
CREATE TABLE stock_former_skus (
    sku        VARCHAR(128) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL PRIMARY KEY,
    variant_id BIGINT       NOT NULL
) ENGINE = InnoDB DEFAULT CHARACTER SET = utf8mb4;
