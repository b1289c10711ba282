-- Reads records and all orders at one moment. A full server would refuse to do so in MULTI.
--
-- KEYS: the stream of orders, the hashes of the records
-- ARGV: the fields of a record

local records = {}
for n = 2, #KEYS do
  records[n - 1] = redis.call('HMGET', KEYS[n], unpack(ARGV))
end
return {records, redis.call('XRANGE', KEYS[1], '-', '+')}
