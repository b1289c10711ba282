-- Stores newer rows of the database. Removes the orders that it has written or refused, with their
-- pending units.
--
-- KEYS: the stream of orders, the stream of refused orders
-- ARGV: rows   [[hash, version, [[field, value], …]], …]
--       orders [[id in the stream, why it was refused or ''], …]
--       channel and messages for instances that have copies of the records
-- luacheck: read globals cjson

-- A full server refuses only the first write of a script, and never a removal.
-- No order has this id.
redis.call('XDEL', KEYS[1], '0-1')

for _, row in ipairs(cjson.decode(ARGV[1])) do
  local version = redis.call('HGET', row[1], 'version')
  local is_newer = version and tonumber(version) < row[2]
  for _, field in ipairs(is_newer and row[3] or {}) do
    redis.call('HSET', row[1], field[1], field[2])
  end
end

for _, order in ipairs(cjson.decode(ARGV[2])) do
  local id, reason = order[1], order[2]
  -- Another instance may have removed it before.
  local entry = redis.call('XRANGE', KEYS[1], id, id)[1]
  local fields = entry and entry[2] or {}
  if entry and reason ~= '' then
    redis.call('XADD', KEYS[2], '*', 'reason', reason, unpack(fields))
  end
  redis.call('XDEL', KEYS[1], id)
  -- Behind the request and the order: 'hash epoch' and units of each record.
  for n = 5, #fields, 2 do
    local hash, epoch = string.match(fields[n], '^(%S+) (%d+)$')
    if hash and redis.call('HGET', hash, 'epoch') == epoch then
      redis.call('HINCRBY', hash, 'pending', '-' .. fields[n + 1])
      -- The database has other levels than this hash, so the record has to be loaded anew.
      if reason ~= '' then redis.call('HDEL', hash, 'run_id') end
    end
  end
end

for _, message in ipairs(cjson.decode(ARGV[4])) do redis.call('PUBLISH', ARGV[3], message) end
return 1
