-- The SKUs that variants had before they were renamed. They keep naming their variants, whose rows in stock_skus have
-- the present ones.
CREATE TABLE stock_former_skus (
    sku        TEXT    NOT NULL PRIMARY KEY,
    variant_id INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
