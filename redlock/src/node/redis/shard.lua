-- The restart guard of a shard, for servers with hash slots only. `script.rs` inserts this file
-- into lock.lua, whose rules for the marker and whose helpers it shares.
--
-- A call can declare keys of only one slot, so the client cannot name a shard's marker. The script
-- therefore finds the marker itself, and enforces the guard by setting `restrict`. The marker has
-- several copies, `redlock:marker:{tag}`, so that some remain when slots move. A copy holds the
-- guard's length, whether the policy may evict, and the facts. Its ttl tells its age:
--
--   11102 0 run_id:5f0c... master_replid2:9be1... evicted_keys:0
--
-- Like `redlock:max_ttl` on a plain server, the key of the first copy followed by `:longest` holds
-- the longest guard that any client has recently announced. A new marker starts with that length.
--
-- Every call ends with three more arguments:
--
--   tags   hash tags of slots that the shard owns, such as '3 7 11'
--   guard  the length of the client's restart guard
--   level  first    the client has had no response from this server, so it may be an unused one
--          refresh  bring all copies up to date
--          full     compare all facts, but stop at the first copy if its guard is over
--          quick    this connection has just compared them, so compare only the evictions
--          uptime   ignore the marker, and compare the guard with the server's uptime
--
-- A call without requests is a check. ARGV[3] is then the length to store instead of `guard`, and
-- ARGV[4] is the `run_id` that the client has last seen at this address, or empty. It returns:
--
--   the refusal, or false  GUARD, the time left, 'start' or 'loss', and 1 if another client
--                          has prolonged the guard, or else 0
--                          NOCOPY and the server's error, if no copy can be read
--                          NOMARKER and the server's error, if no copy can be written
--   the line of `run_id`, or false
--   the line of the eviction policy, or false
--   1 if the script may run CLUSTER NODES, and otherwise 0
--
-- "Why a shard is safe" in proofs.md has the argument.

-- luacheck: read globals try MARKER_TTL info_line lacks_fact uptime_if_never_ran
-- luacheck: globals restrict

local tags, guard, level = ARGV[#ARGV - 2], tonumber(ARGV[#ARGV - 1]), ARGV[#ARGV]

-- Reads the copy with this tag. Returns its key, and its value, which is a table if the copy is
-- unreadable. If the copy is intact, also returns its age and the stored length of the guard.
local function read_copy(tag)
  local key = 'redlock:marker:{' .. tag .. '}'
  local copy = try('GET', key)
  local length = type(copy) == 'string' and tonumber(copy:match('^(%d+) %d '))
  local left = length and try('PTTL', key)
  if type(left) == 'number' and left >= 0 and left <= MARKER_TTL then
    return key, copy, MARKER_TTL - left, length
  end
  return key, copy
end

-- Most calls end here, which saves reading the facts and creating the functions below.
local is_clear = false
if level == 'quick' then
  local _, copy, age, length = read_copy(tags:match('%d+'))
  is_clear = age and age >= guard and age >= length
    and (copy:find('^%d+ 0') or not lacks_fact(copy, info_line('stats', 'evicted_keys')))
end

if not is_clear then
  local is_check = ARGV[1] == ''
  local run, server = info_line('server', 'run_id')
  local seconds = type(server) == 'string' and server:match('\nuptime_in_seconds:(%-?%d+)')
  local uptime = seconds and math.max(1000 * seconds, 0)

  local function eviction_policy()
    return info_line('memory', 'maxmemory_policy') or false
  end

  -- A primary that is cut off takes writes until after its replica has taken over. It may be in
  -- that position if its replica and half of the primaries have ignored a ping for 2 s.
  local function is_cut_off(replication)
    -- The list of servers is costly, so read it only if a replica lags or the last one has gone.
    local misses_replica = type(replication) == 'string'
      and replication:find('\nrepl_backlog_active:1')
      and (not replication:find('\nslave0:') or replication:find('lag=[2-9]')
        or replication:find('lag=%d%d'))
    local now = misses_replica and server:match('\nserver_time_usec:(%d+)')
    local servers = now and try('CLUSTER', 'NODES')
    if type(servers) ~= 'string' then
      return false
    end
    local own_id, has_silent_replica = servers:match('(%x+) %S+ myself'), false
    local primaries, silent_primaries = 0, 0
    local line = '%x+ %S+ (%S+) (%S+) (%d+) %d+ %d+ %a+([^\n]*)'
    for flags, primary_id, pinged_at, slots in servers:gmatch(line) do
      local is_silent = pinged_at ~= '0' and now / 1000 - pinged_at > 2000
        and not flags:find('myself')
      if slots:find('^ %d') then
        primaries = primaries + 1
        silent_primaries = silent_primaries + (is_silent and 1 or 0)
      elseif is_silent and primary_id == own_id then
        has_silent_replica = true
      end
    end
    return has_silent_replica and 2 * silent_primaries >= primaries
  end

  -- Returns the refusal for a guard of `length` that started `age` ago, or nothing if it is over.
  local function refusal_during_guard(length, age)
    if age < length then
      local reason = uptime and uptime <= age + 2000 and 'start' or 'loss'
      return string.format('GUARD %.0f %s %d', length - age, reason, length > guard and 1 or 0)
    end
  end

  -- Returns the server's uptime if it cannot have lost a lock, and otherwise 0.
  local function uptime_if_unused(evictions)
    local has_statistics, ran = info_line('commandstats', 'cmdstat_info')
    if not has_statistics or not (ran:find('_restore%-asking:') or ran:find('|syncslots:')) then
      return uptime_if_never_ran('set')
    end
    -- Slots have moved here. They bring locks without SET, or with a SET that granted nothing. Ask
    -- instead whether the server has ever written a marker, or has lost keys before it got one.
    local has_lost_keys = ran:find('_flush') or evictions ~= 'evicted_keys:0'
    return has_lost_keys and 0 or uptime_if_never_ran('pexpire')
  end

  -- Reads the copies, and returns a table with these fields:
  --
  --   keys       the keys of the readable copies. A copy is unreadable once its slot has left
  --   current    by key, the `value` and the `age` of each copy that has all three facts
  --   oldest     the value of the oldest of these, with its `age` and its `length`
  --   stale_age  the age of the youngest of the other copies
  --   failure    the error for the last unreadable copy
  local function read_copies(promotion, evictions)
    local found = { keys = {}, current = {}, stale_age = math.huge }
    for tag in tags:gmatch('%d+') do
      local key, copy, age, length = read_copy(tag)
      if type(copy) == 'table' then
        found.failure = copy.err
      else
        found.keys[#found.keys + 1] = key
        local is_current = age and not lacks_fact(copy, run) and not lacks_fact(copy, promotion)
          and not lacks_fact(copy, evictions)
        if is_current then
          found.current[key] = { value = copy, age = age }
          if not found.oldest or age > found.age then
            found.oldest, found.age, found.length = copy, age, length
          end
          if level == 'full' and #found.keys == 1 and age >= math.max(guard, length) then
            found.is_clear = true
            break
          end
        elseif copy then
          found.stale_age = math.min(found.stale_age, age or 0)
        end
      end
    end
    return found
  end

  -- Gives every readable copy this value and this age, unless it is current and has both.
  -- Returns the server's error if no copy has the value afterwards.
  local function write_copies(found, value, age)
    age = math.min(age, 1e9)
    local ttl = string.format('%.0f', MARKER_TTL - age)
    local is_stored, failure = false, nil
    for _, key in ipairs(found.keys) do
      local copy = found.current[key]
      if copy and copy.value == value and copy.age > age - 1000 then
        is_stored = true
      else
        -- Start with PEXPIRE, so that a full server accepts the SET that follows. DEL would lose a
        -- copy whose slot is moving.
        try('PEXPIRE', key, ttl)
        local set = try('SET', key, value, 'PX', ttl)
        is_stored, failure = is_stored or set.ok, set.err
      end
    end
    return not is_stored and failure
  end

  -- Stores `length` at `key` for twice as long, unless the key has a larger number. Returns the
  -- larger of the two.
  local function announce(key, length)
    local stored = tonumber(try('GET', key)) or 0
    if stored <= length then
      local ttl = string.format('%.0f', math.max(2 * length, 20000))
      try('PEXPIRE', key, ttl)
      try('SET', key, string.format('%.0f', length), 'PX', ttl)
    end
    return math.max(stored, length)
  end

  -- Brings the marker up to date. Returns why the shard may not grant locks, or nothing if it may.
  local function check_copies(promotion)
    local evictions = info_line('stats', 'evicted_keys')
    local found = read_copies(promotion, evictions)
    if found.is_clear then
      return nil
    elseif not found.keys[1] then
      return 'NOCOPY ' .. found.failure
    end
    local age, length = found.age, found.length
    local wanted_length = is_check and tonumber(ARGV[3]) or guard
    if is_check and run and ARGV[4] ~= '' and ARGV[4] ~= run then
      -- Another server has taken over the address, so the age of its marker proves nothing.
      age, length, found.current = 0, nil, {}
    elseif not age then
      age = level == 'first' and math.min(uptime_if_unused(evictions), found.stale_age) or 0
    end
    if is_check or not length then
      local longest = announce(found.keys[1] .. ':longest', wanted_length)
      length = length or longest
    end
    if age < length then
      -- While the guard runs, a client with longer leases prolongs it for all.
      length = math.max(length, wanted_length)
    end
    -- A user without INFO must keep the stored facts, or other users would find the marker stale.
    local facts = not run and not evictions and found.oldest and found.oldest:match(' (.*)')
    if not facts then
      local may_evict = evictions and eviction_policy() ~= 'maxmemory_policy:noeviction' and 1 or 0
      facts = table.concat({ may_evict, run or '', promotion or '', evictions or '', '' }, ' ')
    end
    local failure = write_copies(found, string.format('%.0f %s', length, facts), age)
    return failure and 'NOMARKER ' .. failure or refusal_during_guard(math.max(guard, length), age)
  end

  local refusal
  if level == 'uptime' then
    refusal = uptime and refusal_during_guard(guard, uptime)
  else
    local promotion, replication = info_line('replication', 'master_replid2')
    if is_cut_off(replication) then
      return { err = 'CUTOFF the primary reaches neither its replica nor a majority of primaries' }
    end
    refusal = check_copies(promotion)
  end

  if is_check then
    local may_list_servers = level == 'uptime' or type(try('CLUSTER', 'NODES')) == 'string'
    return { refusal or false, run or false, eviction_policy(), may_list_servers and 1 or 0 }
  end

  -- Replies like `acquire` if one of the lock keys has a holder, and otherwise with the refusal.
  -- Readers are no obstacle to another reader.
  local function refuse(is_reader, first, last)
    for i = first, last do
      local value = try('GET', KEYS[i])
      if type(value) == 'string' and not (is_reader and value:find('^redlock:shared\n')) then
        return { value, try('PTTL', KEYS[i]) }
      end
    end
    return { refusal }
  end

  -- Returns the function for the operation `name`, whose usual one is `operation`.
  restrict = refusal and function(name, operation)
    if name == 'acquire' or name == 'join' then
      return function(first, last) return refuse(name == 'join', first, last) end
    elseif name == 'heal' or name == 'rejoin' then
      -- Token 0 is for keys that belong to no lease.
      return function(first, last, params, value, token)
        return token == '0' and operation(first, last, params, value, token) or 0
      end
    end
    return operation
  end
end
