package clustersim

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/fsck"
	"catena/objectd/store"
)

func runFsck(t *testing.T, p *Process) fsck.Report {
	t.Helper()
	check, err := p.NewFsck(fsck.Config{PageSize: 32})
	require.NoError(t, err)
	r := check.Run(testContext(t))
	require.Empty(t, r.Unchecked)
	return r
}

func TestFsckIsSilentUnderLoadWithSplits(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{ReleaseGrace: time.Second}, func(f *fleetTest) {
		f.form(3)
		p := f.Machines[0].Process()
		tablets := len(p.Map().Tablets)
		defer f.load(p)()
		for i, at := range [][2]string{{f.l.Bucket(), midLedger}, {f.w.Bucket(), f.w.RegisterKey(1, 0)}} {
			time.Sleep(2 * time.Second)
			require.NoError(f.t, p.BeginSplit(f.within(time.Minute), at[0], at[1]))
			for end := time.Now().Add(2 * time.Second); time.Now().Before(end); sleepAligned(p.Context(), 250*time.Millisecond) {
				require.Empty(f.t, runFsck(f.t, p).Findings)
			}
			awaitTablets(f.t, p, tablets+i+1)
		}
		require.NotZero(f.t, runFsck(f.t, p).Chunks)
	})
}

// alterBody changes the bytes of a body row in a stopped replica. Their checksums stay valid.
func alterBody(t *testing.T, d *Disk, k store.Key) {
	st, err := store.Open(store.Config{FS: d.mem, Dir: d.Name + "/store", StoreID: d.ID, DecodeRows: tablet.DecodeRows})
	require.NoError(t, err)
	page, err := st.ReadPage(k, nil, 1000, 1<<20)
	require.NoError(t, err)
	row := page.Rows[slices.IndexFunc(page.Rows, func(r index.Row) bool { return r.Payload != nil })]
	row.Payload[0]++
	done := make(chan error, 1)
	st.RepairPayload(k, row.Key, row.Payload, func(err error) { done <- err })
	require.NoError(t, errors.Join(<-done, st.Close()))
}

func TestScrubReplacesAContradictedMember(t *testing.T) {
	longtest.Skip(t)
	for _, position := range []int{0, 2} {
		t.Run(fmt.Sprint(position), func(t *testing.T) {
			bubble(t, func(t *testing.T) { testContradictedMember(t, position) })
		})
	}
}

func testContradictedMember(t *testing.T, position int) {
	ctx, c := testContext(t), build(t, Config{Tablets: 1, DataChains: 1})
	l, w := startCluster(t, c, 1)
	require.NoError(t, putSmall(ctx, c.Process(), w.Bucket(), "k"))
	time.Sleep(time.Second)
	m := c.Process().Map()
	cfg := m.Chains[m.Tablets[1].Chain]
	wrong := cfg.Serving[position]
	require.NoError(t, c.Stop())
	alterBody(t, c.Disk(wrong.Store), store.Key{Chain: cfg.Chain, Incarnation: wrong.Incarnation})
	require.NoError(t, c.Start(ctx))
	p := c.Process()
	found := runFsck(t, p).Findings
	require.Len(t, found, 1)
	require.Equal(t, []chain.StoreID{wrong.Store}, found[0].Stores)

	var most uint64
	for _, n := range scrubAndRepair(t, ctx, c) {
		most = max(most, n)
	}
	require.Positive(t, most, "any member may be the first to compare")
	settle(t, c, l, w)
	require.Empty(t, runFsck(t, p).Findings)
	finish(t, c, l, w)
}
