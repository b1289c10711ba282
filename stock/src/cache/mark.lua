-- Moves the mark, unless it, the generation or the owner has changed since the instance read it.
--
-- KEYS: the generation, the owner, and the mark
-- ARGV: their known values, with '' for a missing mark, and the next mark. To start a new
--   generation too, the channel and its message follow.
-- Returns the generation, or nil if the mark stays.

local GENERATION, OWNER, MARK = unpack(KEYS)
local known_generation, known_owner, known_mark, next_mark, channel, message = unpack(ARGV)
local generation = tonumber(redis.call('GET', GENERATION)) or 0

if generation ~= tonumber(known_generation)
  or redis.call('GET', OWNER) ~= known_owner
  or (redis.call('GET', MARK) or '') ~= known_mark
then
  return nil
end
if channel then
  generation = redis.call('INCR', GENERATION)
  redis.call('PUBLISH', channel, message)
end
redis.call('SET', MARK, next_mark)
return generation
