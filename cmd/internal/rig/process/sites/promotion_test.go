package sites

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/copies"
)

const splitEarly = "--split-size=64KiB"

// awaitSplit waits until the site has more tablets than before.
func (s *site) awaitSplit(before int) {
	s.t.Helper()
	s.await("a tablet splits", func(context.Context) error { return expect(s.status().Tablets > before, before) })
	s.t.Logf("%d tablets have split into %d", before, s.status().Tablets)
}

func backupKey(i int) string { return fmt.Sprintf("%05d", i) }

// ruinAfterCopy pairs two sites, and lets the standby follow the ruin of some objects. It returns the state and the time before that.
func ruinAfterCopy(a, b *site, objects int) (want copies.Facts, before string) {
	c := a.client(a.admin())
	c.fill()
	a.run("user add backup --policy readwrite --bucket backups")
	c.makeBucket("backups", false)
	var g errgroup.Group
	g.SetLimit(16)
	for i := range objects {
		g.Go(func() error { return c.tryPut("backups", backupKey(i), random(2<<10)) })
	}
	require.NoError(a.t, g.Wait())
	b.follow(a, "")
	b.awaitCopy()
	want, before = a.facts(a.admin()), moment()
	ruin(a)
	b.requireCopyOf(a)
	return want, before
}

func TestAPromotionFindsKeptVersionsAfterSplits(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	want, before := ruinAfterCopy(a, b, 400)
	a.Kill()
	kept, tablets := b.kept("backups").Versions, b.status().Tablets
	require.Len(t, kept, 400)

	// The kept versions are nearly all of the standby's bytes, so the splits divide them.
	b.Args = append(b.Args, splitEarly)
	b.restart()
	b.awaitSplit(tablets + 1)
	require.Equal(t, kept, b.kept("backups").Versions)
	b.run("replicate promote --at " + before)
	require.NoError(t, want.Diff(b.facts(a.admin())))
	b.run("fsck")
}

func TestAPromotionIsRepeatedAfterKills(t *testing.T) {
	longtest.Skip(t)
	const objects = 2000
	a, b := newSite(t, "a"), newSite(t, "b")
	want, before := ruinAfterCopy(a, b, objects)
	atB := b.client(a.admin())

	// Odd keys were deleted, and return in order. So each kill comes in the middle of the work.
	for _, restored := range []int{1, objects/3 | 1} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		command := b.Operator(ctx, "replicate", "promote", "--at", before)
		require.NoError(t, command.Start())
		for ctx.Err() == nil {
			if _, err := atB.tryGet("backups", backupKey(restored), ""); err == nil {
				break
			}
		}
		b.Kill()
		require.NoError(t, ctx.Err())
		cancel()
		require.Error(t, command.Wait())

		b.restart()
		require.Contains(t, b.run("replicate site"), "has not ended")
		requireCode(t, "SiteIsReadOnly", atB.tryPut("history", "new", "x"))
	}
	a.awaitSource(adminapi.SiteRetired)
	b.run("replicate promote") // it remembers the time
	require.NoError(t, want.Diff(b.facts(a.admin())))
	atB.put("history", "new", "x")
	b.run("fsck")
}
