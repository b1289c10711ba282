-- Marks records that are about to be released: they take no orders, and are not loaded.
--
-- KEYS: the hashes of the records
-- ARGV: the run_id of such records, milliseconds until the records may be loaded again
-- Returns the epoch of each hash, or nil.

local epochs = {}
for n, hash in ipairs(KEYS) do
  -- A Redis that is out of memory rejects a script only at its first write, and always allows a
  -- deletion. So delete the field first, which lets the HSET through.
  redis.call('HDEL', hash, 'run_id')
  redis.call('HSET', hash, 'run_id', ARGV[1])
  redis.call('PEXPIRE', hash, ARGV[2])
  epochs[n] = redis.call('HGET', hash, 'epoch')
end
return epochs
