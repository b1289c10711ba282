-- Claims this Redis for a token, unless the lease of another one is running.
--
-- KEYS: the owner, its lease, its database's location, the generation or the stream of orders, and
--   the cache's mark
-- ARGV: the token, the token that Redis last accepted from this instance, the database's location,
--   the purpose, the lease's time in ms or 0 to take no lease, and the cache's channel
-- Returns the owner, and whether a claim has been refused since the last successful one.

local OWNER, LEASE, LOCATION, DATA, MARK = unpack(KEYS)
local token, previous, location, purpose, ttl, channel = unpack(ARGV)
local owner, lease = redis.call('GET', OWNER), redis.call('GET', LEASE)

local function remove_resident_records()
  local cursor = '0'
  repeat
    local page = redis.call('SCAN', cursor, 'MATCH', 'product_stock:resident:[0-9]*', 'COUNT', 1000)
    cursor = page[1]
    if page[2][1] then redis.call('DEL', unpack(page[2])) end
  until cursor == '0'
end

-- Without its mark, the cache starts a new generation in any case. Raising it here too keeps the
-- old records out of use until then.
local function clear_cache()
  if owner or redis.call('EXISTS', DATA) == 1 then redis.call('INCR', DATA) end
  redis.call('DEL', MARK)
end

-- The lease of a stopped instance runs on for a moment, but its subscription ends at once.
local function is_another_instance_running()
  return lease and redis.call('PUBLISH', channel, 'starting') > 0
end

if owner ~= token and owner ~= previous then
  if owner and lease then
    redis.call('SET', LEASE, 'contested', 'KEEPTTL')
    return {owner, 1}
  end
  -- What Redis has may come from another database.
  if purpose == 'Cache' then
    clear_cache()
  elseif purpose == 'Resident' and owner and redis.call('GET', LOCATION) ~= location then
    if redis.call('XLEN', DATA) > 0 then return {owner, 1} end
    remove_resident_records()
  end
elseif purpose == 'Cache' and previous == '0' and not is_another_instance_running() then
  -- The database may have been restored meanwhile, and have lost commits beyond the mark.
  clear_cache()
end
redis.call('MSET', OWNER, token, LOCATION, location)
if ttl ~= '0' then redis.call('SET', LEASE, 'held', 'PX', ttl) end
return {token, lease == 'contested' and 1 or 0}
