-- The customer of an order, and its limits. The first lock with a customer adds a row, and so does each check of a limit.
-- A row never changes. Of two transactions that have read the same rows, the unique keys refuse the slower one.
CREATE TABLE stock_customer_orders (
    order_id   VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    -- Counts the rows of the order: 0, 1, 2, …
    position   BIGINT NOT NULL,
    customer   VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,

    -- All three are NULL if no limit was checked. turn counts the checks of the customer: 1, 2, 3, …
    turn       BIGINT NULL,
    product_id BIGINT NULL,
    -- The limit. The last row of an order and a product has the one that the order keeps.
    most       BIGINT NULL,

    PRIMARY KEY (order_id, position),
    CONSTRAINT stock_customer_orders_turn UNIQUE (customer, turn)
) ENGINE = InnoDB DEFAULT CHARACTER SET = utf8mb4;
