-- Acquires a lock with a fencing token, or releases it.
--
-- KEYS: the lock key, and to acquire also its counter
-- ARGV: the value, and to acquire also the ttl, the proposed token and how long the counter lives

if not KEYS[2] then
  if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
  redis.call('PUBLISH', 'redlock:released:' .. KEYS[1], ARGV[1])
  return redis.call('DEL', KEYS[1])
end
if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return false end
local stored = redis.call('SET', KEYS[2], ARGV[3], 'PX', ARGV[4], 'GET')
if not stored or tonumber(stored) < tonumber(ARGV[3]) then return ARGV[3] end
local token = string.format('%.0f', stored + 1)
redis.call('SET', KEYS[2], token, 'PX', ARGV[4])
return token
