package clustersim

import (
	"context"
	"slices"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/chain/wire"
	"catena/objectd"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

func requireKind(t *testing.T, want objects.Kind, err error) {
	t.Helper()
	require.Error(t, err)
	require.Equal(t, want, objects.KindOf(err), "%v", err)
}

// copyOntoItself clones the chunks of the object, and releases the old ones.
func (o *objectTest) copyOntoItself() error { return o.copy("k", "k") }

func (o *objectTest) copy(from, to string) error {
	_, err := o.gateway.Backend.Copy(o.within(time.Minute), objects.Copy{SourceBucket: "ledger", SourceKey: from, Bucket: "ledger", Key: to, ReplaceMeta: true})
	return err
}

// stopLastIntactCopy stops the host of one copy, and damages the others.
func (o *objectTest) stopLastIntactCopy() *Cluster {
	_, cfg := o.lastPlace()
	host := o.MachineOf(cfg.Tail().Store)
	require.NoError(o.t, host.Stop())
	for _, id := range cfg.Serving[:2] {
		o.flip(id.Store, 0)
	}
	return host
}

func TestReadIsRetryableWhileTheLastIntactCopyRestarts(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 100<<10, func(o *objectTest) {
		host := o.stopLastIntactCopy()
		for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(time.Second) {
			requireKind(o.t, objects.KindUnavailable, o.read(len(o.content)))
		}
		require.Positive(o.t, o.gateway.Backend.MissingReads())
		require.NoError(o.t, host.Start(o.within(time.Minute)))
		require.NoError(o.t, waitUntil(o.within(time.Minute), "the object heals", func() error {
			err := o.read(len(o.content))
			require.NotEqual(o.t, objects.KindDamaged, objects.KindOf(err))
			return err
		}))
	})
}

func TestCopyOfADamagedObjectFailsAndTheObjectHeals(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 100<<10, func(o *objectTest) {
		host := o.stopLastIntactCopy()
		require.Error(o.t, o.read(len(o.content)))
		requireKind(o.t, objects.KindUnavailable, o.copyOntoItself())
		time.Sleep(70 * time.Second)
		requireKind(o.t, objects.KindDamaged, o.read(len(o.content)))
		requireKind(o.t, objects.KindDamaged, o.copyOntoItself())
		require.NoError(o.t, host.Start(o.within(time.Minute)))
		o.settle()
		require.NoError(o.t, o.copyOntoItself())
		require.NoError(o.t, o.read(len(o.content)))
	})
}

func TestCopyFindsUnnoticedDamageWhileAMemberIsAbsent(t *testing.T) {
	longtest.Skip(t)
	for _, absent := range []time.Duration{0, 20 * time.Second} { // before and after its removal from the chain
		t.Run(absent.String(), func(t *testing.T) {
			withObject(t, 100<<10, func(o *objectTest) {
				host := o.stopLastIntactCopy()
				time.Sleep(absent)
				require.Error(o.t, o.copyOntoItself())
				time.Sleep(2 * shortGrace)
				require.NoError(o.t, host.Start(o.within(time.Minute)))
				o.settle()
				require.NoError(o.t, o.read(len(o.content)))
			})
		})
	}
}

func TestCopyFindsDamageThatWasSeenUnderAnotherKey(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 100<<10, func(o *objectTest) {
		require.NoError(o.t, o.copy("k", "twin"))
		_, cfg := o.lastPlace()
		for _, id := range cfg.Serving {
			o.flip(id.Store, 0)
		}
		require.Error(o.t, o.read(len(o.content)))
		o.put(o.content)
		time.Sleep(3 * shortGrace)
		o.requireCopies(wire.CopyAbsent)
		requireKind(o.t, objects.KindDamaged, o.copy("twin", "k"))
		require.NoError(o.t, o.read(len(o.content)))
	})
}

func TestIdleGatewayReportsDamageLongAfterAStoreFailed(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 100<<10, func(o *objectTest) {
		o.stopLastIntactCopy()
		time.Sleep(80 * time.Second)
		requireKind(o.t, objects.KindDamaged, o.read(len(o.content)))
	})
}

func TestCompleteIsRetryableWhileTheLastIntactCopyRestarts(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 1, func(o *objectTest) {
		b, ctx, content := o.gateway.Backend, o.within(time.Hour), Content(5, 100<<10)
		up, err := b.CreateUpload(ctx, objects.CreateUpload{Bucket: "ledger", Key: "m"})
		require.NoError(o.t, err)
		part, err := b.PutPart(ctx, objects.PutPart{Bucket: "ledger", Key: "m", UploadID: up.ID, Number: 1}, newBody(content))
		require.NoError(o.t, err)
		q := objects.Complete{Bucket: "ledger", Key: "m", UploadID: up.ID, Size: -1, Parts: []objects.CompletePart{{Number: 1, ETag: part.ETag}}}
		require.NoError(o.t, o.Machines[2].Stop())
		for _, m := range o.Machines[:2] {
			for _, d := range m.Disks() {
				flipByte(o.t, d, content)
			}
			m.Process().Node.RequestScrub("a")
		}
		time.Sleep(30 * time.Second)
		_, err = b.Complete(ctx, q)
		requireKind(o.t, objects.KindUnavailable, err)
		require.NoError(o.t, o.Machines[2].Start(ctx))
		o.settle()
		_, err = b.Complete(ctx, q)
		require.NoError(o.t, err)
	})
}

func TestCopyWaitsUntilScatteredBlocksAreRepaired(t *testing.T) {
	longtest.Skip(t)
	withObject(t, 128<<10, func(o *objectTest) {
		_, cfg := o.lastPlace()
		for i, id := range cfg.Serving {
			o.flip(id.Store, i%2)
		}
		p, _ := o.lastPlace()
		verify := func() []objectd.CheckedCopy {
			return o.gateway.CheckCopies(o.within(time.Minute), &cfg, wire.CopyCheck{Chunk: p.Extent.Chunk, Verify: true})
		}
		verify()
		require.NoError(o.t, o.copyOntoItself())
		require.True(o.t, slices.ContainsFunc(verify(), func(c objectd.CheckedCopy) bool { return c.State == wire.CopyPresent }))
		require.NoError(o.t, o.read(len(o.content)))
	})
}

func TestCompleteRefusesAPartWithoutAnIntactCopy(t *testing.T) {
	longtest.Skip(t)
	completeDamagedPart(t, false)
}
func TestCompleteAcceptsAPartThatHasHealed(t *testing.T) {
	longtest.Skip(t)
	completeDamagedPart(t, true)
}

func completeDamagedPart(t *testing.T, heals bool) {
	damageTest(t, 1, func(t *testing.T, ctx context.Context, c *Cluster, _ []byte) {
		p, content := c.Process(), Content(5, 100<<10)
		up, err := p.Backend.CreateUpload(ctx, objects.CreateUpload{Bucket: "ledger", Key: "k"})
		require.NoError(t, err)
		upload := func() objects.Complete {
			part, err := p.Backend.PutPart(ctx, objects.PutPart{Bucket: "ledger", Key: "k", UploadID: up.ID, Number: 1}, newBody(content))
			require.NoError(t, err)
			return objects.Complete{Bucket: "ledger", Key: "k", UploadID: up.ID, Size: -1, Parts: []objects.CompletePart{{Number: 1, ETag: part.ETag}}}
		}
		complete := upload()
		for _, d := range c.Disks() {
			require.Equal(t, 1, flipByte(t, d, content))
		}
		p.Node.RequestScrub("a")
		time.Sleep(20 * time.Second)
		_, err = p.Backend.Complete(ctx, complete)
		requireKind(t, objects.KindInvalidPart, err)
		if heals {
			flipByte(t, c.Disks()[0], content)
		} else {
			complete = upload()
		}
		_, err = p.Backend.Complete(ctx, complete)
		require.NoError(t, err)
		require.NoError(t, get(t, ctx, c, content))
	})
}

func TestSmallObjectWithADamagedBodyOpens(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 9000, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		p := c.Process()
		for range 100 { // evict the entry from the replicas' memory
			_, err := p.Put(ctx, "ledger", "k2", Content(99, 15000), objects.Condition{})
			require.NoError(t, err)
		}
		for _, d := range c.Disks() {
			require.Equal(t, 1, flipByte(t, d, content))
		}
		obj, err := p.Backend.Get(ctx, "ledger", "k", "")
		require.NoError(t, err)
		defer obj.Close()
		require.EqualValues(t, len(content), obj.Info().Size)
		_, err = obj.Parts(ctx)
		require.NoError(t, err)
		_, err = obj.Range(ctx, 0, 1)
		requireKind(t, objects.KindDamaged, err)

		_, err = p.Put(ctx, "ledger", "k", Content(98, 9000), objects.Condition{})
		require.NoError(t, err)
		_, err = obj.Range(ctx, 0, 1)
		requireKind(t, objects.KindUnavailable, err)
	})
}
