-- Writes a record unless Redis has a newer one, or removes it if its version is unknown. Tells all instances.
--
-- KEYS: the record, the generation
-- ARGV: the generation that the instance knows, channel, message, time to live in ms, version or '', fields and values
-- With a time to live of 0 the record is removed at once.
-- Returns 1 (done), 0 (Redis has a newer one) or -1 (there is another generation).

if (tonumber(redis.call('GET', KEYS[2])) or 0) ~= tonumber(ARGV[1]) then return -1 end

local held, version = redis.pcall('HGET', KEYS[1], 'version'), tonumber(ARGV[5])
if version and type(held) == 'string' and (tonumber(held) or 0) > version then return 0 end

-- A table is an error: the key is not a hash.
if not version or type(held) == 'table' then redis.call('DEL', KEYS[1]) end
if version then
  redis.call('HSET', KEYS[1], unpack(ARGV, 6))
  redis.call('PEXPIRE', KEYS[1], ARGV[4])
end
if held ~= ARGV[5] then redis.call('PUBLISH', ARGV[2], ARGV[3]) end
return 1
