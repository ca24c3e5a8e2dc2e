package index

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// The survivor is below MinAck. It has applied entry 1, and entries 2 and 3 are pending.
func TestSnapshotOutlivesItsSource(t *testing.T) {
	for name, c := range map[string]struct {
		marks   func(own []Mark) []Mark
		applied uint64
		answer  Message
	}{
		"applied":     {func(own []Mark) []Mark { return own[1:2] }, 2, &Resume{}},
		"not applied": {func(own []Mark) []Mark { return own[:2] }, 1, &Offer{}},
		"another log": {func(own []Mark) []Mark { own[1].Digest++; return own[1:2] }, 1, &Offer{}},
		"only the newest marks": {func(own []Mark) []Mark {
			for len(own) <= maxMarks {
				own = append(own, Mark{Seq: uint64(len(own) + 1)})
			}
			return own[1:]
		}, 1, &Offer{}},
	} {
		t.Run(name, func(t *testing.T) {
			p := serving(t, 1)
			p.drop = func(env chain.Envelope) bool { return env.To == rid(1) }
			p.step(rid(1), Propose{ID: 2, Command: "second"})
			p.step(rid(1), Propose{ID: 3, Command: "third"})
			p.run()
			alone := conf(2, 1)
			alone.Syncing, alone.Recoverable = []chain.ReplicaID{rid(4)}, conf(1, 1, 2, 3).Serving
			p.add(rid(4), Recovered{})
			p.configure(alone, 4, 1)
			p.pass(p.r[rid(1)].cfg.Lease)

			source, env := p.r[rid(1)], chain.Envelope{Chain: 7, From: rid(4), To: rid(1)}
			env.Msg = &Welcome{Channel: p.r[rid(4)].up.ch, Holding: HoldsPartial, Marks: c.marks(source.log.marks(source.applied.Seq))}
			p.step(rid(1), Deliver{Env: env})
			require.Equal(t, c.applied, source.Status().Applied.Seq)
			require.IsType(t, c.answer, p.queue[0].Msg)
		})
	}
}
