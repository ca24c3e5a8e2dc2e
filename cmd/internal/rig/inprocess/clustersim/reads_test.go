package clustersim

import (
	"bytes"
	"io"
	"slices"
	"strconv"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/chain/wire"
	"catena/s3api/cluster"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// objectTest is a fleet of three hosts and a gateway, with one object.
type objectTest struct {
	*fleetTest
	gateway  *Process
	content  []byte
	location cluster.Location
}

// shortGrace is the release grace of an objectTest.
const shortGrace = 8 * time.Second

func withObject(t *testing.T, size int, run func(*objectTest)) {
	inFleet(t, Config{ReleaseGrace: shortGrace}, func(f *fleetTest) {
		f.form(3)
		o := &objectTest{fleetTest: f, gateway: f.add(chain.RoleGateway, 1).Process(), content: Content(4711, size)}
		o.put(o.content)
		var err error
		o.location, err = o.gateway.Backend.Locate(f.within(time.Minute), "ledger", "k", "", 0, 100)
		require.NoError(f.t, err)
		run(o)
	})
}

func (o *objectTest) put(content []byte) {
	_, err := o.gateway.Put(o.within(time.Minute), "ledger", "k", content, objects.Condition{})
	require.NoError(o.t, err)
}

// open begins to read the first n bytes. Its error is what a client gets instead of a 200.
func (o *objectTest) open(n int) (finish func() error, err error) {
	ctx := o.within(time.Hour)
	obj, err := o.gateway.Backend.Get(ctx, "ledger", "k", "")
	if err != nil {
		return nil, err
	}
	r, err := obj.Range(ctx, 0, int64(n))
	if err != nil {
		obj.Close()
		return nil, err
	}
	return func() error {
		defer obj.Close()
		defer r.Close()
		b, err := io.ReadAll(r)
		require.True(o.t, err != nil || bytes.Equal(b, o.content[:n]), "wrong bytes were served")
		return err
	}, nil
}

func (o *objectTest) read(n int) error {
	finish, err := o.open(n)
	if err != nil {
		return err
	}
	return finish()
}

func (o *objectTest) tablet() chain.Config {
	m := o.gateway.Map()
	return m.Chains[m.Find(o.location.Owner).Chain]
}

// lastPlace returns the last place of the object, and its chain.
func (o *objectTest) lastPlace() (cluster.Place, chain.Config) {
	p := o.location.Places[len(o.location.Places)-1]
	if p.Row != nil {
		return p, o.tablet()
	}
	return p, o.gateway.Map().Chains[p.Extent.Chain]
}

// requireCopies verifies the copies of the last place.
func (o *objectTest) requireCopies(want wire.CopyState) {
	o.t.Helper()
	p, cfg := o.lastPlace()
	for _, c := range o.gateway.CheckCopies(o.within(time.Minute), &cfg, wire.CopyCheck{Chunk: p.Extent.Chunk, Row: p.Row, Verify: true}) {
		require.NoError(o.t, c.Err)
		require.Equal(o.t, want, c.State)
	}
}

// flip damages or restores a block of the last place on a store.
func (o *objectTest) flip(id chain.StoreID, block int) {
	p, _ := o.lastPlace()
	require.Positive(o.t, flipByte(o.t, o.MachineOf(id).Disk(id), o.content[int(p.Offset)+block*data.BlockSize:]))
}

func (o *objectTest) damagedKeys() (keys []string) {
	for _, m := range o.Machines[:3] {
		for _, d := range m.Process().Node.DamagedObjects(10) {
			keys = append(keys, d.Key)
		}
	}
	return slices.Compact(keys)
}

func TestLongReadSurvivesAnOverwriteAndANewTail(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 256<<10, func(o *objectTest) {
		finish, err := o.open(len(o.content))
		require.NoError(o.t, err)
		o.put(nil)
		time.Sleep(2 * shortGrace)
		cfg := o.tablet()
		require.NoError(o.t, o.MachineOf(cfg.Tail().Store).Stop())
		time.Sleep(4 * shortGrace)
		require.NoError(o.t, finish())
		time.Sleep(2 * shortGrace)
		o.requireCopies(wire.CopyAbsent)
	})
}

func TestLongReadDoesNotPinAFullDiskOfAnotherHost(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 256<<10, func(o *objectTest) {
		finish, err := o.open(len(o.content))
		require.NoError(o.t, err)
		o.put(nil)
		head := o.tablet().Serving[0].Store
		o.MachineOf(head).Disk(head).Fill(4 << 20)
		time.Sleep(2 * shortGrace)
		require.Equal(o.t, objects.KindUnavailable, objects.KindOf(finish()))
	})
}

// The tail is repaired from the middle, so only the check can find the damage at the head.
func TestDamagedReadChecksOtherCopies(t *testing.T) {
	longtest.Skip(t)
	for _, size := range []int{9000, 100 << 10} {
		t.Run(strconv.Itoa(size), func(t *testing.T) {
			withObject(t, size, func(o *objectTest) {
				p, cfg := o.lastPlace()
				tail := cfg.Tail()
				o.flip(cfg.Head().Store, 0)
				o.flip(tail.Store, 0)
				if p.Row != nil {
					require.NoError(o.t, o.read(size))
				} else {
					node := o.MachineOf(tail.Store).Process().Node
					_ = node.ReadChunk(o.within(time.Minute), cfg.Chain, tail, p.Extent.Chunk, make([]byte, size), 0) // succeeds if the repair finishes first
				}
				time.Sleep(25 * time.Second)
				o.settle()
				o.requireCopies(wire.CopyPresent)
			})
		})
	}
}

func TestIntactBlocksAreCombinedAcrossHosts(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 128<<10, func(o *objectTest) {
		_, cfg := o.lastPlace()
		for i, id := range cfg.Serving {
			o.flip(id.Store, i%2)
		}
		require.NoError(o.t, o.read(len(o.content)))
		time.Sleep(10 * time.Second)
		o.requireCopies(wire.CopyPresent)
		require.Empty(o.t, o.damagedKeys())
	})
}

func TestObjectWithoutAnIntactCopyFailsAtOnceAndHeals(t *testing.T) {
	longtest.Skip(t)
	for _, size := range []int{9000, 256 << 10} {
		t.Run(strconv.Itoa(size), func(t *testing.T) {
			withObject(t, size, func(o *objectTest) {
				p, cfg := o.lastPlace()
				for i := 0; i < 100 && p.Row != nil; i++ { // evict the entry from the replicas' memory
					_, err := o.gateway.Put(o.within(time.Minute), "ledger", "k2", Content(99, 15000), objects.Condition{})
					require.NoError(o.t, err)
				}
				for _, id := range cfg.Serving {
					o.flip(id.Store, 0)
				}
				o.requireCopies(wire.CopyDamaged) // no client has hit the damage
				time.Sleep(20 * time.Second)
				require.Equal(o.t, []string{"k"}, o.damagedKeys())
				began := time.Now()
				_, err := o.open(size)
				require.Equal(o.t, objects.KindDamaged, objects.KindOf(err), "%v", err)
				require.Less(o.t, time.Since(began), time.Second)
				if p.Offset > 0 {
					require.NoError(o.t, o.read(int(p.Offset)), "the intact range")
				}

				o.flip(cfg.Serving[1].Store, 0)
				require.NoError(o.t, o.read(size))
				time.Sleep(25 * time.Second)
				require.Empty(o.t, o.damagedKeys())
				o.settle()
				o.requireCopies(wire.CopyPresent)
			})
		})
	}
}

func TestStalledDiskLeavesItsChainsWithin20Seconds(t *testing.T) {
	longtest.Skip(t)
	for host := range 2 { // the first one has the leader
		withObject(t, 1, func(o *objectTest) {
			d := o.Machines[host].Disks()[0]
			defer o.load(o.gateway)()
			defer d.Freeze()()
			time.Sleep(20 * time.Second)
			for _, c := range o.gateway.Map().Chains {
				require.False(o.t, slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool { return r.Store == d.ID }), "host %d, chain %d", host, c.Chain)
			}
		})
	}
}
