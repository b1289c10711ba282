-- Removes a released record, unless its mark has expired and a buyer has loaded it again.
--
-- KEYS: the hash of the record
-- ARGV: the run_id of records that are being released

if redis.call('HGET', KEYS[1], 'run_id') == ARGV[1] then redis.call('DEL', KEYS[1]) end
