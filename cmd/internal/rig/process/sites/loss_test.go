package sites

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

// root returns the folder with the data and the state of a site.
func (s *site) root() string { return filepath.Dir(s.StateDir) }

// backUp copies a folder while the site is stopped. restore kills the site, and puts the copy back.
func (s *site) backUp(folder string) (restore func()) {
	require.NoError(s.t, s.Stop(patience))
	backup := filepath.Join(s.t.TempDir(), "backup")
	_, err := harness.RunIn(s.t.Context(), folder, "cp", "-a", folder, backup)
	require.NoError(s.t, err)
	s.restart()
	return func() {
		s.Kill()
		require.NoError(s.t, os.RemoveAll(folder))
		require.NoError(s.t, os.Rename(backup, folder))
	}
}

func (s *site) recoverWithLoss() {
	s.run("recover --yes --i-accept-data-loss --state-dir " + s.StateDir + " " + s.Dirs[0])
	s.restart()
}

// rollbacks has the ways in which a site returns to an older state. Only after the second does it know that. It is read-only.
var rollbacks = map[string]struct {
	folder func(*site) string
	start  func(*site)
}{
	"a snapshot of the machine": {folder: (*site).root, start: (*site).restart},
	"a backup of the disk":      {folder: func(s *site) string { return s.Dirs[0] }, start: (*site).recoverWithLoss},
}

// awaitReports waits until the replications of both buckets of client.fill meet a condition.
func (s *site) awaitReports(what string, holds func(adminapi.ReplicationStatus) bool) {
	s.t.Helper()
	s.await(what, func(ctx context.Context) error {
		out, err := adminapi.OpReplications.Call(ctx, s.AdminClient(), adminapi.ReplicationsRequest{})
		if err != nil {
			return err
		}
		all := out.Replications
		return expect(len(all) == 2 && holds(all[0]) && holds(all[1]), all)
	})
}

func TestAWipedStandbyIsReportedAndPairedAgain(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	a.client(a.admin()).fill()
	a.run("user add backup --policy readwrite --bucket plain")
	b.follow(a, "")
	b.awaitCopy()

	b.Kill()
	require.NoError(t, os.RemoveAll(b.root()))
	require.NoError(t, os.Mkdir(b.root(), 0o700))
	b.restart()
	a.awaitOutput("catena replicate pair --to "+b.Endpoint(), "status --chains")
	require.Contains(t, a.run("replicate site"), "The copy is not known to be complete.")
	a.awaitReports("no bucket claims a time", func(r adminapi.ReplicationStatus) bool { return r.CompleteUpTo.IsZero() })
	require.NoError(t, a.WaitMetric(t.Context(), "catena_s3_site_needs_pairing", 1))

	b.follow(a, "")
	b.requireCopyOf(a)
	require.NoError(t, a.WaitMetric(t.Context(), "catena_s3_site_needs_pairing", 0))
}

func TestAStandbyReturnsFromAnOlderState(t *testing.T) {
	longtest.Skip(t)
	for name, c := range rollbacks {
		t.Run(name, func(t *testing.T) {
			a, b := newSite(t, "a"), newSite(t, "b")
			atA := a.client(a.admin())
			atA.fill()
			a.run("user add backup --policy readwrite --bucket plain")
			b.follow(a, "")
			b.awaitCopy()
			restore := b.backUp(c.folder(b))

			atA.remove("plain", "chunk", "") // this bucket has no other change that could reveal the loss
			atA.put("history", "new", "x")
			atA.makeBucket("later", false)
			atA.put("later", "new", "x")
			a.run("key disable-all backup")
			b.awaitCopy()
			b.awaitCopy() // the source has now recorded the first claim
			restore()
			c.start(b)
			b.requireCopyOf(a)
		})
	}
}

func TestASourceWithAnOlderStateHoldsItsCopies(t *testing.T) {
	longtest.Skip(t)
	for name, c := range rollbacks {
		t.Run(name, func(t *testing.T) {
			a, b := newSite(t, "a"), newSite(t, "b")
			a.client(a.admin()).fill()
			b.follow(a, "")
			b.awaitCopy()
			restore := a.backUp(c.folder(a))
			b.awaitCopy() // the loss of only one claim looks like that of its reply
			checkHold(a, b, func() {
				restore()
				c.start(a)
			})
		})
	}
}

// Each switch makes a new pairing, so the restored source has no position that it could compare with its standby's.
func TestASourceFromBeforeASwitchNeedsConsentAndLeavesOnlyCopies(t *testing.T) {
	longtest.Skip(t)
	for name, c := range rollbacks {
		t.Run(name, func(t *testing.T) {
			a, b := newTokenPair(t, 1)
			clients := a.admin()
			b.awaitCopy()
			restore := a.backUp(c.folder(a))
			b.awaitCopy()
			b.run("replicate switch --from-s3 "+a.Endpoint(), a.token("--switch"))
			a.run("replicate switch --from "+b.Admin, b.token("--switch"))
			a.client(clients).makeBucket("late", false)
			a.client(clients).put("late", "key", "x")
			b.awaitCopy()
			restore()
			a.AccessKey, a.SecretKey = clients.access, clients.secret
			c.start(a)

			pair := "replicate pair --from " + a.Admin + " --to " + b.Endpoint()
			b.refuses("run `catena replicate promote` here instead", pair, a.token(""))
			require.Equal(t, "x", b.client(clients).get("late", "key"))
			b.run(pair+" --take-over", a.token(""))
			a.run("replicate resume data --overwrite") // a recovery holds the copies
			b.awaitOutput("late", "replicate kept list --only-copies")
		})
	}
}

func TestAForcedSourceHoldsItsCopies(t *testing.T) {
	longtest.Skip(t)
	a, b := launchSite(t, "a", harness.Options{Dirs: harness.Dirs(t.TempDir(), 3)}), newSite(t, "b")
	a.awaitReady()
	a.client(a.admin()).fill()
	b.follow(a, "")
	b.awaitCopy()
	require.NoError(t, a.Stop(patience))
	stale := a.Dirs[2]
	require.NoError(t, os.Rename(stale, stale+".away"))
	a.restart()
	checkHold(a, b, func() {
		require.NoError(t, a.Stop(patience))
		require.NoError(t, os.Rename(stale+".away", stale))
		for _, dir := range a.Dirs[:2] {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, "store")))
		}
		a.relaunch()
		a.await("all chains are forced", func(ctx context.Context) error { // each can be once its members are known to be lost
			out, _ := a.try("force all " + stale + " --reason test --i-accept-data-loss")
			return expect(a.CheckReady(ctx) == nil, out)
		})
	})
}

// checkHold makes writes that reach the standby, and that lose then takes from the source. They must stay there, and come back.
func checkHold(a, b *site, lose func()) {
	t, atA := a.t, a.client(a.admin())
	atA.put("plain", "small", "lost at the source")
	atA.put("history", "new", "lost at the source")
	a.run("user add late --policy readwrite --bucket plain")
	b.requireCopyOf(a)
	want := b.facts(a.admin())

	lose()
	require.Equal(t, "second", atA.get("plain", "small"))
	a.awaitReports("the copies are held", func(r adminapi.ReplicationStatus) bool { return r.State == adminapi.ReplicationHeld })
	a.awaitOutput("catena replicate copy-back plain", "status --chains")
	a.await("the source accepts writes", func(context.Context) error { return atA.tryPut("plain", "held", "x") })
	laterRound := time.Now().Add(5 * time.Second)
	b.awaitSite("the source claims no time", func(s adminapi.Site) bool {
		return s.Standby.LastContact.After(laterRound) && s.Standby.CompleteUpTo.IsZero()
	})
	require.NoError(t, want.Diff(b.facts(a.admin())))

	for _, bucket := range []string{"plain", "history"} {
		a.refuses("--overwrite", "replicate resume "+bucket)
		a.run("replicate copy-back " + bucket)
		a.run("replicate resume --overwrite " + bucket)
	}
	b.awaitCopy()
	for _, c := range []client{atA, b.client(a.admin())} {
		require.Equal(t, "lost at the source", c.get("plain", "small"))
		require.Equal(t, "lost at the source", c.get("history", "new"))
		require.Equal(t, "x", c.get("plain", "held"))
	}
}

// newCodedSite returns a site whose large objects need two of its three disks. Each disk has all rows.
func newCodedSite(t *testing.T, name string) *site {
	s := launchSite(t, name, harness.Options{Dirs: harness.Dirs(t.TempDir(), 3), Args: []string{"--coded=2+1"}})
	s.awaitReady()
	_, _ = s.try("status --wait 3m") // it stores copies until its groups are complete, and then warns of the shared disk
	return s
}

// loseCodedData goes on with the first disk and two empty ones.
func (s *site) loseCodedData() {
	s.Kill()
	for _, dir := range s.Dirs[1:] {
		require.NoError(s.t, os.RemoveAll(dir))
	}
	s.recoverWithLoss()
}

func TestAStandbyGetsTheDataAgainThatARecoveryHasGivenUp(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newCodedSite(t, "b")
	a.client(a.admin()).fill()
	b.follow(a, "")
	b.awaitCopy()
	b.loseCodedData()
	b.requireCopyOf(a)
	require.Contains(t, b.run("lost"), "all objects that the buckets list have their data")
	require.Contains(t, a.run("replicate verify plain --data"), " 0 different, 0 failed")
}

func TestGoingBackReplacesTheDataThatARecoveryHasGivenUp(t *testing.T) {
	longtest.Skip(t)
	a, b := newCodedSite(t, "a"), newSite(t, "b")
	clients := a.admin()
	a.client(clients).fill()
	b.follow(a, "")
	b.awaitCopy()
	a.loseCodedData()
	a.awaitOutput("cannot be read", "lost")
	b.run("replicate promote")
	a.replaceAdmin()
	a.follow(b, "")
	a.awaitCopy()
	for _, key := range []string{"chunk", "parts"} {
		require.Equal(t, b.client(clients).get("plain", key), a.client(clients).get("plain", key))
	}
}
