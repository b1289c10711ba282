-- Single numbers that all instances share. A row is written when it is first needed.
--
-- `shared_cache`: when an instance last said that it uses a shared cache, in seconds since 1970.
-- `trial`: when an instance last tried whether commits finish, in microseconds since 1970. Only MySQL and MariaDB have it.
-- `skipped`: the log number that was skipped after the latest loss of changes. Only SQLite has it.
CREATE TABLE stock_facts (
    name   VARCHAR(32) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
    number BIGINT NOT NULL
) ENGINE = InnoDB DEFAULT CHARACTER SET = utf8mb4;
