-- Runs requests one after another. A request that fails does not stop the next ones. Its reply is
-- a list of one text, which no other reply is.
--
-- The usual reply of every operation is 1, and is left out. The script returns the number of
-- requests, and then the number and the reply of each request with another reply. So `{ 3, 2, 0 }`
-- says that the second of three requests has the reply 0. If all replies are the usual one, the
-- script returns only the negated number of requests, because a list costs the node more.
--
-- In ARGV a request is its terms, then the value and the token if its operation has them. The terms
-- are one word:
--
--   acquire 1 10000 1 86400000 0
--
-- These are `operation`, `count` (of lock keys), `ttl`, `span` (how many tokens to reserve),
-- `remember` (the life of a long counter) and `notify` (1: publish a release). Times are
-- milliseconds.
--
-- Every word costs the node time, so most requests leave their terms out. ARGV[1] is the plan, with
-- one letter for each request: `t` if its terms follow, `s` for the same terms as the last ones
-- that were given, `r` for the usual release, and `q` for the same release without a notice.
--
-- In KEYS a request is its lock keys, then their fencing counters, then the marks of waiting
-- writers. Its lock keys are KEYS[first] to KEYS[last]. The counter of KEYS[i] is KEYS[i + count],
-- and its mark is KEYS[i + 2 * count]. `operation`, at the end, says what each request has.
--
-- ARGV[2] says what the call does with the floor. If it is empty, the call does not see the floor.
-- Otherwise the last two KEYS are the floor's key and its timer. With `-`, the call only obeys the
-- floor. With the client's time of day, in 16 digits of microseconds, it also makes short
-- counters.
--
-- A node at `maxmemory` rejects SET, unless the script has already written. It never rejects DEL or
-- PEXPIRE. So operations on a held lease call one of these first, and work on a full node.

local try = redis.pcall

-- What the script returns. The first element counts the requests that have run.
local replies = { 0 }

-- Lists the reply of the request with this number.
local function add_reply(number, reply)
  replies[#replies + 1] = number
  replies[#replies + 1] = reply
end

-- The start of the channel on which the release of a key is published.
local CHANNEL_PREFIX = 'redlock:released:'

-- Returns true if `proposal` is sure to be above a counter that held `stored`, so that it is the
-- next token. Numbers with equally many digits compare like text, which is faster than arithmetic.
local function is_next_token(proposal, stored)
  return #stored == #proposal and stored < proposal
end

-- The floor ---------------------------------------------------------------------------------------

-- The floor stands in for the counters that have expired. "Why a counter can expire" in proofs.md
-- has the rules. Its key holds the floor and the high-water mark, with 16 digits each.

local MIN_FLOOR, MAX_FLOOR = '0000000000000000', '9999999999999999'

-- How long the timer runs, and how much longer than its lock key a short counter lives.
-- NOTE: a short counter must outlive the timer.
local TIMER_TTL, COUNTER_MARGIN = 50000, 60000

-- The client's time of day is nil unless the call makes short counters.
local client_time, floor_key = #ARGV[2] == 16 and ARGV[2] or nil, KEYS[#KEYS - 1]
local floor, high_mark = MIN_FLOOR, MIN_FLOOR

if ARGV[2] ~= '' then
  local timer = KEYS[#KEYS]
  local stored, left = try('GET', floor_key), try('PTTL', timer)
  if type(stored) == 'string' and #stored == 33 then
    floor, high_mark = stored:match('^(%d+) (%d+)$')
  elseif stored then
    floor = nil
  end
  if not floor or #floor ~= 16 then
    -- The key is damaged, or cannot be read. No token is above this floor, so only grants fail.
    floor, high_mark, client_time = MAX_FLOOR, MAX_FLOOR, nil
  end
  -- A timer has more time left than it began with if the node's clock was set back.
  local has_run_out = type(left) ~= 'number' or left < 0 or left > TIMER_TTL
  if has_run_out then
    floor = high_mark
  end
  if client_time and (has_run_out or high_mark < client_time) then
    local raised = high_mark < client_time and client_time or high_mark
    -- NOTE: the timer may start only after the floor is written. A full node rejects that write.
    if try('SET', floor_key, floor .. ' ' .. raised).ok then
      high_mark = raised
      if has_run_out then
        try('SET', timer, '', 'PX', TIMER_TTL)
      end
    else
      floor = high_mark
    end
  end
end

-- Free locks --------------------------------------------------------------------------------------

-- The terms that were given last. The two times are nil unless they belong to a usual acquire.
-- `usual_life` is the life of its counter.
local last_params, fast_lock_ttl, fast_counter_ttl

-- Runs the usual requests: an acquire of one key with one token, and its release. Begins with the
-- request at KEYS[first] and ARGV[word], and adds to `replies` what `acquire` and `release` would.
-- Stops at any other request or outcome, with its keys as they were. Returns the place of that
-- request's keys, the place of its value, and its terms. The terms are nil if no request is left.
--
-- A usual proposal is above `lowest`, the floor. If counters are to be short, they live `extra`
-- longer than their locks, and a usual proposal is not above `highest`, the high-water mark. These
-- are arguments, because each outer variable of a function costs every call an allocation.
local function run_fast_path(first, arg_index, floor_token, max_short_token, counter_margin)
  -- The letters `t`, `r` and `q` of the plan, and the terms that `r` and `q` stand for.
  local NEW_PARAMS, RELEASE, QUIET = 116, 114, 113
  local RELEASE_PARAMS, QUIET_PARAMS = 'release 1 0 0 0 1', 'release 1 0 0 0 0'
  -- The node finds a function's own variables fastest.
  local keys, args, run, byte, number = KEYS, ARGV, try, string.byte, replies[1]
  local request_codes = args[1]
  local code = byte(request_codes, number + 1)
  while code do
    local key = keys[first]
    if code == RELEASE or code == QUIET then
      local value = args[arg_index]
      if run('GET', key) ~= value or run('DEL', key) ~= 1 then
        break
      end
      local listeners = code == RELEASE and run('PUBLISH', CHANNEL_PREFIX .. key, value)
      if listeners ~= 0 and type(listeners) == 'number' then
        add_reply(number + 1, listeners + 1)
      end
      first, arg_index = first + 1, arg_index + 1
    else
      if code == NEW_PARAMS then
        last_params, arg_index = args[arg_index], arg_index + 1
        fast_lock_ttl, fast_counter_ttl = last_params:match('^acquire 1 (%d+) 1 (%d+)')
        if counter_margin and fast_lock_ttl then
          fast_counter_ttl = string.format('%d', fast_lock_ttl + counter_margin)
        end
      end
      local proposal = args[arg_index + 1]
      local is_above_floor = fast_lock_ttl and #proposal == 16 and floor_token < proposal
      if not is_above_floor or counter_margin and max_short_token < proposal then
        break
      end
      local set = run('SET', key, args[arg_index], 'NX', 'PX', fast_lock_ttl)
      if set and set.ok then
        local counter = keys[first + 1]
        local stored = run('SET', counter, proposal, 'PX', fast_counter_ttl, 'GET')
        if stored and not is_next_token(proposal, stored) then
          if type(stored) == 'string' then
            -- Restore it as a long counter, because it may be above the mark.
            run('SET', counter, stored, 'PX', last_params:match('(%d+) %d$'))
          end
          run('DEL', key)
          break
        end
      else
        local holder = set == false and run('GET', key)
        local left = type(holder) == 'string' and run('PTTL', key)
        if type(left) ~= 'number' then
          break
        end
        add_reply(number + 1, { holder, left })
      end
      first, arg_index = first + 2, arg_index + 2
    end
    number = number + 1
    code = byte(request_codes, number + 1)
  end
  replies[1] = number
  local release_params = code == RELEASE and RELEASE_PARAMS or code == QUIET and QUIET_PARAMS
  return first, arg_index, release_params or code and last_params
end

-- Most calls end here. Creating the functions below costs a node more than a free lock does.
local next_key, next_arg, next_params =
  run_fast_path(1, 3, floor, high_mark, client_time and COUNTER_MARGIN)
if not next_params then
  return replies[2] and replies or -replies[1]
end

-- Helpers -----------------------------------------------------------------------------------------

-- Runs a command. If the node rejects it, fails with a text that names the command and the key.
local function call(command, key, ...)
  local response = try(command, key, ...)
  if type(response) == 'table' and response.err then
    error(response.err .. ' (' .. command .. ' ' .. key .. ')', 0)
  end
  return response
end

-- Returns the value of a lock key, or false if it is free. Returns true if the key has another
-- type: it then belongs to another client.
local function holder(key)
  local value = try('GET', key)
  if type(value) ~= 'table' then
    return value
  end
  return value.err:find('WRONGTYPE', 1, true) ~= nil or call('GET', key)
end

-- Publishes the release of a key. Returns the number of subscribers. A user without permission for
-- the channel may still release.
local function publish(key, value)
  local listeners = try('PUBLISH', CHANNEL_PREFIX .. key, value)
  return type(listeners) == 'number' and listeners or 0
end

-- Returns the number in a counter plus `span`. Fails if that is no token: Lua counts in doubles,
-- which are exact below 2^53.
local function checked_token(counter, stored, span)
  local number = tonumber(stored)
  if not number or number < 0 or number % 1 ~= 0 or number + span >= 2 ^ 53 then
    error('BADCOUNTER ' .. counter .. ' leaves no token below 2^53', 0)
  end
  return number + span
end

-- Returns `proposal`, or `span` above the floor if that is more.
local function above_floor(proposal, span)
  if floor == MAX_FLOOR then
    -- Report why the key cannot be read, if that is the cause.
    call('GET', floor_key)
  end
  local least = checked_token(floor_key, floor, span)
  return least > tonumber(proposal) and string.format('%.0f', least) or proposal
end

-- Returns the life of a counter that holds `token`, beside a lock key with `lock_life` left.
local function choose_counter_ttl(params, token, lock_ttl)
  local number = client_time and tonumber(token)
  if not number then
    return params.remember
  end
  -- NOTE: the second must not count from the mark, or tokens that are ahead could lift it in steps.
  if number > tonumber(high_mark) and number < math.max(client_time, floor) + 1000000 then
    local raised = string.format('%016.0f', number)
    if try('SET', floor_key, floor .. ' ' .. raised).ok then
      high_mark = raised
    end
  end
  local is_short = number <= tonumber(high_mark)
  return is_short and string.format('%d', lock_ttl + COUNTER_MARGIN) or params.remember
end

-- Exclusive leases --------------------------------------------------------------------------------

-- Raises the counters to one number: at least `proposal`, and at least `span` above the floor and
-- each of them. Returns this number.
local function reserve(first, last, params, proposal)
  local top = above_floor(proposal, tonumber(params.span))
  local counter_ttl = choose_counter_ttl(params, top, params.ttl)
  for i = first + params.count, last + params.count do
    -- One command is enough if the proposal is above the counter, which is the usual case.
    local stored = call('SET', KEYS[i], top, 'PX', counter_ttl, 'GET')
    if stored and (params.span ~= '1' or not is_next_token(top, stored)) then
      local is_token, needed = pcall(checked_token, KEYS[i], stored, tonumber(params.span))
      if not is_token then
        call('SET', KEYS[i], stored, 'PX', params.remember)
        error(needed, 0)
      elseif needed > tonumber(top) then
        top = string.format('%.0f', needed)
        counter_ttl = choose_counter_ttl(params, top, params.ttl)
        for raised = first + params.count, i do
          call('SET', KEYS[raised], top, 'PX', counter_ttl)
        end
      end
    end
  end
  return top
end

-- Sets every key to the value, or none of them, and reserves `span` tokens that no other client
-- gets. Returns 1 if the largest of them is `proposal`, else the largest as a string. If a key is
-- held, returns its value and its remaining time (-1: it never expires).
local function acquire(first, last, params, value, proposal)
  for i = first, last do
    if not call('SET', KEYS[i], value, 'NX', 'PX', params.ttl) then
      for set = first, i - 1 do
        call('DEL', KEYS[set])
      end
      return { call('GET', KEYS[i]), call('PTTL', KEYS[i]) }
    end
  end
  local is_reserved, top = pcall(reserve, first, last, params, proposal)
  if not is_reserved then
    for set = first, last do
      call('DEL', KEYS[set])
    end
    error(top, 0)
  end
  return top == proposal and 1 or top
end

-- Deletes every key that holds the value, and publishes the value if `notify` is set.
-- Returns the largest number of subscribers plus 1, or 0 if a key did not hold the value.
local function release(first, last, params, value)
  local listeners, has_all = 0, true
  for i = first, last do
    if holder(KEYS[i]) == value then
      call('DEL', KEYS[i])
      local notified = params.notify and publish(KEYS[i], value) or 0
      if notified > listeners then
        listeners = notified
      end
    else
      has_all = false
    end
  end
  return has_all and listeners + 1 or 0
end

-- Extends every key to at least `ttl` from now, if all of them hold the value. Returns 1, else 0.
local function extend(first, last, params, value, token)
  for i = first, last do
    if holder(KEYS[i]) ~= value then
      return 0
    end
  end
  for i = first, last do
    -- A renewal with a shorter ttl must not cut a longer lease.
    local left = call('PTTL', KEYS[i])
    if left < 0 and params.ttl == '0' then
      -- A `ttl` of 0 only checks the key. PEXPIRE would delete it if an operator has run PERSIST.
      left = params.remember
    elseif left < tonumber(params.ttl) then
      call('PEXPIRE', KEYS[i], params.ttl)
      left = params.ttl
    end
    -- A counter must not expire before the lease whose token it holds.
    local counter = KEYS[i + params.count]
    local counter_ttl =
      choose_counter_ttl(params, client_time and try('GET', counter) or token, left)
    if call('PEXPIRE', counter, counter_ttl) == 0 then
      call('SET', counter, token, 'PX', counter_ttl)
    end
  end
  return 1
end

-- Returns the operations that few calls need. Every call creates the functions of this file anew,
-- so these are only created on demand.
local function rare_operations()
  -- Raises every counter to at least the token. Token 0 belongs to no lease, and needs no counter.
  local function record(first, last, params, token)
    if token == '0' then
      return
    end
    for i = first, last do
      local counter = KEYS[i + params.count]
      local stored = checked_token(counter, call('GET', counter) or 0, 0)
      local lock_ttl = math.max(call('PTTL', KEYS[i]), params.ttl)
      local counter_ttl = choose_counter_ttl(params, math.max(stored, token), lock_ttl)
      call('PEXPIRE', counter, counter_ttl)
      if stored < tonumber(token) then
        call('SET', counter, token, 'PX', counter_ttl)
      end
    end
  end

  -- Records the token, if every key holds the value. Returns 1, else 0.
  local function raise(first, last, params, value, token)
    for i = first, last do
      -- Otherwise a client whose lease is over could record the token of the next holder.
      if holder(KEYS[i]) ~= value then
        return 0
      end
    end
    record(first, last, params, token)
    return 1
  end

  -- Sets the keys that the node lacks, and records the token. Returns 1, or 0 and changes nothing
  -- if a key holds another value.
  local function heal(first, last, params, value, token)
    for i = first, last do
      local found = holder(KEYS[i])
      if found and found ~= value then
        return 0
      end
    end
    record(first, last, params, token)
    for i = first, last do
      call('SET', KEYS[i], value, 'NX', 'PX', params.ttl)
    end
    return 1
  end

  -- Lets every key that holds the value expire after `ttl`, unless it expires sooner.
  -- Returns 1, or 0 if a key did not hold the value.
  local function shorten(first, last, params, value)
    local has_all = true
    for i = first, last do
      if holder(KEYS[i]) ~= value then
        has_all = false
      elseif call('PTTL', KEYS[i]) > tonumber(params.ttl) then
        call('PEXPIRE', KEYS[i], params.ttl)
      end
    end
    return has_all and 1 or 0
  end

  -- Returns the value and the remaining time of every key. The value of a free key is false.
  local function inspect(first, last)
    local states = {}
    for i = first, last do
      states[#states + 1] = call('GET', KEYS[i])
      states[#states + 1] = call('PTTL', KEYS[i])
    end
    return states
  end

  -- Stores a client's longest lease time for `ttl`, unless the key has a longer one or the time is
  -- 0. Returns the time that was there before, or 0. A node that takes no writes still responds.
  local function record_max_ttl(first, _, params, max_ttl)
    local stored = tonumber(try('GET', KEYS[first])) or 0
    if max_ttl ~= '0' and stored <= tonumber(max_ttl) then
      try('PEXPIRE', KEYS[first], params.ttl)
      try('SET', KEYS[first], max_ttl, 'PX', params.ttl)
    end
    return stored
  end

  return {
    raise = raise,
    heal = heal,
    shorten = shorten,
    inspect = inspect,
    max_ttl = record_max_ttl,
  }
end

-- Shared leases -----------------------------------------------------------------------------------

-- Returns the operations of readers. Their replies are those of the same operations of a writer.
--
-- The lock key of a shared lock is a plain string, so `SET NX` by any other client is rejected. The
-- key lives as long as its longest reader. It lists the value of each reader, and how long before
-- the key this reader ends:
--
--   redlock:shared
--   10.0.0.7:4711:kZ3...
--   1500
local function reader_operations()
  local SHARED = 'redlock:shared'
  -- Every operation rewrites the list while the node serves no other client, so it has a limit.
  -- NOTE: `protocol/resource.rs` has the same two values.
  local MAX_READERS, FULL = 256, 'redlock:shared:full'

  -- Reads a lock key. Returns nil if the key holds anything but a list of readers. Otherwise `own`
  -- is the remaining time of the reader with `value`, or 0 if it is not listed. `values` and
  -- `rests` are the other readers and their remaining times. `left` is the key's remaining time.
  local function read(key, value)
    local values, reader_ttls, text = {}, {}, holder(key)
    local lock = { own = 0, left = 0, values = values, reader_ttls = reader_ttls }
    if not text then
      return lock
    elseif text == true or text:sub(1, #SHARED + 1) ~= SHARED .. '\n' then
      return nil
    end
    local left, length, count = call('PTTL', key), #SHARED, 0
    if left < 0 then
      -- After PERSIST, the readers' times are unknown. A new reader must not drop them as expired.
      return nil
    end
    lock.left = left
    for reader, expiry_offset in text:gmatch('\n([^\n]+)\n(%d+)') do
      length = length + #reader + #expiry_offset + 2
      local reader_ttl = left - expiry_offset
      if reader_ttl > 0 and reader == value then
        lock.own = reader_ttl
      elseif reader_ttl > 0 then
        count = count + 1
        values[count], reader_ttls[count] = reader, reader_ttl
      end
    end
    return length == #text and lock or nil
  end

  -- Writes a lock key: the other readers of `lock`, and the one with `value` for the time `own`,
  -- unless that is 0. Deletes the key and returns false if no reader is left.
  local function write(key, lock, value, own)
    local values, reader_ttls = lock.values, lock.reader_ttls
    if own > 0 then
      values[#values + 1], reader_ttls[#reader_ttls + 1] = value, own
    end
    if #values == 0 then
      call('DEL', key)
      return false
    end
    local lines, longest, format = { SHARED }, 0, string.format
    for i = 1, #reader_ttls do
      if reader_ttls[i] > longest then
        longest = reader_ttls[i]
      end
    end
    for i = 1, #reader_ttls do
      lines[2 * i], lines[2 * i + 1] = values[i], format('%d', longest - reader_ttls[i])
    end
    call('SET', key, table.concat(lines, '\n'), 'PX', longest)
    return true
  end

  -- Lists the reader in all `locks` for at least `ttl`. Raises the counters to one number: at least
  -- `token`, and at least `span` above each of them. Returns this number.
  local function store_reader(first, last, params, locks, value, token)
    local top = tonumber(token)
    for i = first + params.count, last + params.count do
      local stored = call('GET', KEYS[i])
      top = math.max(top, stored and checked_token(KEYS[i], stored, tonumber(params.span)) or 0)
    end
    top = string.format('%.0f', top)
    for i = first, last do
      local lock_ttl = math.max(locks[i].left, params.ttl)
      call('SET', KEYS[i + params.count], top, 'PX', choose_counter_ttl(params, top, lock_ttl))
      write(KEYS[i], locks[i], value, math.max(locks[i].own, tonumber(params.ttl)))
    end
    return top
  end

  -- Adds a reader, with a new token. New readers wait behind the mark of a waiting writer, and
  -- while the list is full.
  local function join(first, last, params, value, proposal)
    local locks = {}
    for i = first, last do
      local writer_key = KEYS[i + 2 * params.count]
      local is_writer_waiting = holder(writer_key)
      locks[i] = not is_writer_waiting and read(KEYS[i], value)
      if not locks[i] then
        local obstacle = is_writer_waiting and writer_key or KEYS[i]
        return { call('GET', obstacle), call('PTTL', obstacle) }
      elseif #locks[i].values >= MAX_READERS then
        return { FULL, call('PTTL', KEYS[i]) }
      end
    end
    local top = store_reader(first, last, params, locks, value, above_floor(proposal, 1))
    return top == proposal and 1 or top
  end

  -- Keeps a reader for at least `ttl`, if `admits` is true of every lock key.
  local function keep_reader(is_allowed, first, last, params, value, token)
    local locks = {}
    for i = first, last do
      locks[i] = read(KEYS[i], value)
      if not locks[i] or not is_allowed(locks[i]) then
        return 0
      end
    end
    -- The first write, which a full node accepts.
    call('PEXPIRE', KEYS[first + params.count], params.remember)
    store_reader(first, last, params, locks, value, token)
    return 1
  end

  -- Extends a reader that every key lists.
  local function renew(...)
    return keep_reader(function(lock) return lock.own > 0 end, ...)
  end

  -- Gives a reader its place back, unless a writer has a key.
  local function rejoin(...)
    return keep_reader(function() return true end, ...)
  end

  -- Lets a reader stay for at most `ttl`. The last reader that leaves publishes the release.
  local function leave(first, last, params, value)
    local listeners, has_all = 0, true
    for i = first, last do
      local lock = read(KEYS[i], value)
      if lock and lock.own > 0 then
        -- The first write, which a full node accepts.
        call('PEXPIRE', KEYS[i], lock.left)
        local own = math.min(lock.own, tonumber(params.ttl))
        local is_held = write(KEYS[i], lock, value, own)
        if not is_held and params.notify then
          listeners = math.max(listeners, publish(KEYS[i], SHARED))
        end
      else
        has_all = false
      end
    end
    return has_all and listeners + 1 or 0
  end

  return { join = join, renew = renew, rejoin = rejoin, leave = leave }
end

-- The requests ------------------------------------------------------------------------------------

-- Returns the function of an operation, its keys for each lock key (1: the lock key, 2: also the
-- counter, 3: also the mark), and its words after the terms (1: the value, 2: also the token).
local function operation(name)
  if name == 'acquire' then
    return acquire, 2, 2
  elseif name == 'release' then
    return release, 1, 1
  elseif name == 'extend' then
    return extend, 2, 2
  elseif name == 'raise' or name == 'heal' then
    return rare_operations()[name], 2, 2
  elseif name == 'shorten' or name == 'max_ttl' then
    return rare_operations()[name], 1, 1
  elseif name == 'inspect' then
    return rare_operations()[name], 1, 0
  elseif name == 'leave' then
    return reader_operations()[name], 1, 1
  elseif name == 'join' then
    return reader_operations()[name], 3, 2
  end
  return reader_operations()[name], 2, 2
end

local parsed = {}
while next_params do
  local params = parsed[next_params]
  if not params then
    local name, count, ttl, span, remember, notify =
      next_params:match('(%S+) (%d+) (%d+) (%d+) (%d+) (%d)')
    local run, keys, args = operation(name)
    params = {
      run = run, keys = keys, args = args,
      count = tonumber(count), ttl = ttl, span = span, remember = remember, notify = notify == '1',
    }
    parsed[next_params] = params
  end
  local last, value, token = next_key + params.count - 1, ARGV[next_arg], ARGV[next_arg + 1]
  local is_done, reply = pcall(params.run, next_key, last, params, value, token)
  replies[1] = replies[1] + 1
  if reply ~= 1 then
    add_reply(replies[1], is_done and reply or { tostring(reply) })
  end
  next_key, next_arg = next_key + params.keys * params.count, next_arg + params.args
  next_key, next_arg, next_params =
    run_fast_path(next_key, next_arg, floor, high_mark, client_time and COUNTER_MARGIN)
end
return replies[2] and replies or -replies[1]
