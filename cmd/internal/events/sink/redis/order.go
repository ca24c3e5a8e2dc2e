package redis

import "catena/cmd/internal/events/sink"

// orderScript runs an HSET or HDEL, unless the hash has seen a later event of the object. Around a failover, a gateway can send an old
// event late. The script compares sequencers, which grow with each write of a key. It finds the last one in the field's value. A
// removal leaves no value, so it stores its sequencer in a Redis key of its own for ten minutes. The sequencers of reads, and MinIO's
// shorter ones, cannot be compared.
//
// KEYS are the hash and the key for a removal. ARGV are the sequencer, the field, and the value unless this is a removal.
const orderScript = `
local removed = redis.call('GET', KEYS[2])
if removed and ARGV[1] < removed then return 0 end
local old = redis.call('HGET', KEYS[1], ARGV[2])
if old and not string.find(old, '"eventName":"s3:ObjectAccessed:', 1, true) then
  local seen = string.match(old, '^.*"sequencer":"(%x+)"')
  if seen and #seen == #ARGV[1] and ARGV[1] < seen then return 0 end
end
if not ARGV[3] then
  redis.call('SET', KEYS[2], ARGV[1], 'EX', 600)
  return redis.call('HDEL', KEYS[1], ARGV[2])
end
if removed then redis.call('DEL', KEYS[2]) end
return redis.call('HSET', KEYS[1], ARGV[2], ARGV[3])`

// orderedCommand wraps the command for a hash in orderScript.
func (c *conn) orderedCommand(m sink.Message) (name string, args []any) {
	name, args = c.command(m)
	if m.IsTest {
		return name, args
	}
	removal := c.key + ":removed:" + m.Bucket + "/" + m.Key
	return "EVAL", append([]any{orderScript, 2, c.key, removal, m.Sequencer}, args[1:]...)
}
