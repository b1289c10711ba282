-- Promises the units of an order and adds the order to the stream, or does nothing.
--
-- KEYS: the stream of orders, the known request ids, then the hash of each record
-- ARGV: run_id of this server, most orders in the stream, request id, the order, then epoch and
--       units of each record
-- Returns 'known', 'full', 'unusable' (a record has to be loaded), or 'placed' or 'short' (too few
-- units), and the fields of each record as they were before.

if redis.call('ZSCORE', KEYS[2], ARGV[3]) then return {'known', {}} end
local waiting = redis.call('XLEN', KEYS[1])
if waiting >= tonumber(ARGV[2]) then return {'full', {}} end

local word, records, shares = 'placed', {}, {}
for n = 3, #KEYS do
  local epoch, units = ARGV[2 * n - 1], ARGV[2 * n]
  local record = redis.call('HMGET', KEYS[n], 'run_id', 'epoch', 'pending', 'id', 'product_id',
    'stock', 'available_stock', 'locked_stock', 'reserved_stock', 'version')
  if record[1] ~= ARGV[1] or record[2] ~= epoch then return {'unusable', {}} end
  if tonumber(record[7]) - tonumber(record[3]) < tonumber(units) then word = 'short' end
  records[n - 2], shares[2 * n - 5], shares[2 * n - 4] = record, KEYS[n] .. ' ' .. epoch, units
end
if word == 'short' then return {word, records} end

-- First, because it is what a server without memory refuses.
local id = redis.call('XADD', KEYS[1], '*', 'request', ARGV[3], 'order', ARGV[4], unpack(shares))
redis.call('ZADD', KEYS[2], string.match(id, '^%d+'), ARGV[3])
redis.call('ZREMRANGEBYRANK', KEYS[2], 0, -1 - math.max(500000, waiting + 1))
for n = 3, #KEYS do redis.call('HINCRBY', KEYS[n], 'pending', ARGV[2 * n]) end
return {word, records}
