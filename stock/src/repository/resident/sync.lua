-- Stores newer rows of the database. Removes the orders that it has written or refused, with their
-- pending units.
--
-- KEYS: the stream of orders, the stream of refused orders
-- ARGV: rows [[hash, version, [field, value, …]], …], the channel and the messages for instances
--       that have copies of the records, the reasons of refused orders by id, then the ids of all
--       orders in the order of the stream
-- luacheck: read globals cjson

-- A full server refuses only the first write of a script, and never a removal.
-- No order has this id.
redis.call('XDEL', KEYS[1], '0-1')

for _, row in ipairs(cjson.decode(ARGV[1])) do
  local version = redis.call('HGET', row[1], 'version')
  if version and tonumber(version) < row[2] then redis.call('HSET', row[1], unpack(row[3])) end
end

local reasons, is_settled, units, is_refused = cjson.decode(ARGV[4]), {}, {}, {}
for n = 5, #ARGV do is_settled[ARGV[n]] = true end
-- Another instance may have removed some of them before.
for _, entry in ipairs(ARGV[5] and redis.call('XRANGE', KEYS[1], ARGV[5], ARGV[#ARGV]) or {}) do
  local fields, reason = is_settled[entry[1]] and entry[2] or {}, reasons[entry[1]]
  if reason then redis.call('XADD', KEYS[2], '*', 'reason', reason, unpack(fields)) end
  -- Behind the request and the order: 'hash epoch' and units of each record.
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
    -- The database has other levels than this hash, so the record has to be loaded anew.
    if is_refused[share] then redis.call('HDEL', hash, 'run_id') end
  end
end

-- Last, because a user may lack the permission for the channel.
for _, message in ipairs(cjson.decode(ARGV[3])) do redis.call('PUBLISH', ARGV[2], message) end
