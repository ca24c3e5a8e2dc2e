package clustersim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/master"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// Regression: a gateway sent its old time of a tablet to a silent head. The next head refused the repeat, so the
// outcome was unknown.
func TestFailoverAfterAGatewayWasIdle(t *testing.T) {
	longtest.Skip(t)
	inFleetOf(t, Config{Tablets: 1, DataChains: 1}, func(f *fleetTest) {
		f.form(3)
		idle, other := f.add(chain.RoleGateway, 1).Process(), f.Machines[0].Process()
		put := func(p *Process) {
			_, err := p.Put(f.within(time.Minute), f.w.Bucket(), "k", []byte("x"), objects.Condition{})
			require.NoError(f.t, err)
		}
		put(idle)
		time.Sleep(tablet.MaxObservedAge*time.Millisecond + time.Second)
		put(other)
		f.Isolate(f.MachineOf(f.tabletOf(other, "k").Head().Store))
		defer f.Net.Heal()
		put(idle)
	})
}

// tabletOf returns the chain that has a key of the workload's bucket.
func (f *fleetTest) tabletOf(p *Process, key string) *chain.Config {
	q := tablet.Query{Key: tablet.BucketRecordPrefix + f.w.Bucket(), Ask: tablet.AskRecord{}}
	res, err := p.Client.Query(f.within(time.Minute), q.Owner(), q)
	require.NoError(f.t, err)
	m := p.Map()
	c := m.Chains[m.Find(chain.OwnerKey(res.Record.ID, key)).Chain]
	return &c
}

// Regression: the head of a data chain could not reach its tail for the audit. No replica of any chain moved, and the
// status gave a wrong reason.
func TestCutBetweenHeadAndTailHoldsUpOnlyTheirChain(t *testing.T) {
	longtest.Skip(t)
	inFleetOf(t, Config{Tablets: 1, DataChains: 1}, func(f *fleetTest) {
		f.add(chain.RoleMaster, 1)
		for range 7 { // so that the head and the tail share no other chain
			f.add(chain.RoleStore, 1)
		}
		p := f.add(chain.RoleGateway, 1).Process()
		require.NoError(f.t, p.Operator.SetFactor(f.within(time.Minute), 3))
		f.prepare(p)
		var c chain.Config
		for _, c = range p.Map().Chains {
			if c.Kind == chain.KindData {
				break
			}
		}
		for id, other := range p.Map().Chains {
			hasBoth := slices.Contains(other.Serving, c.Head()) && slices.Contains(other.Serving, c.Tail())
			require.Equal(f.t, id == c.Chain, hasBoth, "the test needs another placement: %v", p.Map().Chains)
		}
		head, tail := f.MachineOf(c.Head().Store), f.MachineOf(c.Tail().Store)
		require.NoError(f.t, tail.Kill())
		f.Cut([]*Cluster{head, tail}, []*Cluster{head, tail})
		require.NoError(f.t, tail.Boot())
		_, err := f.WaitStatus(f.within(2*time.Minute), "the status names the cut", func(s *master.Status) error {
			if text := fmt.Sprintf("%+v", s); !s.Balanced || !strings.Contains(text, "to compare their chunks") {
				return fmt.Errorf("status: %s", text)
			}
			return nil
		})
		require.NoError(f.t, err)
		f.Net.Heal()
		f.settle()
	})
}
