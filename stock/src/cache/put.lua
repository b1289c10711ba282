-- Writes records unless Redis has newer ones, and tells all instances of each change.
--
-- KEYS: the generation, the owner, then each record
-- ARGV: the known generation and owner, the channel, and nine values for each record:
--   its message, its time to live in ms, and its seven fields.
-- A record with a time to live of 0 only removes an older one.
-- Returns how many records were older than those in Redis, or -1 for another generation or owner.

if (tonumber(redis.call('GET', KEYS[1])) or 0) ~= tonumber(ARGV[1]) then return -1 end
if redis.call('GET', KEYS[2]) ~= ARGV[2] then return -1 end

local older = 0
for index = 3, #KEYS do
  local key, first = KEYS[index], 4 + 9 * (index - 3)
  local message, ttl, id, product, stock, available, locked, reserved, version =
    unpack(ARGV, first, first + 8)
  -- A table is an error: the key is not a hash.
  local held = redis.pcall('HGET', key, 'version')
  if type(held) == 'string' and (tonumber(held) or 0) > tonumber(version) then
    older = older + 1
  else
    if ttl ~= '0' then
      if type(held) == 'table' then redis.call('DEL', key) end
      redis.call('HSET', key, 'id', id, 'product_id', product, 'stock', stock,
        'available_stock', available, 'locked_stock', locked, 'reserved_stock', reserved,
        'version', version)
      redis.call('PEXPIRE', key, ttl)
    elseif held ~= version then
      redis.call('DEL', key)
    end
    if held ~= version then redis.call('PUBLISH', ARGV[3], message) end
  end
end
return older
