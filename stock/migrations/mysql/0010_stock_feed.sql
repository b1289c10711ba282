-- What the change feed knows about the numbers of the log. It has two rows, which are written when they are first needed.
-- Sets of numbers are written like cursors: `1200,1187-1190` is all numbers up to 1200, except for 1187 to 1190.
CREATE TABLE stock_feed (
    -- `head`: each of its numbers has a committed entry, or will never have one.
    -- `pruned`: the entries with its numbers were deleted, or may have been.
    name     VARCHAR(16)    CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
    numbers  VARCHAR(30000) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT '0',
    -- For `pruned`: the numbers below the oldest entry that are accounted for, as pruned or as never used.
    checked  VARCHAR(30000) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT '0',
    -- For `pruned`: how many deleted entries are accounted for.
    removed  BIGINT NOT NULL DEFAULT 0,
    -- Raised by every write.
    revision BIGINT NOT NULL DEFAULT 0
) ENGINE = InnoDB DEFAULT CHARACTER SET = utf8mb4;
