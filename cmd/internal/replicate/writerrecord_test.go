package replicate_test

import (
	"context"
	"crypto/md5"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/writer"
	"catena/s3api/s3test"
)

// otherWriter is the record of another site.
const otherWriter = "eyJ3cml0ZXIiOiJ3IiwidG9rZW4iOiJ0In0"

func (s *site) read(key string) string {
	_, body := s.try("GET "+key, "")
	return body
}

func (w *world) mustFind() rule.Replication {
	r, err := w.Find(w.t.Context(), bucket, "")
	require.NoError(w.t, err)
	return r
}

// snapshot returns a function that takes the site's knowledge of the target back to the present. The gateways must be stopped then.
func (w *world) snapshot() (restore func()) {
	records := registry.New(registry.Config{Records: w.from.backend, Secrets: secrets, Allowed: allowed})
	id := w.mustFind().ID
	saved, err := records.Get(w.t.Context(), "copy-writer", id)
	require.NoError(w.t, err)
	return func() { w.setWriterState(id, &saved) }
}

func (w *world) setWriterState(id string, e *registry.Entry) {
	records := registry.New(registry.Config{Records: w.from.backend, Secrets: secrets, Allowed: allowed})
	require.NoError(w.t, records.Update(w.t.Context(), "copy-writer", id, func(*registry.Entry) (*registry.Entry, error) { return e, nil }))
}

// awaitRest waits until the last batch has been followed by its position, and no write can share that position any more.
func (w *world) awaitRest() {
	id := w.mustFind().ID
	w.awaitComplete()
	require.Eventually(w.t, func() bool {
		state, err := replicate.ReadWriterState(w.Service, w.t.Context(), id)
		return err == nil && !state.Until.IsZero() && !state.IsOpen && time.Now().After(state.Until)
	}, patience, 10*time.Millisecond)
}

// copied starts a replication whose target has the key "k".
func (w *world) copied(body string, rules ...rule.Rule) {
	w.from.do("PUT k", body)
	w.add(rules...)
	w.requireEqual()
}

// requireHeld waits until the replication is held, or has changed the key "k".
func (w *world) requireHeld(body, reason string) {
	w.t.Helper()
	s := w.await(func(s status) bool { return s.State == adminapi.ReplicationHeld || w.to().read("k") != body })
	require.Equal(w.t, body, w.to().read("k"))
	require.Contains(w.t, s.HeldBecause, reason)
	require.Contains(w.t, s.Reason, "copy-back")
	require.Zero(w.t, s.CompleteUpTo)
}

// otherSite returns a second source for the same target. Its bucket has another date.
func (w *world) otherSite() *world {
	other := &world{t: w.t, kind: w.kind, from: newSite(w.t, plain), proxy: w.proxy}
	other.target.Store(w.to())
	other.from.do("PUT ", "")
	other.Service, other.stop = other.startGateway(nil)
	return other
}

func TestASnapshotDestroysNoNewerCopy(t *testing.T) {
	t.Parallel()
	// Each returns a snapshot that lacks the write "lost", which the target has.
	moments := map[string]func(*world) (restore func()){
		"at rest": func(w *world) func() {
			w.awaitRest()
			restore := w.snapshot()
			w.from.do("PUT k", "lost")
			w.awaitRest()
			return restore
		},
		"within a batch": func(w *world) func() {
			w.restart(func(c *replicate.Config) { c.CheckEvery = 10 * time.Second })
			w.from.do("PUT first", "f")
			w.awaitComplete()
			restore := w.snapshot()
			w.from.do("PUT k", "lost")
			w.awaitRest()
			return restore
		},
		"of a stopped server, which dies after its first write": func(w *world) func() {
			w.stop()
			restore := w.snapshot()
			w.from.do("PUT k", "lost")
			w.restart(func(c *replicate.Config) { c.CheckEvery = 10 * time.Second })
			w.awaitComplete()
			return restore
		},
	}
	for name, moment := range moments {
		t.Run(name, func(t *testing.T) {
			eachKind(t, func(t *testing.T, w *world) {
				w.copied("old", rule.Rule{Deletes: true})
				restore := moment(w)
				w.stop()
				restore()
				w.from.do("DELETE k", "")
				w.restart(nil)
				w.requireHeld("lost", "older copy")
				require.NotEmpty(t, w.add(rule.Rule{Deletes: true}).HeldReason, "adding it again is no consent")

				require.EqualValues(t, 1, w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack}).Found)
				require.NoError(t, w.ResumeAndOverwrite(t.Context(), bucket, ""))
				w.requireEqual()
				require.Equal(t, "lost", w.from.read("k"))
			})
		})
	}
}

// Both copies have the same number after one step each. Only the token tells them apart.
func TestOfTwoCopiesOfASiteOneHolds(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.copied("old", rule.Rule{})
		w.awaitRest()
		w.stop()
		fork := w.snapshot()

		var attempts atomic.Int64
		w.refuseIf(http.StatusInternalServerError, "InternalError", func(r *http.Request) bool { return isRecordWrite(r) && attempts.Add(1) > 0 })
		w.from.do("PUT k", "mine")
		w.restart(nil)
		w.await(func(status) bool { return attempts.Load() >= 3 })
		w.stop()
		second := w.snapshot()

		fork()
		w.heal()
		w.from.do("PUT k", "theirs")
		w.restart(nil)
		w.awaitRest()
		w.stop()

		second()
		w.from.do("PUT k", "mine")
		w.restart(nil)
		w.requireHeld("theirs", "runs elsewhere")
	})
}

func isRecordWrite(r *http.Request) bool {
	return isRecord(r) && r.Method == http.MethodPut || strings.HasSuffix(r.URL.RawQuery, "=SetWriter")
}

func TestACrashBetweenTheTwoRecordsHoldsNothing(t *testing.T) {
	for _, arrives := range []bool{false, true} {
		t.Run(fmt.Sprint("the record arrives: ", arrives), func(t *testing.T) {
			eachKind(t, func(t *testing.T, w *world) {
				w.copied("old", rule.Rule{})
				w.awaitRest()
				var attempts atomic.Int64
				w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
					if !isRecordWrite(r) {
						next.ServeHTTP(out, r)
						return
					}
					if arrives {
						next.ServeHTTP(httptest.NewRecorder(), r)
					}
					attempts.Add(1)
					panic(http.ErrAbortHandler)
				})
				w.from.do("PUT k", "new")
				w.await(func(status) bool { return attempts.Load() >= 12 })
				w.stop()
				require.Equal(t, "old", w.to().read("k"), "nothing is sent before the position is confirmed")
				w.heal()
				w.restart(nil)
				w.requireEqual()
			})
		})
	}
}

func TestSeveralGatewaysAreOneWriter(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.startGateway(nil)
		w.startGateway(nil)
		w.add(rule.Rule{})
		for i := range 60 {
			w.from.do(fmt.Sprint("PUT k", i), "v")
			time.Sleep(20 * time.Millisecond)
		}
		w.requireEqual()
		w.awaitRest()
	})
}

// One gateway took a new target over again while the record of another was on its way. That record then seemed to be another site's.
func TestGatewaysThatTakeOverTogetherHoldNothing(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.startGateway(nil)
		w.startGateway(nil)
		w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
			if isRecordWrite(r) {
				time.Sleep(1500 * time.Millisecond) // the other gateways learn of a replication within a second
			}
			next.ServeHTTP(out, r)
		})
		w.from.do("PUT k", "v")
		require.Empty(t, w.add(rule.Rule{}).HeldReason)
		w.heal()
		w.requireEqual()
		w.awaitRest()
	})
}

func TestGatewaysWaitForEachOthersPositionsAtASlowTarget(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		slowPace := func(c *replicate.Config) { c.CheckEvery = 10 * checkEvery }
		w.restart(slowPace)
		w.startGateway(slowPace)
		w.startGateway(slowPace)
		w.copied("v", rule.Rule{})
		w.awaitRest()
		var underWay, overlaps atomic.Int64
		w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
			if isRecordWrite(r) {
				if underWay.Add(1) > 1 {
					overlaps.Add(1)
				}
				time.Sleep(5 * checkEvery) // five times the shortest batch
				underWay.Add(-1)
			}
			next.ServeHTTP(out, r)
		})
		for i := range 20 {
			w.from.do(fmt.Sprint("PUT k", i), "v")
		}
		w.requireEqual()
		require.LessOrEqual(t, overlaps.Load(), int64(2), "only a copier that has just begun may replace a position, and two may be late")
		w.awaitRest()
	})
}

func TestNoGatewayWaitsForAPositionThatHasFailed(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("old", rule.Rule{})
	w.awaitRest()
	w.refuseIf(http.StatusInternalServerError, "InternalError", isRecordWrite)
	w.from.do("PUT k", "new")
	id := w.mustFind().ID
	require.Eventually(t, func() bool {
		state, err := replicate.ReadWriterState(w.Service, t.Context(), id)
		return err == nil && state.Position > state.Confirmed && !state.IsOnItsWay()
	}, patience, 10*time.Millisecond)
	require.Equal(t, "old", w.to().read("k"))
	w.heal()
	w.requireEqual()
}

func TestAGatewayReplacesAPositionThatAnotherLeftUnfinished(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("old", rule.Rule{})
	w.awaitRest()
	require.NoError(t, replicate.ChangeWriterState(w.Service, t.Context(), w.mustFind().ID, func(state *writer.State) error {
		state.Advance(state.Prefixes, nil, "never sent", time.Now().Add(time.Hour)) // its clock was ahead, too
		return nil
	}))
	w.from.do("PUT k", "new")
	w.requireEqual()
}

func TestATargetThatLosesItsRecordIsCompared(t *testing.T) {
	t.Parallel()
	losses := map[string]func(w *world, earlier http.Header){
		"missing": func(w *world, _ http.Header) { w.to().do("DELETE "+recordName, "") },
		"damaged": func(w *world, _ http.Header) { w.to().do("PUT "+recordName, "x", "X-Amz-Meta-Catena-Writer", "e30x") },
		"older": func(w *world, earlier http.Header) {
			w.to().do("PUT "+recordName, "x", "X-Amz-Meta-Catena-Writer", earlier.Get("X-Amz-Meta-Catena-Writer"))
		},
	}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, plain)
			w.restart(func(c *replicate.Config) { c.ForeignSchedule.Compare = time.Hour })
			w.copied("sample", rule.Rule{})
			w.awaitRest()
			earlier, _ := w.to().try("HEAD "+recordName, "")
			w.from.do("PUT later", "l")
			w.awaitRest()
			w.lose("later")
			lose(w, earlier.Header)
			w.awaitEqual()
		})
	}
}

func TestWithoutARecordANewerCopyHolds(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("old", rule.Rule{})
	w.stop()
	w.to().do("PUT k", "newer")
	w.to().do("DELETE "+recordName, "")
	w.restart(nil)
	w.requireHeld("newer", `"k"`)
	require.NoError(t, w.ResumeAndOverwrite(t.Context(), bucket, ""))
	w.requireEqual()
	require.Equal(t, "old", w.to().read("k"))
}

func TestAReplicationWithoutARecordAdoptsItsTarget(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("old", rule.Rule{})
	w.stop()
	w.setWriterState(w.mustFind().ID, nil)
	w.to().do("DELETE "+recordName, "")
	w.from.do("PUT k", "pending")
	w.restart(nil)
	w.requireEqual()
	res, _ := w.to().try("HEAD "+recordName, "")
	require.Equal(t, http.StatusOK, res.StatusCode)
}

func TestASiteTakesOverOnlyWhatLosesNothing(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("first", rule.Rule{})
	w.awaitRest()
	other := w.otherSite()
	other.from.do("PUT k", "second")
	other.add(rule.Rule{})
	other.requireHeld("first", "another or an earlier bucket")
	require.Equal(t, []string{"k"}, keysOf(other.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack}).Findings))
	require.Equal(t, "second", other.from.read("k"))

	require.NoError(t, other.Remove(t.Context(), bucket, ""))
	other.from.do("PUT k", "first")
	require.Empty(t, other.add(rule.Rule{}).HeldReason)
	other.from.do("PUT k", "third")
	other.requireEqual()
	w.requireHeld("third", "another site")

	other.awaitRest()
	w.from.do("PUT k", "third")
	require.Empty(t, w.add(rule.Rule{}).HeldReason, "it takes the target back")
	other.requireHeld("third", "another site")
}

// The other bucket's older content arrived later, and copy-back put it over the last copy of a write.
func TestCopyBackReplacesNothingWithTheCopyOfAnotherBucket(t *testing.T) {
	w := newWorld(t, plain)
	other := w.otherSite()
	other.from.do("PUT k", "older")
	other.from.do("PUT only-there", "fetched")
	w.copied("newer", rule.Rule{})
	w.awaitRest()
	other.add(rule.Rule{})
	other.requireHeld("newer", "another or an earlier bucket")
	require.NoError(t, other.ResumeAndOverwrite(t.Context(), bucket, ""))
	other.requireEqual()
	w.requireHeld("older", "another site")

	job := w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack})
	require.Equal(t, "newer", w.from.read("k"))
	require.Equal(t, "fetched", w.from.read("only-there"))
	require.EqualValues(t, 1, job.Failed)
}

// A write from a time when the clock was ahead counted as newer than all that followed it. It may as well be the newer one.
func TestADateInTheFutureProvesNoOrder(t *testing.T) {
	w := newWorld(t, plain)
	w.to().do("PUT ", "")
	w.to().do("PUT k", "there")
	w.from.clockAhead.Store(int64(5 * time.Minute))
	w.from.do("PUT k", "here")
	w.from.clockAhead.Store(0)
	w.add(rule.Rule{})
	w.requireHeld("there", `"k"`)
	require.EqualValues(t, 1, w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack}).Failed)
	require.Equal(t, "here", w.from.read("k"))
}

// Removing a replication and adding it again leaves the record of another writer of the same bucket, as a promotion does.
func TestTheNewSourceOfABucketSendsWhatWasPending(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("old", rule.Rule{})
	require.NoError(t, w.Remove(t.Context(), bucket, ""))
	time.Sleep(2500 * time.Millisecond) // the target's clock is known only to the second
	w.from.do("PUT k", "pending")
	require.Empty(t, w.add(rule.Rule{}).HeldReason)
	w.requireEqual()

	require.NoError(t, w.Remove(t.Context(), bucket, ""))
	w.to().do("PUT k", "never arrived here")
	w.add(rule.Rule{})
	w.requireHeld("never arrived here", `"k"`)
	require.EqualValues(t, 1, w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack}).Failed, "it may as well be a predecessor")
	w.from.do("DELETE k", "")
	require.EqualValues(t, 1, w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack}).Found)
	require.Empty(t, w.add(rule.Rule{}).HeldReason)
	w.requireEqual()
}

func TestARecreatedBucketIsReportedAndOverwritesNothing(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("old", rule.Rule{})
	w.from.do("DELETE k", "")
	w.from.do("DELETE ", "")
	require.False(t, w.awaitState(adminapi.ReplicationInactive).IsRecreated)
	w.from.do("PUT ", "")
	require.True(t, w.status().IsRecreated)
	require.NotEmpty(t, w.add(rule.Rule{Deletes: true}).HeldReason)
	w.from.do("PUT k", "new")
	w.requireHeld("old", "earlier bucket")
}

func TestWhatIsCopiedBackIsNotSentAgain(t *testing.T) {
	w := newWorld(t, plain)
	w.from.enableVersions()
	w.from.do("PUT large", noise(600<<10))
	w.from.do("PUT encrypted", "e", "X-Amz-Server-Side-Encryption", "aws:kms")
	w.from.putParts("parts")
	w.copied("small", rule.Rule{})
	w.stop()
	want := w.to().describe(catena)

	rebuilt := w.otherSite()
	out := rebuilt.add(rule.Rule{Deletes: true})
	require.Empty(t, out.HeldReason)
	require.Contains(t, strings.Join(out.Notes, " "), "copy-back")
	rebuilt.awaitComplete()
	require.EqualValues(t, 4, rebuilt.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack}).Found)
	rebuilt.requireEqual()
	require.Equal(t, want, w.to().describe(catena))
}

func TestPrefixesThatOverlapHaveOneWriter(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		first, second string
		isHeld        bool
	}{{"", "a/", true}, {"a/b", "a", true}, {"a/", "b/", false}} {
		t.Run(c.first+" then "+c.second, func(t *testing.T) {
			w := newWorld(t, plain)
			w.add(rule.Rule{Prefix: "0/"}, rule.Rule{Prefix: c.first})
			w.awaitRest()
			other := w.otherSite()
			require.Empty(t, other.add(rule.Rule{Prefix: c.second}).HeldReason)
			other.awaitRest()
			w.from.do("PUT a/b", "v")
			s := w.await(func(s status) bool { return s.State == adminapi.ReplicationHeld || len(w.to().keys()) > 0 })
			require.Equal(t, c.isHeld, s.State == adminapi.ReplicationHeld)
		})
	}
}

func TestASnapshotFromBeforeAChangeOfThePrefixHolds(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("old", rule.Rule{Prefix: "k"})
	w.awaitRest()
	restore := w.snapshot()
	w.add(rule.Rule{})
	w.from.do("PUT k", "lost")
	w.awaitRest()
	w.stop()
	restore()
	w.writeRules(rule.Rules{{Prefix: "k"}})
	w.from.do("PUT k", "old")
	w.restart(nil)
	w.requireHeld("lost", "older copy")
}

func TestAStoreWithoutConditionsKeepsTheRecord(t *testing.T) {
	t.Parallel()
	for status, code := range map[int]string{http.StatusNotImplemented: "NotImplemented", http.StatusPreconditionFailed: "PreconditionFailed"} {
		t.Run(code, func(t *testing.T) {
			w := newWorld(t, plain)
			var conditions atomic.Int64
			w.refuseIf(status, code, func(r *http.Request) bool {
				return isRecordWrite(r) && r.Header.Get("If-Match")+r.Header.Get("If-None-Match") != "" && conditions.Add(1) > 0
			})
			w.copied("v", rule.Rule{})
			require.Empty(t, w.status().Warnings)
			require.EqualValues(t, 1, conditions.Load())
		})
	}
}

func TestAConditionStopsTheSlowerOfTwoWriters(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("old", rule.Rule{})
	w.awaitRest()
	var once atomic.Bool
	w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		if isRecordWrite(r) && !once.Swap(true) {
			w.to().do("PUT "+recordName, "x", "X-Amz-Meta-Catena-Writer", otherWriter)
		}
		next.ServeHTTP(out, r)
	})
	w.from.do("PUT k", "new")
	w.requireHeld("old", "another site")
}

func TestATargetThatRefusesTheRecordWorksWithAWarning(t *testing.T) {
	t.Parallel()
	for name, matches := range map[string]func(*http.Request) bool{"writing": isRecordWrite, "reading": isRecord} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, plain)
			w.refuseIf(http.StatusForbidden, "AccessDenied", matches)
			require.Contains(t, strings.Join(w.add(rule.Rule{}).Notes, " "), "keeps no record")
			w.from.do("PUT k", "v")
			w.requireEqual()
			require.Contains(t, strings.Join(w.status().Warnings, " "), "keeps no record")
			w.heal()
			w.restart(nil)
			w.await(func(s status) bool { return len(s.Warnings) == 0 })
		})
	}
}

func TestAReplicaOfAnOlderReleaseIsComparedAtEachStart(t *testing.T) {
	t.Parallel()
	pending := map[string]func(*site){
		"nothing":    func(*site) {},
		"a write":    func(s *site) { s.do("PUT k", "pending") },
		"a deletion": func(s *site) { s.do("DELETE k", "") },
		"a null marker": func(s *site) {
			s.do("PUT ?versioning", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
			s.do("DELETE k", "")
		},
	}
	for name, change := range pending {
		for _, isSnapshot := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s is pending, snapshot: %v", name, isSnapshot), func(t *testing.T) {
				w := newWorld(t, catena)
				w.refuseIf(http.StatusNotImplemented, "NotImplemented", isRecord)
				w.copied("old", rule.Rule{Deletes: true})
				w.stop()
				change(w.from)
				if isSnapshot {
					time.Sleep(5 * time.Millisecond) // dates have milliseconds
					w.plant("lost", time.Now())
				}
				w.restart(nil)
				if isSnapshot {
					w.requireHeld("lost", `"k"`)
					require.NoError(t, w.ResumeAndOverwrite(t.Context(), bucket, ""))
					w.restart(nil)
				}
				w.awaitEqual()
			})
		}
	}
}

// plant writes the null version of the key "k" at the replica, like its source.
func (w *world) plant(body string, date time.Time) {
	b, err := w.from.backend.Bucket(w.t.Context(), bucket)
	require.NoError(w.t, err)
	peer := replica.Dial(remote.Access{Replication: w.mustFind(), Secret: s3test.SecretKey, Transport: w.from.client.Transport})
	_, err = peer.Prepare(w.t.Context(), b, false)
	require.NoError(w.t, err)
	v := protocol.Version{Key: "k", ID: "null", Modified: date.Truncate(time.Millisecond), Size: int64(len(body)), ETag: fmt.Sprintf("%x", md5.Sum([]byte(body)))}
	require.NoError(w.t, peer.Write(func(run *imports.Run) error { return run.Put(w.t.Context(), v, strings.NewReader(body)) }))
}

func TestTheRecordIsNeitherWrittenNorSeenThroughTheSource(t *testing.T) {
	w := newWorld(t, plain)
	w.copied("v", rule.Rule{Deletes: true})
	require.EqualValues(t, 1, w.verify(true).Keys)
	require.Zero(t, w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack}).Found)
	require.Zero(t, w.awaitComparison().Compared.OnlyThere)

	w.from.do("PUT "+recordName, "forged")
	s := w.await(func(s status) bool { return len(s.Failures) > 0 })
	require.Contains(t, s.Failures[0].Reason, "reserved")
	w.from.do("DELETE "+recordName, "")
	w.awaitComplete()
	require.Contains(t, w.to().read(recordName), "Catena records")
	require.Zero(t, w.count("DELETE /data/"+recordName))
}

func TestAReadOnlySiteWritesToNoTarget(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.copied("old", rule.Rule{})
		w.stop()
		w.from.do("PUT k", "pending")
		var isWritable atomic.Bool
		var questions atomic.Int64
		before := w.count("")
		w.restart(func(c *replicate.Config) {
			c.IsReadOnly = func(context.Context) (bool, error) { questions.Add(1); return !isWritable.Load(), nil }
		})
		s := w.await(func(status) bool { return questions.Load() >= 3 })
		require.Contains(t, s.Reason, "read-only")
		_, err := w.Resync(t.Context(), bucket, "")
		require.ErrorContains(t, err, "read-only")
		require.Equal(t, before, w.count(""))
		isWritable.Store(true)
		w.requireEqual()
	})
}
