-- Stores a record for a new epoch, unless another instance has done so since the caller looked.
--
-- KEYS: the hash of the record
-- ARGV: the epoch that the caller saw or '', then fields and values

if (redis.call('HGET', KEYS[1], 'epoch') or '') ~= ARGV[1] then return 0 end
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], unpack(ARGV, 2))
return 1
