-- The instances that take forwarded requests. The owner of a lease names an instance, and its row says where it listens.
--
-- Nothing here is secret. An instance proves who it is with its private key, which never leaves its memory.
CREATE TABLE stock_instances (
    -- Ed25519, in hexadecimal digits. Each start makes a new one.
    public_key  TEXT NOT NULL PRIMARY KEY,
    -- HOST:PORT.
    address     TEXT NOT NULL,
    -- The SHA-256 of its TLS certificate, in hexadecimal digits. NULL for plain HTTP.
    certificate TEXT,
    -- UTC. A running instance renews its row, and deletes those that were not renewed for long.
    renewed_at  TEXT NOT NULL
) STRICT;
