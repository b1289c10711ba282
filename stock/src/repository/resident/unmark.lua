-- Removes the marks of records. A hash whose epoch has ended is deleted. Any other one keeps its
-- pending units, and is loaded again by the next order.
--
-- KEYS: the hashes of the records
-- ARGV: the run_id of records that are being released, then for each record the epoch that has
--       ended, or ''

for n, hash in ipairs(KEYS) do
  if redis.call('HGET', hash, 'epoch') == ARGV[n + 1] then
    redis.call('DEL', hash)
  elseif redis.call('HGET', hash, 'run_id') == ARGV[1] then
    redis.call('HDEL', hash, 'run_id')
    redis.call('PERSIST', hash)
  end
end
