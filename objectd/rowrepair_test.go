package objectd

import (
	"testing"
	"testing/synctest"

	"catena/chain"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
)

// otherChain is an index chain without running replicas.
const otherChain chain.ChainID = 9

// The masters could promote a replica that was filled with damaged rows, and remove the one with the intact rows.
func TestDamageFromBeforeARestartIsReportedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		_, err := newIndexReplica(n, n.disks()[disk1(0)], store.Recovered{Key: store.Key{Chain: otherChain, Incarnation: 1}, DamagedRows: [][]byte{{1}}})
		require.NoError(t, err)
		require.Equal(t, 1, h.master.countReports(chain.ReportDamaged, on(0), otherChain))
		h.stop()
	})
}

// A brief read error in the rows kept a replica damaged until the next restart.
func TestReplicaIsRepairedOnceItsRowsCanBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		d, key := n.disks()[disk1(0)], store.Key{Chain: otherChain, Incarnation: 1}
		r, err := newIndexReplica(n, d, store.Recovered{Key: key})
		require.NoError(t, err)
		damage := &store.Error{Kind: store.ErrDamaged, Op: "test"}
		r.reportDamage(damage)
		for range 2 {
			r.repairRows() // cannot read the rows, because the store does not have the replica yet
		}
		require.Zero(t, h.master.countReports(chain.ReportRepaired, on(0), otherChain))
		require.NoError(t, d.change(func(done func(error)) { d.st.Append(done, store.CreateReplica(key, chain.KindIndex)) }))
		r.repairRows()
		require.Equal(t, 1, h.master.countReports(chain.ReportRepaired, on(0), otherChain))
		r.reportDamage(damage)
		require.True(t, r.newDamage.Load(), "the rows are checked again if the damage returns")
		h.stop()
	})
}

// A payload that nobody reads is repaired too once compaction finds it damaged.
func TestDamageThatCompactionFindsIsRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		key := store.Key{Chain: indexChain, Incarnation: on(0).Incarnation}
		n.reportRowDamage(n.disks()[disk1(0)], key, &store.Error{Kind: store.ErrDamaged, Op: "test"})
		require.Equal(t, 1, h.master.countReports(chain.ReportDamaged, on(0), indexChain))
		waitFor(t, 2*checkRowsEvery, func() bool { return h.master.countReports(chain.ReportRepaired, on(0), indexChain) > 0 })
		h.stop()
	})
}
