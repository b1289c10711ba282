-- Stores newer rows of the database. Removes the orders that it has written or refused, with their
-- pending units.
--
-- KEYS: the stream of orders, the stream of refused orders
-- ARGV: rows [[hash, version, [field, value, …]], …], the channel and the messages for instances
--       that have copies of the records, the reasons of refused orders by id, then the ids of all
--       orders in the order of the stream
-- luacheck: read globals cjson

-- A Redis that is out of memory rejects a script only at its first write, and always allows a
-- deletion. So begin by deleting an id that no order has, which lets the later writes through.
redis.call('XDEL', KEYS[1], '0-1')

for _, row in ipairs(cjson.decode(ARGV[1])) do
  local version = redis.call('HGET', row[1], 'version')
  if version and tonumber(version) < row[2] then redis.call('HSET', row[1], unpack(row[3])) end
end

local reasons, is_settled, units, is_refused = cjson.decode(ARGV[4]), {}, {}, {}
for n = 5, #ARGV do is_settled[ARGV[n]] = true end
-- Sum the units of only those orders that are still in the stream. Another instance may have
-- removed some already, and their units must not be subtracted twice.
for _, entry in ipairs(ARGV[5] and redis.call('XRANGE', KEYS[1], ARGV[5], ARGV[#ARGV]) or {}) do
  local fields, reason = is_settled[entry[1]] and entry[2] or {}, reasons[entry[1]]
  if reason then redis.call('XADD', KEYS[2], '*', 'reason', reason, unpack(fields)) end
  -- Fields 1 to 4 hold the request id and the order. A pair for each record follows: the name
  -- '<hash> <epoch>', and the ordered units.
  for n = 5, #fields, 2 do
    local share = fields[n]
    units[share] = (units[share] or 0) + (tonumber(fields[n + 1]) or 0)
    is_refused[share] = is_refused[share] or reason
  end
end
if ARGV[5] then redis.call('XDEL', KEYS[1], unpack(ARGV, 5)) end

for share, sum in pairs(units) do
  local hash, epoch = string.match(share, '^(%S+) (%d+)$')
  if hash and redis.call('HGET', hash, 'epoch') == epoch then
    redis.call('HINCRBY', hash, 'pending', string.format('%.0f', 0 - sum))
    -- If the database has rejected an order that Redis accepted, the two disagree on the stock.
    -- Delete `run_id`, so that the next order loads the record from the database again.
    if is_refused[share] then redis.call('HDEL', hash, 'run_id') end
  end
end

-- Publish last. If the Redis user may not use the channel, the script fails here, and the changes
-- above stay.
for _, message in ipairs(cjson.decode(ARGV[3])) do redis.call('PUBLISH', ARGV[2], message) end
