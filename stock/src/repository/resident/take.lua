-- Decides orders one after another. Each gets all its units and an entry in the stream, or nothing.
--
-- KEYS: the stream of orders, the known request ids, then the hash of each record
-- ARGV: run_id of this server, most orders in the stream, the epoch of each record, then of each
--       order its request id, its text, its number of records, and for each record its index (from
--       0) and the units
-- Returns the fields of each record as they were before the call, and a word for each order:
-- 'known', 'full', 'unusable' (a record has to be loaded), 'short' (too few units) or 'placed'.
-- An order without a text only asks whether it is short.
-- It is never placed: with enough units, its word is 'unusable'.

local ORDERS, IDS = KEYS[1], KEYS[2]

local rows, records = {}, {}
for n = 3, #KEYS do
  local row = redis.call('HMGET', KEYS[n], 'run_id', 'epoch', 'pending', 'id', 'product_id',
    'stock', 'available_stock', 'locked_stock', 'reserved_stock', 'version')
  local pending, available = tonumber(row[3]), tonumber(row[7])
  rows[n - 2] = row
  if row[1] == ARGV[1] and row[2] == ARGV[n] and pending and available then
    local share, free = KEYS[n] .. ' ' .. ARGV[n], available - pending
    records[tostring(n - 3)] = {hash = KEYS[n], share = share, free = free, taken = 0}
  end
end

local waiting, most = redis.call('XLEN', ORDERS), tonumber(ARGV[2])
local is_placed, scored_ids = {}, {}

-- The records and units of the order are ARGV[first] to ARGV[last].
local function take(id, text, first, last)
  if is_placed[id] or redis.call('ZSCORE', IDS, id) then return 'known' end
  if waiting >= most then return 'full' end
  local is_short, shares = false, {}
  for n = first, last, 2 do
    local record = records[ARGV[n]]
    if not record then return 'unusable' end
    is_short = is_short or record.free - record.taken < tonumber(ARGV[n + 1])
    shares[n - first + 1], shares[n - first + 2] = record.share, ARGV[n + 1]
  end
  if is_short then return 'short' end
  if text == '' then return 'unusable' end
  -- A Redis that is out of memory rejects a script only at its first write. That is this XADD, so
  -- the script either fails before it has changed anything, or makes all its changes.
  local place = redis.call('XADD', ORDERS, '*', 'request', id, 'order', text, unpack(shares))
  for n = first, last, 2 do
    local record = records[ARGV[n]]
    record.taken = record.taken + tonumber(ARGV[n + 1])
  end
  is_placed[id], waiting = true, waiting + 1
  scored_ids[#scored_ids + 1] = string.match(place, '^%d+')
  scored_ids[#scored_ids + 1] = id
  return 'placed'
end

local words, at = {}, #KEYS + 1
while ARGV[at] do
  local last = at + 2 + 2 * tonumber(ARGV[at + 2])
  words[#words + 1] = take(ARGV[at], ARGV[at + 1], at + 3, last)
  at = last + 1
end

if #scored_ids > 0 then
  for _, record in pairs(records) do
    redis.call('HINCRBY', record.hash, 'pending', string.format('%.0f', record.taken))
  end
  redis.call('ZADD', IDS, unpack(scored_ids))
  redis.call('ZREMRANGEBYRANK', IDS, 0, -1 - math.max(500000, waiting))
end
return {rows, table.concat(words, ' ')}
