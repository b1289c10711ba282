-- Removes entries of a journal. Lists their refused requests, unless another instance has done so.
--
-- KEYS: the journal, the stream of refused orders
-- ARGV: {id in the journal: [[request id, changes, reason], ...], ...}
-- luacheck: read globals cjson

for id, requests in pairs(cjson.decode(ARGV[1])) do
  -- The removal comes first: a full server refuses only the first write of a script.
  if redis.call('XDEL', KEYS[1], id) == 1 then
    for _, refused in ipairs(requests) do
      local request, changes, reason = unpack(refused)
      redis.call('XADD', KEYS[2], '*', 'reason', reason, 'request', request, 'order', changes)
    end
  end
end
if redis.call('XLEN', KEYS[1]) == 0 then redis.call('DEL', KEYS[1]) end
