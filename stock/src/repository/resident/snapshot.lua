-- Reads a record and all orders at one moment. A full server would refuse to do so in MULTI.
--
-- KEYS: the hash of the record, the stream of orders
-- ARGV: the fields of the record

return {redis.call('HMGET', KEYS[1], unpack(ARGV)), redis.call('XRANGE', KEYS[2], '-', '+')}
