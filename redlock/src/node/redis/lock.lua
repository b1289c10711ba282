-- Everything that a Redis server (a node) does for a lock. One call runs a batch of requests in
-- order, and a request that fails does not stop the others. All ttls are in milliseconds.
--
-- A lock key holds its holder's unique value, and its counter holds the latest fencing token. The
-- client proposes the next token, normally its time of day in microseconds, and the node raises
-- the proposal if it is too low. A counter is either short-lived ("short") or long-lived ("long"),
-- and the floor, described below, keeps tokens growing after a short one has expired.
--
-- For example, this call acquires `order:42` for 10 s and then releases `order:41`:
--
--   KEYS[1]  order:42                       request 1: the lock key
--   KEYS[2]  redlock:fence:{order:42}       request 1: its counter
--   KEYS[3]  order:41                       request 2: the lock key
--   KEYS[4]  redlock:fence:floor            the floor
--   KEYS[5]  redlock:fence:timer            the floor's timer
--   ARGV[1]  tr                             the request codes
--   ARGV[2]  1798761600005000               the floor mode
--   ARGV[3]  acquire 1 10000 1 86400000 0   request 1: the parameters
--   ARGV[4]  web1:4711:kZ3...               request 1: the value
--   ARGV[5]  1798761600001234               request 1: the proposed token
--   ARGV[6]  web1:4711:Qp8...               request 2: the value
--
-- Its response could be:
--
--   -2                                      the proposal was granted, and `order:41` was released
--   { 2, 1, '1798761600009001' }            the same, but with this larger token
--   { 2, 1, { 'web2:93:xT1...', 8500 } }    another client holds `order:42` for 8.5 s more
--   { 2, 2, 0 }                             `order:41` no longer held this client's value
--   { 2, 2, 4 }                             the release notified three subscribers (1 + 3)
--
-- The response
--
-- Each request has a reply, described at its operation's function. The reply 1 means plain success
-- and is omitted, so the response is the number of requests, followed by the position and the reply
-- of each request that did not return 1. If all of them returned 1, the response is just minus the
-- number of requests, because an integer is cheaper for the node than an array. A request that
-- raises an error replies `{ message }`, and no other reply is an array of one element.
--
-- ARGV
--
-- Each argument costs the node time, so most requests omit their parameters. ARGV[1] has a
-- one-letter code for each request, which says where to find them:
--
--   t  the parameters are the request's first argument
--   s  the same parameters as the latest `t` request
--   r  none are needed: release one key, and notify subscribers
--   q  like `r`, but quietly, without notifying
--
-- ARGV[2] is the floor mode:
--
--   empty      ignore the floor, and use long counters
--   -          grant only tokens above the floor, and use long counters
--   16 digits  grant only tokens above the floor, and use short counters where possible. The digits
--              are the client's time of day in microseconds, rounded up to 5 ms
--
-- The requests follow, each with its parameters (for `t`), and then its value and its token if the
-- operation takes them. The parameters are six fields in a single argument, with 0 for unused ones:
--
--   operation  its name. The function `operation`, at the end, lists the keys and arguments of each
--   count      the number of lock keys
--   ttl        the ttl of the lock keys
--   span       how many consecutive tokens to reserve
--   remember   the ttl of a long counter
--   notify     1 to publish a release
--
-- If the request has a place in the lists of waiters, that place and `@` precede the operation.
--
-- A call that expects a marker, described below, ends with two more arguments: the marker's value,
-- and what to compare with it. No other call ends with one of these words:
--
--   marker     the marker on the node
--   evictions  also the number of evicted keys
--   facts      also the latest restart and promotion
--
-- KEYS
--
-- Each request has its lock keys, which the functions below receive as KEYS[first] to KEYS[last].
-- If the operation needs them, the counters follow, and then the waiting-writer keys (see `join`).
-- So the counter of KEYS[i] is KEYS[i + count], and its waiting-writer key is KEYS[i + 2 * count].
-- After the requests' keys comes the marker's, if the call expects one.
-- Unless the floor mode is empty, the call's last two keys are the floor and its timer.
--
-- Full nodes
--
-- A node at `maxmemory` rejects SET unless the script has already written something, but it never
-- rejects DEL or PEXPIRE. Operations on a held lease therefore call one of those two first, so that
-- they still work on a full node.

local try = redis.pcall

-- The response so far. Its first element is the number of requests that have run.
local replies = { 0 }

-- Adds the reply of the request at position `number` to the response.
local function add_reply(number, reply)
  replies[#replies + 1] = number
  replies[#replies + 1] = reply
end

-- A release is published on this prefix followed by the lock key.
local CHANNEL_PREFIX = 'redlock:released:'

-- Returns true if `proposal` is certainly larger than the `stored` counter, and so can be granted
-- as it is. Numbers of equal length can be compared as strings, which is faster than converting
-- them.
local function is_next_token(proposal, stored)
  return #stored == #proposal and stored < proposal
end

-- The marker --------------------------------------------------------------------------------------

-- The marker is a key that changes whenever the node may have lost keys, so that clients can keep
-- the node from voting. Its value is a random number followed by the facts, which are lines of INFO
-- that change with a restart, a promotion or an eviction:
--
--   8150243311 run_id:5f0c... master_replid2:9be1... evicted_keys:0
--
-- A marker is stale if it lacks a fact that the script can read now, and a flush deletes it.
-- `check_marker` then writes a new one. "Why lost keys are safe" in proofs.md has the rules.

-- A marker's ttl starts at three years, which every server allows, so the ttl tells its age.
local MARKER_TTL = 94608000000

-- Returns the line of INFO with this name, or nothing if there is none or INFO is not permitted. An
-- id of zeros counts as none, because a server resets `master_replid2` without losing a key. The
-- second result is the whole section.
local function info_line(section, name)
  local info = try('INFO', section)
  local start = type(info) == 'string' and info:find('\n' .. name .. ':', 1, true)
  local line = start and info:match('%S+', start)
  return line and not line:find(':00+$') and line, info
end

local function lacks_fact(marker, fact)
  return fact and not marker:find(fact .. ' ', 1, true)
end

-- Returns the server's uptime if it has never been promoted and has never run `command`, and
-- otherwise 0. The statistics prove that only if they list the INFO that this script has run, and
-- were never reset. Redis 6.2 counts a reset as plain `config`. A replica that is promoted before
-- its first sync soon loses its `master_replid2`, so look for the commands that promote too.
local function uptime_if_never_ran(command)
  local has_statistics, ran = info_line('commandstats', 'cmdstat_info')
  local is_unused = has_statistics and not info_line('replication', 'master_replid2')
  local names = '_' .. command .. ' |resetstat _config _replicaof _slaveof |failover'
  for name in names:gmatch('%S+') do
    is_unused = is_unused and not ran:find(name .. ':calls=[1-9]')
  end
  local uptime = is_unused and info_line('server', 'uptime_in_seconds')
  -- The limit keeps most of the marker's ttl.
  return math.min(1000 * (uptime and uptime:match(':(%d+)') or 0), 1e9)
end

local comparison = ARGV[#ARGV]
if comparison == 'marker' or comparison == 'evictions' or comparison == 'facts' then
  local marker = ARGV[#ARGV - 1]
  if try('GET', KEYS[#KEYS - (ARGV[2] == '' and 0 or 2)]) ~= marker
    or comparison ~= 'marker' and lacks_fact(marker, info_line('stats', 'evicted_keys'))
    or comparison == 'facts' and lacks_fact(marker, info_line('replication', 'master_replid2'))
    or comparison == 'facts' and lacks_fact(marker, info_line('server', 'run_id'))
  then
    return { err = 'STALEMARKER the node may have lost keys' }
  end
end

-- A server with hash slots has a marker of another form, which shard.lua checks. While that server
-- may not grant locks, this is a function that replaces the operations which would.
-- luacheck: push ignore 221
local restrict
-- luacheck: pop

-- The floor ---------------------------------------------------------------------------------------

-- Tokens must keep growing after a counter has expired, so a node keeps two numbers for all of its
-- locks. They have 16 digits each, and share a key that never expires:
--
--   the floor            new tokens must be above it
--   the high-water mark  follows the clients' time of day, and is copied to the floor whenever
--                        the timer, a key with a ttl of 50 s, has run out
--
-- A counter may be short only if its token is at or below the high-water mark. It then gets its
-- lock key's ttl plus a minute, so it outlives the current timer. Once it has expired, a call
-- either finds no running timer and uses the high-water mark as its floor, or finds a newer timer,
-- which started when the floor was raised. Either way, the floor covers the forgotten token.
--
-- Any other counter is long. It expires `remember` after its last use even if the floor has not
-- reached it, and then only the clients' proposals keep its tokens growing.
--
-- "Why a counter can expire" in proofs.md has the proof and its limits.

local MIN_FLOOR, MAX_FLOOR = '0000000000000000', '9999999999999999'

-- The timer's ttl, and the time that a short counter gets on top of its lock key's ttl. NOTE: the
-- margin must be the longer one, so that a short counter outlives the timer.
local TIMER_TTL, COUNTER_MARGIN = 50000, 60000

-- `client_time` is nil unless this call uses short counters.
local client_time, floor_key = #ARGV[2] == 16 and ARGV[2] or nil, KEYS[#KEYS - 1]
-- No proposal is above MAX_FLOOR, so that one keeps acquires off the fast path.
local floor, high_mark = restrict and MAX_FLOOR or MIN_FLOOR, MIN_FLOOR

if ARGV[2] ~= '' then
  local timer = KEYS[#KEYS]
  local stored, left = try('GET', floor_key), try('PTTL', timer)
  if type(stored) == 'string' and #stored == 33 then
    floor, high_mark = stored:match('^(%d+) (%d+)$')
  elseif stored then
    floor = nil
  end
  if not floor or #floor ~= 16 then
    -- The key is damaged or unreadable. Use a floor that no token can exceed, so that grants fail
    -- while the other operations keep working.
    floor, high_mark, client_time = MAX_FLOOR, MAX_FLOOR, nil
  end
  -- More than TIMER_TTL is left if the node's clock was set back, which also counts as run out.
  local has_run_out = type(left) ~= 'number' or left < 0 or left > TIMER_TTL
  if has_run_out then
    floor = high_mark
  end
  if client_time and (has_run_out or high_mark < client_time) then
    local raised = high_mark < client_time and client_time or high_mark
    -- NOTE: restart the timer only if the floor was stored, which fails on a full node. Otherwise
    -- later calls would see a running timer and trust the old floor.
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

-- The fast path -----------------------------------------------------------------------------------

-- The parameters of the latest `t` request. If they describe an acquire that the fast path can run,
-- the other two are the ttls for its lock key and its counter, and otherwise nil.
local last_params, fast_lock_ttl, fast_counter_ttl

-- Runs the two most common requests, with the same replies as `acquire` and `release`: acquiring
-- one key with one token, and an `r` or `q` release. Starts at KEYS[first] and ARGV[arg_index].
--
-- When it meets a request or an outcome that it cannot handle, it restores any values that this
-- request changed, and leaves it to the general path. It then returns the index of the request's
-- first key, the index of its value, and its parameters, which are nil once all requests have run.
--
-- It handles only proposals above `floor_token`. If the call uses short counters, `counter_margin`
-- is set, and the proposal must not exceed `max_short_token`, the high-water mark. These three are
-- passed as arguments, because every upvalue costs an allocation each time the script runs.
local function run_fast_path(first, arg_index, floor_token, max_short_token, counter_margin)
  -- The bytes of the codes `t`, `r` and `q`, and the parameters that `r` and `q` stand for.
  local NEW_PARAMS, RELEASE, QUIET = 116, 114, 113
  local RELEASE_PARAMS, QUIET_PARAMS = 'release 1 0 0 0 1', 'release 1 0 0 0 0'
  -- Locals are faster to access than globals and upvalues.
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
            -- Restore the old token as a long counter, because it may be above the high-water mark.
            -- The pattern extracts `remember`.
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

-- Most calls end here, which saves creating the functions of the general path below. Creating them
-- costs the node more than granting a free lock does.
local next_key, next_arg, next_params =
  run_fast_path(1, 3, floor, high_mark, client_time and COUNTER_MARGIN)
if not next_params then
  return replies[2] and replies or -replies[1]
end

-- Helpers -----------------------------------------------------------------------------------------

-- Runs a command. If the node rejects it, raises an error that names the command and the key.
local function call(command, key, ...)
  local response = try(command, key, ...)
  if type(response) == 'table' and response.err then
    error(response.err .. ' (' .. command .. ' ' .. key .. ')', 0)
  end
  return response
end

-- Returns the value of a lock key, or false if it is free. Returns true if the key is not a string,
-- which means that it belongs to another client.
local function holder(key)
  local value = try('GET', key)
  if type(value) ~= 'table' then
    return value
  end
  return value.err:find('WRONGTYPE', 1, true) ~= nil or call('GET', key)
end

-- Publishes the release of a key, and returns the number of subscribers. Errors are ignored, so
-- that a user without permission for the channel can still release.
local function publish(key, value)
  local listeners = try('PUBLISH', CHANNEL_PREFIX .. key, value)
  return type(listeners) == 'number' and listeners or 0
end

-- Returns `stored` plus `span`. Raises an error that names `counter` unless `stored` is a
-- non-negative integer and the sum is below 2^53, the limit up to which Lua's doubles are exact.
local function checked_token(counter, stored, span)
  local number = tonumber(stored)
  if not number or number < 0 or number % 1 ~= 0 or number + span >= 2 ^ 53 then
    error('BADCOUNTER ' .. counter .. ' leaves no token below 2^53', 0)
  end
  return number + span
end

-- Returns `proposal` or the floor plus `span`, whichever is larger.
local function above_floor(proposal, span)
  if floor == MAX_FLOOR then
    -- If the floor's key was unreadable, read it again to raise the node's own error.
    call('GET', floor_key)
  end
  local least = checked_token(floor_key, floor, span)
  return least > tonumber(proposal) and string.format('%.0f', least) or proposal
end

-- Returns the ttl, short or long, for a counter that holds `token` and whose lock key has
-- `lock_ttl` left. May raise the high-water mark so that the counter can be short.
local function choose_counter_ttl(params, token, lock_ttl)
  local number = client_time and tonumber(token)
  if not number then
    return params.remember
  end
  -- Raise the high-water mark to a token that is less than a second ahead of the client's time or
  -- the floor. NOTE: do not measure that second from the high-water mark itself, or a series of
  -- tokens that are ahead could push it up step by step.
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

-- Sets all counters of a request to the same token, and returns it. That token is at least
-- `proposal`, and at least `span` above both the floor and every old counter.
local function reserve(first, last, params, proposal)
  local top = above_floor(proposal, tonumber(params.span))
  local counter_ttl = choose_counter_ttl(params, top, params.ttl)
  for i = first + params.count, last + params.count do
    -- Write first and check afterwards. The proposal is usually above the counter, so this takes
    -- only one command.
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

-- Sets all lock keys to `value`, or none of them, and reserves `span` tokens that no other client
-- gets. Returns 1 if the largest of these tokens is `proposal`, and otherwise that token as a
-- string. If a key is already held, returns its value and its ttl (-1 if it never expires).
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

-- Deletes every lock key that holds `value`, and publishes the value if `notify` is set. Returns 1
-- plus the largest number of subscribers that any key had, or 0 if a key did not hold the value.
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

-- If all lock keys hold `value`, extends them to at least `ttl` from now, keeps their counters
-- alive, and returns 1. Otherwise returns 0.
local function extend(first, last, params, value, token)
  for i = first, last do
    if holder(KEYS[i]) ~= value then
      return 0
    end
  end
  for i = first, last do
    -- A renewal with a shorter ttl must not shorten the lease.
    local left = call('PTTL', KEYS[i])
    if left < 0 and params.ttl == '0' then
      -- An operator has run PERSIST on the key. A `ttl` of 0 is only meant to check the lease, so
      -- skip PEXPIRE, which would delete the key.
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

-- Returns the operations that few calls need. Lua creates every function again each time the script
-- runs, so these are wrapped in order to create them only on demand.
local function rare_operations()
  -- Raises every counter to at least `token`. Token 0 is for keys that belong to no lease, such as
  -- waiting-writer keys, and needs no counter.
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

  -- Records the token that the client chose, the largest that its quorum granted. Returns 1, or 0
  -- and changes nothing if a lock key does not hold `value`.
  local function raise(first, last, params, value, token)
    for i = first, last do
      -- Without this check, a client whose lease has ended could record the next holder's token.
      if holder(KEYS[i]) ~= value then
        return 0
      end
    end
    record(first, last, params, token)
    return 1
  end

  -- Restores a lease on a node that lacks it, by recording its token and setting the missing lock
  -- keys. Returns 1, or 0 and changes nothing if a key holds another value.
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

  -- Lowers the ttl of every lock key that holds `value` to `ttl`, unless it expires sooner or
  -- never. Returns 1, or 0 if a key did not hold the value.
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

  -- Returns a flat array of each key's value and ttl. The value of a free key is false.
  local function inspect(first, last)
    local states = {}
    for i = first, last do
      states[#states + 1] = call('GET', KEYS[i])
      states[#states + 1] = call('PTTL', KEYS[i])
    end
    return states
  end

  -- Stores `max_ttl`, the longest lease that a client uses, in a key that expires after `ttl`.
  -- Skips the write if `max_ttl` is 0 or the key holds a larger number. Returns the previous
  -- number, or 0. Errors are ignored, so that a node that rejects writes still responds.
  local function record_max_ttl(first, _, params, max_ttl)
    local stored = tonumber(try('GET', KEYS[first])) or 0
    if max_ttl ~= '0' and stored <= tonumber(max_ttl) then
      try('PEXPIRE', KEYS[first], params.ttl)
      try('SET', KEYS[first], max_ttl, 'PX', params.ttl)
    end
    return stored
  end

  -- Makes the markers stale that SWAPDB has moved to other databases, because another swap could
  -- bring one back without the locks that followed it. Leaves a different database selected.
  local function void_swapped_markers(key, current, swaps)
    for database in try('INFO', 'keyspace'):gmatch('\ndb(%d+)') do
      if try('SELECT', database).ok and try('GET', key) ~= current then
        try('SET', key, swaps, 'XX')
      end
    end
  end

  -- Replaces the marker if it is stale. Returns its value, its age, and the line of INFO with the
  -- eviction policy, which is false if the script can read no fact. `known` is the marker that the
  -- client has last seen on this node, or empty.
  local function check_marker(first, _, _, nonce, known)
    local key = KEYS[first]
    local marker, left = holder(key), call('PTTL', key)
    local age = MARKER_TTL - left
    local run, evictions = info_line('server', 'run_id'), info_line('stats', 'evicted_keys')
    local promotion = info_line('replication', 'master_replid2')
    if type(marker) ~= 'string' or left < 0 or age < 0
      or lacks_fact(marker, run) or lacks_fact(marker, promotion) or lacks_fact(marker, evictions)
    then
      local stale, swaps = marker, info_line('commandstats', 'cmdstat_swapdb')
      -- A server that has never run SET has never granted a lock. Backdate its marker, so that its
      -- first lock need not wait.
      age = known == '' and math.max(math.min(uptime_if_never_ran('set'), age), 0) or 0
      marker = table.concat({ nonce, run or '', promotion or '', evictions or '', '' }, ' ')
      -- Start with DEL, so that a full node accepts the SET that follows.
      call('DEL', key)
      call('SET', key, marker, 'PX', string.format('%.0f', MARKER_TTL - age))
      -- Void them only once for each swap. Behind a proxy that chooses the database, markers in use
      -- can share a name, and would otherwise keep voiding each other.
      if swaps and stale ~= swaps then
        void_swapped_markers(key, marker, swaps)
      end
    elseif known ~= '' and known ~= marker then
      -- The marker may be old because another server has taken over the address. Only this client
      -- can tell, so reset the age for the clients that start later.
      age = 0
      call('PEXPIRE', key, string.format('%.0f', MARKER_TTL))
    end
    local has_facts = run or promotion or evictions
    return { marker, age, has_facts and (info_line('memory', 'maxmemory_policy') or '') or false }
  end

  return {
    marker = check_marker,
    raise = raise,
    heal = heal,
    shorten = shorten,
    inspect = inspect,
    max_ttl = record_max_ttl,
  }
end

-- Shared leases -----------------------------------------------------------------------------------

-- Returns the operations for readers, who can hold a lock together. `join`, `renew`, `rejoin` and
-- `leave` reply like a writer's `acquire`, `extend`, `heal` and `release`.
--
-- A shared lock's key is still a plain string, so any other client's `SET NX` fails. The key
-- expires with its longest-lived reader. After a header, it has two lines for each reader: its
-- value, and its expiry offset. This reader expires 1500 ms before the key does:
--
--   redlock:shared
--   10.0.0.7:4711:kZ3...
--   1500
local function reader_operations()
  local SHARED = 'redlock:shared'
  -- The list is limited because every operation rewrites it, and the node serves no other client in
  -- the meantime. NOTE: `protocol/resource.rs` has the same two values.
  local MAX_READERS, FULL = 256, 'redlock:shared:full'

  -- Parses a lock key, skipping expired readers. Returns nil if the key never expires or holds
  -- anything but a list of readers, and otherwise a table with these fields:
  --
  --   left         the key's ttl, or 0 if it is free
  --   own          the ttl of the reader with `value`, or 0 if it is not listed
  --   values       the values of the other readers
  --   reader_ttls  their ttls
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
      -- After PERSIST, the readers' ttls are unknown. Treat the key as another client's, so that a
      -- new reader does not drop them as expired.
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

  -- Writes the other readers in `lock` back to the key, and adds the reader with `value` unless its
  -- ttl, `own`, is 0. If no reader is left, deletes the key and returns false.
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

  -- Lists the reader in all `locks` for at least `ttl`. Also sets all counters to the same token,
  -- and returns it. That token is at least `token`, and at least `span` above every old counter.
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

  -- Adds a reader with a new token. A writer that is waiting for the lock keeps new readers out by
  -- setting the waiting-writer key, and the reply then has that key's value and ttl. A full list
  -- keeps them out too, and is reported as the holder FULL. With `goes_first`, the reader has
  -- waited longer than the writers, and ignores their keys.
  local function join(first, last, params, value, proposal, goes_first)
    local locks = {}
    for i = first, last do
      local writer_key = KEYS[i + 2 * params.count]
      local is_writer_waiting = not goes_first and holder(writer_key)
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

  -- Lists the reader for at least `ttl` and returns 1, provided that every lock key can be parsed
  -- and passes `is_allowed`. Otherwise returns 0.
  local function keep_reader(is_allowed, first, last, params, value, token)
    local locks = {}
    for i = first, last do
      locks[i] = read(KEYS[i], value)
      if not locks[i] or not is_allowed(locks[i]) then
        return 0
      end
    end
    -- Start with PEXPIRE, so that a full node accepts the SET that follows.
    call('PEXPIRE', KEYS[first + params.count], params.remember)
    store_reader(first, last, params, locks, value, token)
    return 1
  end

  -- Extends a reader's lease, if every lock key still lists the reader.
  local function renew(...)
    return keep_reader(function(lock) return lock.own > 0 end, ...)
  end

  -- Restores a reader on a node that lacks it, unless a writer holds one of the lock keys.
  local function rejoin(...)
    return keep_reader(function() return true end, ...)
  end

  -- Shortens a reader's lease to at most `ttl`, so a `ttl` of 0 removes the reader. If `notify` is
  -- set, removing the last reader publishes the release.
  local function leave(first, last, params, value)
    local listeners, has_all = 0, true
    for i = first, last do
      local lock = read(KEYS[i], value)
      if lock and lock.own > 0 then
        -- Start with PEXPIRE, so that a full node accepts the SET that follows.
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

-- waiters.lua sets this to a function that wraps the operation of a request with a place.
-- luacheck: push ignore 221
local with_lists
-- luacheck: pop

-- Returns three things about an operation:
--
--   its function
--   its KEYS per lock key          1: the lock key, 2: also its counter,
--                                  3: also its waiting-writer key
--   its ARGV after the parameters  0: none, 1: the value, 2: also the token
local function operation(name)
  if name == 'acquire' then
    return acquire, 2, 2
  elseif name == 'release' then
    return release, 1, 1
  elseif name == 'extend' then
    return extend, 2, 2
  elseif name == 'raise' or name == 'heal' or name == 'marker' then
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
  -- `renew` and `rejoin`.
  return reader_operations()[name], 2, 2
end

-- Run the request at which the fast path stopped, and then resume the fast path. Requests with the
-- same parameters parse them only once.
local parsed = {}
while next_params do
  local params = parsed[next_params]
  if not params then
    local name, count, ttl, span, remember, notify =
      next_params:match('([%l_]+) (%d+) (%d+) (%d+) (%d+) (%d)')
    local place = next_params:match('^(%w+)@')
    local run, keys, args = operation(name)
    run = place and with_lists(name, run, place) or run
    params = {
      run = restrict and restrict(name, run) or run, keys = keys, args = args,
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
