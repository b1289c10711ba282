-- Stores a record for a new epoch, unless another instance has loaded or marked it since the caller
-- looked.
--
-- KEYS: the hash of the record
-- ARGV: the epoch that the caller saw or '', the run_id of records that are being released, then
--       fields and values

local found = redis.call('HMGET', KEYS[1], 'epoch', 'run_id')
if (found[1] or '') ~= ARGV[1] or found[2] == ARGV[2] then return 0 end
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], unpack(ARGV, 3))
return 1
