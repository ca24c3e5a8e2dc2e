package standby

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/s3test"
)

// These tests change the sites while a foreign target lacks writes.

// dataAt is the bucket "data" at some store.
type dataAt struct {
	t *testing.T
	*minio.Client
}

func dialData(t *testing.T, endpoint, id, secret string) dataAt {
	c, err := minio.New(strings.TrimPrefix(endpoint, "http://"), &minio.Options{Creds: credentials.NewStaticV4(id, secret, ""), Region: "us-east-1"})
	require.NoError(t, err)
	return dataAt{t, c}
}

func (d dataAt) write(key, body string) {
	_, err := d.PutObject(d.t.Context(), "data", key, strings.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
	require.NoError(d.t, err)
}

// read returns "" for a missing key.
func (d dataAt) read(key string) string {
	o, err := d.GetObject(d.t.Context(), "data", key, minio.GetObjectOptions{})
	require.NoError(d.t, err)
	defer o.Close()
	body, err := io.ReadAll(o)
	if minio.ToErrorResponse(err).Code != "NoSuchKey" {
		require.NoError(d.t, err)
	}
	return string(body)
}

// backlog is a pair of sites whose source has a paused replication to the store there.
type backlog struct {
	t               *testing.T
	a, b            *site
	atA, atB, there dataAt
	url             string
}

func newBacklog(t *testing.T, keys ...string) *backlog {
	a, b := newPair(t, keys...)
	backend, _ := clustertest.NewBackend(clustertest.Config{Cuts: [][]byte{}})
	store := s3test.Serve(t, s3test.Options{Backend: backend})
	w := &backlog{t: t, a: a, b: b, url: store.Endpoint + "/data", there: dialData(t, store.Endpoint, store.AccessKey, store.SecretKey)}
	w.atA, w.atB = dialData(t, a.endpoint, a.admin.ID, a.admin.Secret), dialData(t, b.endpoint, a.admin.ID, a.admin.Secret)
	r := rule.Replication{Bucket: "data", Rules: rule.Rules{{Deletes: true}}, Target: rule.Target{Endpoint: store.Endpoint, AccessKey: store.AccessKey}}
	_, err := a.cfg.Replications.Put(t.Context(), r, store.SecretKey, replicate.PutOptions{})
	require.NoError(t, err)
	w.awaitState(a, adminapi.ReplicationCurrent)
	require.NoError(t, a.cfg.Replications.SetPaused(t.Context(), "data", w.url, true))
	return w
}

// awaitState waits until the replication has no more work or is held, and requires a state.
func (w *backlog) awaitState(s *site, want string) {
	w.t.Helper()
	var got adminapi.ReplicationStatus
	require.Eventually(w.t, func() bool {
		all, _ := s.cfg.Replications.Reports(w.t.Context(), "data")
		for _, r := range all {
			if r.Site == "" {
				got = r
			}
		}
		return got.State == adminapi.ReplicationHeld || got.State == adminapi.ReplicationCurrent && got.Pending == 0
	}, patience, 10*time.Millisecond)
	require.Equal(w.t, want, got.State, got.Reason)
}

func (w *backlog) promote() {
	w.b.awaitCopy(w.a)
	w.b.promote(adminapi.PromoteRequest{})
}

// resolve enables or discards the target at the promoted site.
func (w *backlog) resolve(discard bool) {
	q := adminapi.WaitingTargetRequest{Name: "data@" + w.url, IsConfirmed: true, Discard: discard}
	require.NoError(w.t, w.b.ResolveWaiting(w.t.Context(), q, func(t Waiting) error {
		_, err := w.b.cfg.Replications.Put(w.t.Context(), replicate.Requested(*t.Replication), t.Replication.SecretKey, t.Options())
		return err
	}))
}

func (w *backlog) copyBack(s *site) adminapi.ReplicationJob {
	job := s.runJob(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack, Bucket: "data", Target: w.url})
	require.Empty(w.t, job.Error)
	return job
}

// writeTwice writes a key twice. The standby gets both versions, and the target gets the first one after that.
func (w *backlog) writeTwice(key string) {
	for _, body := range []string{"v1", "v2"} {
		w.atA.write(key, body)
		w.b.awaitCopy(w.a)
	}
	w.there.write(key, "v1")
}

func TestAPredecessorThatArrivedLateHoldsNoTarget(t *testing.T) {
	w := newBacklog(t)
	w.writeTwice("k")
	w.promote()
	w.resolve(false)
	w.awaitState(w.b, adminapi.ReplicationCurrent)
	require.Equal(t, "v2", w.there.read("k"))
}

func TestCopyBackAfterAPromotionReplacesNoWriteThatMayBeTheLast(t *testing.T) {
	w := newBacklog(t, "unknown")
	w.writeTwice("known")
	w.there.write("unknown", "the standby never had this")
	w.there.write("missing", "only here")
	w.promote()
	w.resolve(false)
	w.awaitState(w.b, adminapi.ReplicationHeld)

	job := w.copyBack(w.b)
	require.Equal(t, []string{"v2", "unknown", "only here"}, []string{w.atB.read("known"), w.atB.read("unknown"), w.atB.read("missing")})
	require.Equal(t, []int64{1, 1}, []int64{job.Found, job.Failed}, job.Findings)
	require.Contains(t, job.Findings[1].Reason, "either side may be newer")

	require.NoError(t, w.atB.RemoveObject(t.Context(), "data", "unknown", minio.RemoveObjectOptions{}))
	require.Zero(t, w.copyBack(w.b).Failed)
	require.Equal(t, "the standby never had this", w.atB.read("unknown"))
}

func TestCopyBackLeavesAWriteFromTheFutureToTheOperator(t *testing.T) {
	for name, isVersioned := range map[string]bool{"plain": false, "versioned": true} {
		t.Run(name, func(t *testing.T) {
			w := newBacklog(t)
			if isVersioned {
				require.NoError(t, w.atA.EnableVersioning(t.Context(), "data"))
			}
			w.a.skew.Store(int64(24 * time.Hour))
			w.atA.write("k", "from the future")
			w.there.write("k", "the target's")

			job := w.copyBack(w.a)
			require.EqualValues(t, 1, job.Failed, job.Findings)
			require.Contains(t, job.Findings[0].Reason, "upload it here")
			require.Equal(t, "from the future", w.atA.read("k"))

			w.atA.write("k", w.there.read("k"))
			require.Zero(t, w.copyBack(w.a).Failed)
		})
	}
}

func TestAHoldOutlastsAChangeOfSites(t *testing.T) {
	w := newBacklog(t)
	w.there.write("lost", "last copy")
	require.NoError(t, w.a.cfg.Replications.HoldReplications(t.Context()))
	require.NoError(t, w.a.cfg.Replications.ResumeAndOverwrite(t.Context(), "data", w.b.endpoint))
	w.promote()
	require.Contains(t, w.b.status().Waiting[0].Held, "held before")
	w.resolve(false)
	w.awaitState(w.b, adminapi.ReplicationHeld)
	require.ErrorContains(t, w.b.cfg.Replications.SetPaused(t.Context(), "data", w.url, false), "--overwrite")

	require.EqualValues(t, 1, w.copyBack(w.b).Found)
	require.NoError(t, w.b.cfg.Replications.ResumeAndOverwrite(t.Context(), "data", w.url))
	w.awaitState(w.b, adminapi.ReplicationCurrent)
	require.Equal(t, "last copy", w.atB.read("lost"))
}

func TestNoAdviceUndoesAReturnToAnEarlierTime(t *testing.T) {
	w := newBacklog(t, "k")
	_, err := inboundRecord.update(t.Context(), w.b.records, func(in *inbound) (*inbound, error) { in.Keep = time.Hour; return in, nil })
	require.NoError(t, err)
	w.b.awaitCopy(w.a)
	before := now()
	w.there.write("k", "from the intruder")
	w.b.promote(adminapi.PromoteRequest{At: before})
	w.resolve(false)
	w.awaitState(w.b, adminapi.ReplicationHeld)
	reports, err := w.b.cfg.Replications.Reports(t.Context(), "data")
	require.NoError(t, err)
	require.NotContains(t, reports[0].Reason, "copy-back")

	job, err := w.b.cfg.Replications.Job(t.Context(), adminapi.ReplicationJobRequest{Action: adminapi.CopyBack, Bucket: "data", Target: w.url})
	require.NoError(t, err)
	require.Contains(t, job.Error, "would undo the return")
	require.NoError(t, w.b.cfg.Replications.ResumeAndOverwrite(t.Context(), "data", w.url))
	require.Eventually(t, func() bool { return w.there.read("k") == "k" }, patience, 10*time.Millisecond)
}

// holdsBackExpiry reports whether the tablets of the bucket "data" refuse to let objects expire.
func (s *site) holdsBackExpiry() bool {
	feeds, err := s.cfg.Backend.Subscribers(s.t.Context(), "data")
	require.NoError(s.t, err)
	return slices.ContainsFunc(feeds, func(f tablet.Feed) bool { return f.Subscriber.IsReplica && f.Subscriber.IsIncomplete })
}

func TestNothingExpiresWhileAReplicationWaits(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*backlog){
		"enabled":   func(w *backlog) { w.resolve(false) },
		"discarded": func(w *backlog) { w.resolve(true) },
		"a standby again": func(w *backlog) {
			w.a.goBack(w.b)
			require.False(w.t, w.a.holdsBackExpiry())
			w.a.promote(adminapi.PromoteRequest{})
			require.True(w.t, w.a.holdsBackExpiry())
			w.b.goBack(w.a)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newBacklog(t)
			w.promote()
			w.b.copyTo(newSite(t, "c"), "other") // with a replication, each survey removes the subscribers that have no record
			require.Never(t, func() bool { return !w.b.holdsBackExpiry() }, time.Second, 50*time.Millisecond)
			end(w)
			require.Eventually(t, func() bool { return !w.b.holdsBackExpiry() }, patience, 10*time.Millisecond)
		})
	}
}

func TestAnEnabledTargetFollowsOnlyTheDeletionsOfClients(t *testing.T) {
	w := newBacklog(t, "deleted")
	w.b.awaitCopy(w.a)
	_, err := inboundRecord.update(t.Context(), w.b.records, func(in *inbound) (*inbound, error) { in.Keep = time.Hour; return in, nil })
	require.NoError(t, err)
	before := now()
	w.atA.write("hidden", "later")
	w.there.write("hidden", "later")
	w.promote()
	w.b.promote(adminapi.PromoteRequest{At: before, Again: true})
	time.Sleep(2500 * time.Millisecond) // the target's clock is known only to the second
	require.NoError(t, w.atB.RemoveObject(t.Context(), "data", "deleted", minio.RemoveObjectOptions{}))
	w.resolve(false)
	w.awaitState(w.b, adminapi.ReplicationHeld)
	require.NoError(t, w.b.cfg.Replications.ResumeAndOverwrite(t.Context(), "data", w.url))
	w.awaitState(w.b, adminapi.ReplicationCurrent)
	require.Equal(t, []string{"", "later"}, []string{w.there.read("deleted"), w.there.read("hidden")})
}
