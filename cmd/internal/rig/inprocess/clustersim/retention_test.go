package clustersim

import (
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

const year = 365 * 24 * time.Hour

// retentionTest is a fleet of four stores with a version that is retained for a month.
type retentionTest struct {
	*fleetTest
	store   versionStore
	version objects.Delete
	// members has the machines of the version's chain, from head to tail.
	members []*Cluster
}

func newRetentionTest(f *fleetTest) *retentionTest {
	p := f.add(chain.AllRoles, 1).Process()
	for range 3 {
		f.add(chain.RoleStore, 1)
	}
	require.NoError(f.t, p.poll(f.within(time.Minute), "the factor is 3", pace, func() error { return p.Operator.SetFactor(f.within(time.Second), 3) }))
	f.settle()
	r, ctx := &retentionTest{fleetTest: f, store: versionStore{p}}, f.within(time.Minute)
	// The masters must survive the loss of the chain's followers.
	for r.version.Bucket = "locked"; ; r.version.Bucket += "x" {
		require.NoError(f.t, r.store.CreateBucket(ctx, r.version.Bucket, true))
		if r.findMembers(); r.members[1] != p.c && r.members[2] != p.c {
			break
		}
	}
	lock := objects.Lock{Retention: objects.Retention{Mode: objects.Compliance, Until: time.Now().Add(year / 12)}}
	id, err := r.store.Put(ctx, r.version.Bucket, "key", []byte("retained"), lock)
	require.NoError(f.t, err)
	r.version.Key, r.version.Version = "key", id
	return r
}

func (r *retentionTest) findMembers() {
	p := r.store.p
	q := tablet.Query{Key: tablet.BucketRecordPrefix + r.version.Bucket, Ask: tablet.AskRecord{}}
	res, err := p.Client.Query(r.within(time.Minute), q.Owner(), q)
	require.NoError(r.t, err)
	r.members = nil
	for _, m := range p.Map().Chains[p.Map().Find(chain.OwnerKey(res.Record.ID, "key")).Chain].Serving {
		r.members = append(r.members, r.MachineOf(m.Store))
	}
}

func (r *retentionTest) attack() {
	_, _ = r.store.Delete(r.within(time.Second), r.version) // it may take effect later
}

func (r *retentionTest) requireKept() {
	r.t.Helper()
	var err error
	require.NoError(r.t, r.store.p.poll(r.within(time.Minute), "the tablet answers", time.Second, func() error {
		if _, err = r.store.Get(r.within(time.Second), r.version.Bucket, r.version.Key, r.version.Version); objects.KindOf(err) == objects.KindUnavailable {
			return err
		}
		return nil
	}))
	require.NoError(r.t, err)
}

// The followers defer the head's entries, but they fail. The joiner that replaces them accepts all that the head has.
func TestRetentionOutlastsAWrongClockInAChainThatShrinks(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		r := newRetentionTest(f)
		r.members[0].SetClock(year)
		r.attack()
		r.members[0].SetClock(0)
		require.NoError(t, r.members[1].Kill())
		require.NoError(t, r.members[2].Kill())
		time.Sleep(15 * time.Second)
		r.requireKept()
	})
}

// All clocks were wrong once. No follower defers an entry with the time that the tablet has kept since then.
func TestRetentionOutlastsAWrongClockInATabletWithAFutureTime(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		r := newRetentionTest(f)
		setAll := func(offset time.Duration) {
			for _, c := range f.Machines {
				c.SetClock(offset)
			}
		}
		setAll(year)
		_, err := r.store.Put(f.within(time.Minute), r.version.Bucket, "key", nil, objects.Lock{})
		require.NoError(t, err)
		setAll(0)
		time.Sleep(3 * time.Second)
		r.attack()
		r.requireKept()
		r.members[0].SetClock(year / 2)
		r.attack()
		r.requireKept()
	})
}
