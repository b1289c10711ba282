-- The change feed needs no table on SQLite: one transaction writes at a time, so the numbers of the log have no gaps.
-- This file keeps the migrations of both kinds of database in step.
SELECT 1;
