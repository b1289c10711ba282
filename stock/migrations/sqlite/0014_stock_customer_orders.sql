-- The customer of an order, and its limits. The first lock with a customer adds a row, and so does each check of a limit.
-- A row never changes. Of two transactions that have read the same rows, the unique keys refuse the slower one.
CREATE TABLE stock_customer_orders (
    order_id   TEXT    NOT NULL,
    -- Counts the rows of the order: 0, 1, 2, …
    position   INTEGER NOT NULL,
    customer   TEXT    NOT NULL,

    -- All three are NULL if no limit was checked. turn counts the checks of the customer: 1, 2, 3, …
    turn       INTEGER NULL,
    product_id INTEGER NULL,
    -- The limit. The last row of an order and a product has the one that the order keeps.
    most       INTEGER NULL,

    PRIMARY KEY (order_id, position),
    CONSTRAINT stock_customer_orders_turn UNIQUE (customer, turn)
) STRICT;
