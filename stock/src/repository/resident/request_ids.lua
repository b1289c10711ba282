-- Reads and changes the request ids that Redis knows.
--
-- The score of an id is a time in milliseconds. For an order it is the time of its entry in the
-- stream. For a request that runs in the database it is the end of its claim, which is in the
-- future. A score of 0 stands for an id that Redis does not know.
--
-- KEYS: the stream of orders, the known request ids
-- ARGV: the name of a function, and its arguments

local ORDERS, IDS = KEYS[1], KEYS[2]

-- Longer than a request can take in the database.
local CLAIM_MS = 60000

-- Longer than an order takes from its look into the log to its arrival here.
local RECENT_MS = 5000

local function now()
  local time = redis.call('TIME')
  return time[1] * 1000 + math.floor(time[2] / 1000)
end

local function score_of(id)
  return tonumber(redis.call('ZSCORE', IDS, id)) or 0
end

local function is_in_stream(id, score)
  local time = string.format('%.0f', score)
  for _, entry in ipairs(redis.call('XRANGE', ORDERS, time, time)) do
    if entry[2][2] == id then return true end
  end
  return false
end

local functions = {}

-- Returns 'waiting', 'claimed' or 'idle', and the score.
function functions.look(id)
  local score = score_of(id)
  if is_in_stream(id, score) then return {'waiting', score} end
  return {score > now() and 'claimed' or 'idle', score}
end

-- Keeps orders from using the id. Returns its old and its new score, or nil if an order has it.
function functions.claim(id)
  local before = score_of(id)
  if is_in_stream(id, before) then return false end
  -- A Redis that is out of memory rejects a script only at its first write, and always allows a
  -- deletion. So delete first, which lets the following write through.
  redis.call('ZREMRANGEBYRANK', IDS, 0, -1 - math.max(500000, redis.call('XLEN', ORDERS)))
  local after = math.max(now() + CLAIM_MS, before + 1)
  redis.call('ZADD', IDS, after, id)
  return {before, after}
end

-- Changes the score, unless another request has changed it since the caller saw it.
function functions.replace(id, seen, score)
  if score_of(id) ~= tonumber(seen) then return end
  redis.call('ZREM', IDS, id)
  if score ~= '0' then redis.call('ZADD', IDS, score, id) end
end

-- Frees memory: removes the ids of requests that have ended, except for recent ones.
function functions.shed()
  local oldest = redis.call('XRANGE', ORDERS, '-', '+', 'COUNT', 1)[1]
  local first_waiting = oldest and tonumber(string.match(oldest[1], '^%d+')) or math.huge
  redis.call('ZREMRANGEBYSCORE', IDS, '-inf', math.min(first_waiting, now() - RECENT_MS) - 1)
end

return functions[ARGV[1]](unpack(ARGV, 2))
