package objectd

import (
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
)

// fakeMarks implements Config.MarkFeature.
type fakeMarks struct {
	mu     sync.Mutex
	errs   map[chain.StoreID]error
	marked []chain.StoreID
}

func (m *fakeMarks) mark(id chain.StoreID, _ uint32) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.errs[id] == nil {
		m.marked = append(m.marked, id)
	}
	return m.errs[id]
}

func (m *fakeMarks) fail(disk int, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.errs[disk1(disk)] = err
}

func (m *fakeMarks) disks() []chain.StoreID {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]chain.StoreID{}, m.marked...)
}

// twoAtLevel starts a node whose chains are on two disks.
func twoAtLevel(t *testing.T, level uint32) (*host, *fakeMarks) {
	h, marks := newHost(t, 2), &fakeMarks{errs: map[chain.StoreID]error{}}
	h.mark = marks.mark
	m := chainsOn(1, 1, on(0), on(1))
	m.Feature = level
	h.start().SetMap(m)
	order(t, h.node, on(0), 1)
	return h, marks
}

// setBucket proposes a bucket row. It needs chain.FeatureVersions unless the bucket is unversioned.
func setBucket(t *testing.T, n *Node, generation uint64, v tablet.Versioning) error {
	a, err := n.Propose(t.Context(), indexChain, on(0), &tablet.Command{
		Op: chain.OpID{2, byte(generation)}, Tablet: 1, Generation: 1, Bucket: chain.BucketID{1}, ObservedTime: order(t, n, on(0), 1).Time,
		Action: &tablet.SetBucket{Row: tablet.BucketRow{Generation: generation, Versioning: v}},
	})
	if err == nil && a.Status != tablet.StatusOK {
		t.Errorf("status %v: %s", a.Status, a.Detail)
	}
	return err
}

func TestHeadOrdersCodedRowsOnlyAtTheirLevel(t *testing.T) {
	for _, level := range []uint32{chain.FeatureCoding - 1, chain.FeatureCoding} {
		synctest.Test(t, func(t *testing.T) {
			h, marks := twoAtLevel(t, level)
			require.NoError(t, setBucket(t, h.node, 1, tablet.Unversioned))
			_, err := h.node.Propose(t.Context(), indexChain, on(0), &tablet.Command{
				Op: chain.OpID{3}, Tablet: 1, Generation: 1, Bucket: chain.BucketID{1}, BucketGen: 1, Key: "k", ObservedTime: order(t, h.node, on(0), 1).Time,
				Action: &tablet.PutObject{Object: tablet.Object{Meta: tablet.Meta{Code: chain.DefaultCode}}},
			})
			require.Equal(t, level < chain.FeatureCoding, chain.IsRefusal(err, chain.RefusedNotReady), "%v", err)
			require.Equal(t, level == chain.FeatureCoding, len(marks.disks()) == 2)
		})
	}
}

func TestHeadStaysWithinTheLevelOfItsMap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, marks := twoAtLevel(t, chain.FeatureVersions-1)
		require.NoError(t, setBucket(t, h.node, 1, tablet.Unversioned))
		err := setBucket(t, h.node, 2, tablet.VersioningEnabled)
		require.True(t, chain.IsRefusal(err, chain.RefusedNotReady), "%v", err)
		require.Empty(t, marks.disks())

		m := chainsOn(2, 1, on(0), on(1))
		m.Feature = chain.FeatureVersions
		h.node.SetMap(m)
		require.NoError(t, setBucket(t, h.node, 2, tablet.VersioningEnabled))
		require.NoError(t, setBucket(t, h.node, 3, tablet.VersioningSuspended))
		require.Equal(t, []chain.StoreID{disk1(0), disk1(1)}, marks.disks())
	})
}

func TestFullDiskStoresNoVersionsWithoutTheMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, marks := twoAtLevel(t, chain.FeatureVersions)
		marks.fail(0, syscall.ENOSPC)
		err := setBucket(t, h.node, 1, tablet.VersioningEnabled)
		require.True(t, chain.IsRefusal(err, chain.RefusedNotReady), "%v", err)
		require.NoError(t, setBucket(t, h.node, 2, tablet.Unversioned), "the head goes on")

		marks.fail(0, nil)
		marks.fail(1, syscall.ENOSPC)
		done := make(chan error, 1)
		go func() { done <- setBucket(t, h.node, 3, tablet.VersioningEnabled) }()
		time.Sleep(3 * time.Second)
		require.Empty(t, done, "the follower has stored the entry")
		marks.fail(1, nil)
		require.NoError(t, <-done)
		require.Zero(t, h.master.lost(on(1), indexChain))
	})
}

func TestDiskThatCannotBeMarkedFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, marks := twoAtLevel(t, chain.FeatureVersions)
		marks.fail(1, syscall.EIO)
		go func() { _ = setBucket(t, h.node, 1, tablet.VersioningEnabled) }() // ends with the test
		waitFor(t, time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
		require.ErrorIs(t, h.master.failure(disk1(1)), syscall.EIO)
	})
}

func TestSnapshotWithVersionsNeedsTheMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := twoAtLevel(t, chain.FeatureVersions)
		install := func() index.Effect {
			page, err := h.node.disks()[disk1(0)].st.ReadPage(store.Key{Chain: indexChain, Incarnation: 1}, nil, pageRows, pageBytes)
			require.NoError(t, err)
			return index.InstallPage{Page: page}
		}
		require.NoError(t, setBucket(t, h.node, 1, tablet.Unversioned))
		require.Zero(t, neededFeature(install()))
		require.NoError(t, setBucket(t, h.node, 2, tablet.VersioningEnabled))
		require.EqualValues(t, chain.FeatureVersions, neededFeature(install()))
	})
}

func TestAccountsWaitForTheMarkOfTheirLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, marks := twoAtLevel(t, chain.FeatureAccounts)
		addAccount := func() error {
			_, err := h.node.Propose(t.Context(), indexChain, on(0), &tablet.Command{
				Op: chain.OpID{3}, Tablet: 1, Generation: 1, Key: tablet.IdentitiesKey, ObservedTime: order(t, h.node, on(0), 1).Time,
				Action: &tablet.SetIdentities{Changes: []tablet.NamedValue{{Name: "account", Value: []byte("{}")}}},
			})
			return err
		}
		require.NoError(t, setBucket(t, h.node, 1, tablet.VersioningEnabled))
		marks.fail(0, syscall.ENOSPC)
		require.True(t, chain.IsRefusal(addAccount(), chain.RefusedNotReady))
		require.NoError(t, setBucket(t, h.node, 2, tablet.VersioningSuspended))
		marks.fail(0, nil)
		require.NoError(t, addAccount())
	})
}
