-- Ends the sale of a record that is about to be released.
--
-- KEYS: the hash of the record
-- ARGV: the run_id of such records, milliseconds until the record may be loaded again

-- The removal comes first: a full server refuses only the first write of a script.
redis.call('HDEL', KEYS[1], 'run_id')
redis.call('HSET', KEYS[1], 'run_id', ARGV[1])
redis.call('PEXPIRE', KEYS[1], ARGV[2])
