package sites

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
)

func TestAFullStandbyIsPromotedToAnEarlierTime(t *testing.T) {
	longtest.Skip(t)
	hosts, machines := newHosts(t, "b", 1)
	a, b := newSite(t, "a"), hosts[0]
	want, before := ruinAfterCopy(a, b, 40)

	ballast, err := machines[0].disk.Exhaust()
	require.NoError(t, err)
	defer ballast.Close()
	a.awaitOutput("InsufficientStorage", "replicate site")
	full := time.Now()
	a.client(a.admin()).put("history", "refused", random(200<<10))
	a.awaitOutput("InsufficientStorage", "replicate status history")
	a.awaitSite("the source shows the last confirmed time", func(s adminapi.Site) bool {
		return s.Source.Pending == 1 && !s.Source.CompleteUpTo.IsZero() && s.Source.CompleteUpTo.Before(full)
	})
	a.Kill()

	b.restart()
	b.run("replicate promote --at " + before)
	require.NoError(t, want.Diff(b.facts(a.admin())))
	atB := b.client(a.admin())
	requireCode(t, "InsufficientStorage", atB.tryPut("plain", "new", random(200<<10)))
	require.NoError(t, ballast.Close())
	b.await("the site accepts writes", func(context.Context) error { return atB.tryPut("plain", "new", random(200<<10)) })
	b.run("fsck")
}
