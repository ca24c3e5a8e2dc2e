package clustersim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/rig/deliveries"
	"catena/master"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// inFleetWithEvents is like inFleet, for a fleet that delivers to the load.
func inFleetWithEvents(t *testing.T, f func(*fleetTest, *deliveries.Load)) {
	l := newDeliveries(t)
	inFleet(t, Config{Receiver: l.Receiver, LifecycleDay: trialDay}, func(ft *fleetTest) { f(ft, l) })
}

func newDeliveries(t *testing.T) *deliveries.Load {
	return deliveries.New(deliveries.Config{Seed: seed(t), Pause: 100 * time.Millisecond, Timeout: 10 * time.Second})
}

// writeFor runs a client on each process for some time.
func writeFor(d time.Duration, l *deliveries.Load, on ...*Process) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	var clients sync.WaitGroup
	for _, p := range on {
		clients.Go(func() { p.runDeliveries(ctx, l) })
	}
	clients.Wait()
}

// putAndAwait puts an object until that succeeds, and returns the sequencer of its event.
func putAndAwait(t *testing.T, p *Process, r *deliveries.Receiver, value uint64) (sequencer string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	path := deliveries.Path{Bucket: deliveries.PlainBucket, Key: "key"}
	var info objects.Info
	require.NoError(t, p.poll(ctx, "the put succeeds", time.Second, func() (err error) {
		info, err = p.Put(ctx, path.Bucket, path.Key, Content(value, 100), objects.Condition{})
		return err
	}))
	require.NoError(t, p.poll(ctx, "its event arrives", pace, func() error {
		for _, e := range r.Arrivals()[path] {
			if e.ETag == info.ETag {
				sequencer = e.Sequencer
				return nil
			}
		}
		return errors.New("it has not")
	}))
	return sequencer
}

// putSeveral returns the last sequencer of more writes than a recovery makes.
func putSeveral(t *testing.T, p *Process, r *deliveries.Receiver) (sequencer string) {
	for i := range uint64(20) {
		sequencer = putAndAwait(t, p, r, 100+i)
	}
	return sequencer
}

// The rows reach each of their last replicas by a split and a snapshot, because all disks that have written them are replaced.
func TestABacklogOutlastsSplitsAndAllItsDisks(t *testing.T) {
	longtest.Skip(t)
	inFleetWithEvents(t, func(f *fleetTest, l *deliveries.Load) {
		f.form(3)
		hosts, ctx := slices.Clone(f.Machines), f.within(time.Hour)
		p := f.add(chain.RoleGateway, 0).Process()
		require.NoError(t, l.Prepare(ctx, deliveryStore{p}))
		l.SetAway(true)
		writeFor(10*time.Second, l, f.Processes()...)
		tablets := len(p.Map().Tablets)
		for _, bucket := range deliveries.Buckets() {
			require.NoError(t, p.BeginSplit(ctx, bucket, deliveries.Key(1<<31)))
			writeFor(2*time.Second, l, p)
			f.settle()
		}
		require.Len(t, p.Map().Tablets, tablets+len(deliveries.Buckets()))
		for _, c := range hosts {
			require.NoError(t, c.PowerCut(0, 0))
			require.NoError(t, errors.Join(c.Empty(c.Disks()[0]), c.Boot()))
			writeFor(2*time.Second, l, p)
			f.settle()
		}
		time.Sleep(2 * trialDay)
		require.Empty(t, l.Arrivals())
		require.NoError(t, p.Same(ctx))

		counts, err := l.Check(ctx, deliveryStore{p})
		require.NoError(t, err)
		t.Log(counts)
		require.Positive(t, counts.Dropped)
		for _, name := range message.Writes {
			if name != message.Post && name != message.ACLPut {
				require.Positive(t, counts.Events[name], name)
			}
		}
	})
}

func TestImportsSendNoEvents(t *testing.T) {
	inFleetWithEvents(t, func(f *fleetTest, l *deliveries.Load) {
		p, ctx := f.add(chain.AllRoles, 1).Process(), f.within(time.Hour)
		f.settle()
		require.NoError(t, l.Prepare(ctx, deliveryStore{p}))
		const bucket = deliveries.BoundedBucket
		run, err := p.Backend.BeginMigration(ctx, cluster.NewMigration{Bucket: bucket, Owner: "clustersim", Source: "elsewhere"})
		require.NoError(t, err)
		version := &objects.ImportedVersion{ID: objects.NullVersion, Modified: time.Now().Add(-time.Hour), ETag: fmt.Sprintf("%032x", 1)}
		importing := objects.WithImport(ctx, objects.Import{Run: run, Version: version})
		for _, key := range []string{"kept", "deleted"} {
			_, err = p.Put(importing, bucket, key, Content(1, 100), objects.Condition{})
			require.NoError(t, err)
		}
		_, err = p.Backend.Delete(objects.WithImport(ctx, objects.Import{Run: run}), objects.Delete{Bucket: bucket, Key: "deleted", Version: objects.NullVersion})
		require.NoError(t, err)
		rules, err := p.Events.Rules(ctx, bucket)
		require.NoError(t, err)
		require.NotEmpty(t, rules.Rules)
		require.NoError(t, p.Backend.FinishMigration(ctx, bucket, run))

		writeFor(2*time.Second, l, p)
		_, err = l.Check(ctx, deliveryStore{p})
		require.NoError(t, err)
	})
}

// The gateway has no store, so its query waits at another host. It must wake at once, however long it has waited.
func TestAnEventFromAnotherHostDoesNotWaitForAPoll(t *testing.T) {
	inFleetWithEvents(t, func(f *fleetTest, l *deliveries.Load) {
		f.add(chain.RoleMaster|chain.RoleStore, 1)
		p, ctx := f.add(chain.RoleGateway, 0).Process(), f.within(time.Hour)
		f.settle()
		require.NoError(t, l.Prepare(ctx, deliveryStore{p}))
		l.Repair()
		for i, idle := range []time.Duration{3 * time.Second, time.Second, 14 * time.Second, 16 * time.Second, 70 * time.Second} {
			time.Sleep(idle)
			began := time.Now()
			putAndAwait(t, p, l.Receiver, uint64(i))
			require.Less(t, time.Since(began), 100*time.Millisecond, "after %s", idle)
		}
	})
}

// The gateway outlives the forced start, with cursors beyond the end of the older log.
func TestSequencersGrowAcrossAForcedStart(t *testing.T) {
	longtest.Skip(t)
	inFleetWithEvents(t, func(f *fleetTest, l *deliveries.Load) {
		p, ctx := f.add(chain.RoleMaster|chain.RoleGateway, 1).Process(), f.within(time.Hour)
		stale, second, third := f.add(chain.RoleStore, 1), f.add(chain.RoleStore, 1), f.add(chain.RoleStore, 1)
		require.NoError(t, p.poll(ctx, "the factor is 3", 10*pace, func() error { return p.Operator.SetFactor(ctx, 3) }))
		f.settle()
		require.NoError(t, l.Prepare(ctx, deliveryStore{p}))
		putAndAwait(t, p, l.Receiver, 1)
		before := p.Map()
		require.NoError(t, stale.Kill())
		lost := putSeveral(t, p, l.Receiver)
		require.NoError(t, errors.Join(second.Kill(), third.Kill(), stale.Boot()))

		for _, tablet := range before.Tablets {
			members := before.Chains[tablet.Chain].Serving
			replica := members[slices.IndexFunc(members, func(r chain.ReplicaID) bool { return r.Store == stale.Disks()[0].ID })]
			require.NoError(t, p.poll(f.within(time.Minute), "the chain is forced", time.Second, func() error {
				return p.Operator.Force(ctx, master.Force{
					Chain: tablet.Chain, Expect: p.Map().Chains[tablet.Chain].Epoch, Replica: replica, Reason: "test", WithoutNewer: true,
				})
			}))
		}
		f.add(chain.RoleStore, 1)
		require.Greater(t, putAndAwait(t, p, l.Receiver, 2), lost)
	})
}

func TestSequencersGrowAcrossARecoveryFromAnOlderDisk(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		l := newDeliveries(t)
		ctx, c := testContext(t), build(t, Config{Tablets: 2, DataChains: 3, Receiver: l.Receiver})
		require.NoError(t, c.Start(ctx))
		require.NoError(t, l.Prepare(ctx, deliveryStore{c.Process()}))
		putAndAwait(t, c.Process(), l.Receiver, 1)
		disk := c.Disks()[0]
		older := c.Image(disk)
		lost := putSeveral(t, c.Process(), l.Receiver)
		require.NoError(t, errors.Join(c.Kill(), c.RollBack(disk, older)))
		keepOnly(t, c, disk)
		require.NotEmpty(t, recoverMachine(t, c, disk).Effects.Older)
		require.NoError(t, c.Start(ctx))
		require.Greater(t, putAndAwait(t, c.Process(), l.Receiver, 2), lost)
		require.NoError(t, c.Stop())
	})
}
