package codec

import "catena/chain"

// MaxReplicas limits each list of replicas in a decoded configuration.
const MaxReplicas = 64

// ConfigFormat encodes and decodes configurations. Index and data chains use the same fields, but
// store epochs and replica IDs with different byte orders. Both formats are on disks.
type ConfigFormat struct {
	PutEpoch      func(*Encoder, Number, chain.Epoch)
	DecodeEpoch   func(*chain.Epoch, Field) error
	PutReplica    func(*Encoder, Number, chain.ReplicaID)
	DecodeReplica func(*chain.ReplicaID, Field) error
}

// Fields of a configuration. The four lists of replicas follow fieldServing.
const (
	fieldChain Number = iota + 1
	fieldKind
	fieldEpoch
	fieldPrev
	fieldServing
	fieldSyncing
	fieldSettled
	fieldRecoverable
	fieldFactor
	fieldMinAck
	fieldDataShards
	fieldParityShards
	fieldShard
	fieldGeneration
)

// Marshal encodes a configuration.
func (m *ConfigFormat) Marshal(c *chain.Config) []byte {
	var e Encoder
	e.Uint(fieldChain, uint64(c.Chain))
	e.Uint(fieldKind, uint64(c.Kind))
	m.PutEpoch(&e, fieldEpoch, c.Epoch)
	m.PutEpoch(&e, fieldPrev, c.Prev)
	for i, list := range [...][]chain.ReplicaID{c.Serving, c.Syncing, c.Settled, c.Recoverable} {
		for _, r := range list {
			m.PutReplica(&e, fieldServing+Number(i), r)
		}
	}
	e.Uint(fieldFactor, uint64(c.Factor))
	e.Uint(fieldMinAck, uint64(c.MinAck))
	e.Uint(fieldDataShards, uint64(c.Shard.Code.K))
	e.Uint(fieldParityShards, uint64(c.Shard.Code.M))
	e.Uint(fieldShard, uint64(c.Shard.Number))
	e.Uint(fieldGeneration, c.Shard.Generation)
	return e.B
}

// Decode decodes the configuration in f.
func (m *ConfigFormat) Decode(c *chain.Config, f Field) error {
	return f.Fields(func(f Field) error {
		switch f.Num {
		case fieldChain:
			return f.Uint((*uint64)(&c.Chain))
		case fieldKind:
			return f.Uint8((*uint8)(&c.Kind))
		case fieldEpoch:
			return m.DecodeEpoch(&c.Epoch, f)
		case fieldPrev:
			return m.DecodeEpoch(&c.Prev, f)
		case fieldServing, fieldSyncing, fieldSettled, fieldRecoverable:
			list := [...]*[]chain.ReplicaID{&c.Serving, &c.Syncing, &c.Settled, &c.Recoverable}[f.Num-fieldServing]
			if len(*list) >= MaxReplicas {
				return f.Errorf("more than %d replicas", MaxReplicas)
			}
			var r chain.ReplicaID
			err := m.DecodeReplica(&r, f)
			*list = append(*list, r)
			return err
		case fieldFactor:
			return f.Uint8(&c.Factor)
		case fieldMinAck:
			return f.Uint8(&c.MinAck)
		case fieldDataShards:
			return f.Uint8(&c.Shard.Code.K)
		case fieldParityShards:
			return f.Uint8(&c.Shard.Code.M)
		case fieldShard:
			return f.Uint8(&c.Shard.Number)
		case fieldGeneration:
			return f.Uint(&c.Shard.Generation)
		}
		return nil
	})
}
