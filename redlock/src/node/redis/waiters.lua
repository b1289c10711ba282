-- The lists of waiters, which say whose turn it is to ask for a lock. The client inserts this file
-- into lock.lua.
--
-- A list is only a hint. It can make an acquire fail, but a grant is always the work of the
-- operation in lock.lua. Errors of the list's commands are ignored, and the call does not declare
-- the list's key, so a node that forbids that key or rejects writes loses only the order.
--
-- `redlock:waiters:{KEY}` is a string of sorted places, which protocol/waiters.rs describes:
--
--   1798761600001234 40417733 100 w
--   stamp            id       |   the kind: w for a writer, l for a loop, r for a reader
--                             the reservation in ms
--
-- The spaces are not stored. The stamp and the id are the place's rank.
--
-- To call the first waiter, the node appends its place to a notice, on a line of its own. If the
-- lock key is free, it also cuts the list's ttl to that waiter's reservation. A waiter that misses
-- its turn therefore takes the list with it, and the others return with their ranks.
--
-- NOTE: node/sim/waiters.rs has the same rules.

-- luacheck: read globals try holder publish
-- luacheck: globals with_lists

-- Wraps `operation`, which acquires or releases, for a request that has this `place`.
with_lists = function(name, operation, place)
  local WIDTH, RANK_WIDTH, MAX_PLACES, LIST_TTL = 28, 24, 256, 2000
  local rank, is_reader = place:sub(1, RANK_WIDTH), place:sub(-1) == 'r'

  -- Reads the list of a lock key, and splits it into the places ahead of this request and those
  -- behind it. A damaged list counts as empty.
  local function read(key)
    local list_key = 'redlock:waiters:{' .. key .. '}'
    local text = try('GET', list_key)
    local left = type(text) == 'string' and #text % WIDTH == 0 and try('PTTL', list_key)
    if type(left) ~= 'number' or left <= 0 then
      text, left = '', LIST_TTL
    end
    local low, high = 0, #text / WIDTH
    while low < high do
      local middle = math.floor((low + high) / 2)
      if text:sub(middle * WIDTH + 1, middle * WIDTH + RANK_WIDTH) < rank then
        low = middle + 1
      else
        high = middle
      end
    end
    local split = low * WIDTH
    local is_listed = text:sub(split + 1, split + RANK_WIDTH) == rank
    return {
      key = key, list_key = list_key, text = text, left = left, ttl = left, is_listed = is_listed,
      ahead = text:sub(1, split), behind = text:sub(split + 1 + (is_listed and WIDTH or 0)),
      was_held = holder(key),
    }
  end

  local function read_all(first, last)
    local lists = {}
    for i = first, last do
      lists[#lists + 1] = read(KEYS[i])
    end
    return lists
  end

  -- Stores `text` as the list, for `list.ttl`.
  local function write(list, text)
    if text == list.text and list.ttl ~= list.left then
      try('PEXPIRE', list.list_key, list.ttl)
    elseif text ~= list.text and text == '' then
      try('DEL', list.list_key)
    elseif text ~= list.text then
      try('SET', list.list_key, text:sub(1, MAX_PLACES * WIDTH), 'PX', list.ttl)
    end
  end

  -- Returns how long a free lock key is reserved for the first place in `text`.
  local function reservation(text)
    return tonumber(text:sub(RANK_WIDTH + 1, WIDTH - 1)) or 1
  end

  -- Publishes `value` with the first place in `text`, and returns the number of subscribers.
  local function call_first(list, text, value)
    return publish(list.key, text == '' and value or value .. '\n' .. text:sub(1, WIDTH))
  end

  -- Removes the request's place. `released` is the value whose release has freed the lock key, if
  -- any. Calls the next waiter after such a release, or if this one was first. Returns the number
  -- of subscribers.
  local function leave(list, released)
    local rest = list.ahead .. list.behind
    local was_first = list.is_listed and list.ahead == ''
    local calls = rest ~= '' and (was_first or released)
    if calls then
      list.ttl = was_first and LIST_TTL or list.ttl
      if released or not holder(list.key) then
        list.ttl = math.min(list.ttl, reservation(rest))
      end
    end
    write(list, rest)
    return (calls or released) and call_first(list, rest, released or '') or 0
  end

  -- Runs the acquire, unless the request would overtake an older waiter by taking a free lock key
  -- or by joining its readers. The reply then names `redlock:reserved:` and the first place as the
  -- holder.
  local function ask(first, last, params, value, proposal)
    local lists, reply, keeps_a_place = read_all(first, last), nil, false
    local has_older_rival, has_younger_writer = false, false
    for number, list in ipairs(lists) do
      local is_behind = list.ahead:find(is_reader and '[wl]' or '.')
      -- Once a waiting writer has set its key, the operation itself keeps new readers out.
      local can_join = is_reader and tostring(list.was_held):find('^redlock:shared\n')
        and not holder(KEYS[first + number - 1 + 2 * params.count])
      if is_behind and (can_join or not list.was_held) then
        if not can_join and list.ttl > reservation(list.ahead) then
          -- The key has expired, or was released by a client that ignores the list.
          list.ttl = reservation(list.ahead)
          call_first(list, list.ahead, '')
        end
        reply = reply or { 'redlock:reserved:' .. list.ahead:sub(1, WIDTH), list.ttl }
      end
      list.blocks = is_behind or list.was_held
      keeps_a_place = keeps_a_place or list.blocks and list.is_listed
      has_older_rival = has_older_rival or is_behind
      has_younger_writer = has_younger_writer or list.behind:find('[wl]')
    end
    -- A reader ignores the key of a younger writer, or each would wait for the other.
    local goes_first = has_younger_writer and not has_older_rival
    reply = reply or operation(first, last, params, value, proposal, goes_first)
    local is_granted = type(reply) ~= 'table'
    for _, list in ipairs(lists) do
      -- Wait only at keys that block the request, and join no further list while one of them does.
      -- A request for several names would otherwise hold up a name that it cannot use yet.
      if not is_granted and list.blocks and (list.is_listed or not keeps_a_place) then
        -- Only the first waiter prolongs the list, so that a frozen one cannot stay in it.
        list.ttl = list.ahead == '' and LIST_TTL or list.ttl
        write(list, list.ahead .. place .. list.behind)
      elseif is_granted and not is_reader then
        list.ttl = LIST_TTL
        write(list, list.behind)
      else
        leave(list)
      end
    end
    return reply
  end

  -- Takes back an attempt that has lost, and restores the place that its grant has removed.
  local function undo(first, last, params, value)
    local reply = operation(first, last, params, value)
    for _, list in ipairs(reply ~= 0 and read_all(first, last) or {}) do
      write(list, list.ahead .. place .. list.behind)
      -- Never call the request itself, which would spin next to a holder of a bare quorum.
      if list.ahead ~= '' then
        call_first(list, list.ahead, '')
      end
    end
    return reply
  end

  -- Releases the lock, or only gives up the place if the keys do not hold `value`. If others wait,
  -- replies with the usual number and the longest list.
  local function finish(first, last, params, value)
    local lists, listeners, longest = read_all(first, last), 0, ''
    local reply = operation(first, last, { count = params.count, ttl = params.ttl }, value)
    for _, list in ipairs(lists) do
      local has_freed = list.was_held and not holder(list.key)
      listeners = math.max(listeners, leave(list, has_freed and value))
      if #list.ahead + #list.behind > #longest then
        longest = list.ahead .. list.behind
      end
    end
    if reply == 0 then
      return 0
    end
    return longest == '' and listeners + 1 or { listeners + 1, longest }
  end

  if name == 'acquire' or name == 'join' then
    return ask
  end
  return function(first, last, params, value)
    return (params.notify and finish or undo)(first, last, params, value)
  end
end
