package replicate_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/s3test"
)

// rarely keeps routine comparisons out of a test. Other work follows its causes.
func rarely(c *replicate.Config) {
	c.CheckEvery, c.ForeignSchedule = time.Second, replicate.Schedule{Check: time.Second, Compare: 6 * time.Second}
}

func TestChangesOutlastAnOutageAndARestart(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.do("PUT purged", "p")
		w.add(rule.Rule{Deletes: true})
		w.requireEqual()
		w.cutLink()
		w.from.do("PUT k", "v")
		written := time.Now()
		w.from.do("DELETE purged", "")
		s := w.awaitState(adminapi.ReplicationOffline)
		require.NotEmpty(t, s.Error)
		require.EqualValues(t, 2, s.Pending)
		require.False(t, s.CompleteUpTo.After(written))
		w.restart(nil)
		w.heal()
		w.requireEqual()
		w.awaitState(adminapi.ReplicationCurrent)
	})
}

func TestATargetThatComesBackEmptyIsFilledAgain(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.enableVersions()
		for i := range 20 {
			w.from.do(fmt.Sprint("PUT k", i%15), fmt.Sprint(i))
		}
		w.add(rule.Rule{})
		w.requireEqual()
		w.refuseIf(http.StatusInsufficientStorage, "InsufficientStorage", isPut)
		w.target.Store(newSite(t, w.kind))
		w.await(func(s status) bool { return s.CompleteUpTo.IsZero() })
		require.Zero(t, w.awaitComparison().CopiedUpTo, "the keys are marked, but not copied")
		w.heal()
		w.requireEqual()
	})
}

func TestLostAndStaleCopiesAreRepaired(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.enableVersions()
		w.from.do("PUT a", "a")
		old := w.from.do("PUT history", "one")
		w.from.do("PUT history", "two")
		w.from.do("PUT lost", "l")
		w.add(rule.Rule{})
		w.requireEqual()
		w.lose("lost")
		if w.kind == catena {
			require.NoError(t, w.to().backend.MakeNewest(w.tamper(), bucket, "history", old))
		} else {
			w.to().do("PUT history", "one")
		}
		w.awaitEqual()
	})
}

func TestAnExistingCopyIsComparedClosely(t *testing.T) {
	w := newWorld(t, plain)
	w.to().do("PUT ", "")
	for _, s := range []*site{w.from, w.to()} {
		s.do("PUT same", "same")
		s.do("PUT metadata", "same", "X-Amz-Meta-Site", s.Endpoint)
		s.do("PUT tags", "same")
		s.tag("tags", s.Endpoint)
	}
	w.add(rule.Rule{})
	w.requireEqual()
	require.Zero(t, w.count("PUT /data/same"))
}

func TestVerifyFindsWhatNoListingShows(t *testing.T) {
	w := newWorld(t, plain)
	w.from.do("PUT a", "a")
	w.from.do("PUT tags", "t")
	w.add(rule.Rule{})
	w.requireEqual()
	w.to().tag("tags", "foreign")
	require.Equal(t, []string{"tags"}, keysOf(w.verify(false).Findings))
	w.requireEqual()
}

func TestVerifyReplacesWrongBytes(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.do("PUT k", "the right bytes")
		w.add(rule.Rule{})
		w.requireEqual()
		w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
			response := httptest.NewRecorder()
			next.ServeHTTP(response, r)
			for name, values := range response.Header() {
				out.Header()[name] = values
			}
			out.WriteHeader(response.Code)
			out.Write(bytes.ReplaceAll(response.Body.Bytes(), []byte("right"), []byte("wrong")))
		})
		require.Empty(t, w.verify(false).Findings)
		require.Equal(t, []adminapi.ReplicationFinding{{Key: "k", Reason: "its bytes differ"}}, w.verify(true).Findings)
		require.Equal(t, 2, w.count("PUT /data/k"))
		w.heal()
		w.requireEqual()
	})
}

func TestALateWriteBringsNothingBack(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.restart(rarely)
		w.add(rule.Rule{Deletes: true})
		w.awaitComplete()
		await := w.delayOnce(func(r *http.Request, _ []byte) bool { return isPut(r) })
		w.from.do("PUT k", "purged")
		deliver := await()
		w.from.do("DELETE k", "")
		w.requireEqual()
		deliver()
		w.awaitEqual() // no comparison removes a key
	})
}

// A recheck was dropped if it could not read the key here.
func TestALateWriteIsUndoneAfterTheSourceWasUnreadable(t *testing.T) {
	longtest.Skip(t)
	eachKind(t, func(t *testing.T, w *world) {
		var isUnreadable atomic.Bool
		w.stop()
		w.from.memory.OnQuery = func(q tablet.Query) error {
			if _, isListing := q.Ask.(tablet.AskVersions); isListing && isUnreadable.Load() {
				return errors.New("injected")
			}
			return nil
		}
		w.restart(rarely)
		w.add(rule.Rule{Deletes: true})
		w.awaitComplete()
		await := w.delayOnce(func(r *http.Request, _ []byte) bool { return isPut(r) })
		w.from.do("PUT k", "purged")
		deliver := await()
		w.from.do("DELETE k", "")
		w.requireEqual()
		isUnreadable.Store(true)
		deliver()
		time.Sleep(32 * time.Second) // the last recheck becomes due
		isUnreadable.Store(false)
		w.awaitEqual()
	})
}

// A recheck that failed just after a change of the rules kept its version ids, and then deleted the last copy of its key.
func TestNewRulesCopyNoEarlierDeletionThroughARecheck(t *testing.T) {
	longtest.Skip(t)
	eachKind(t, func(t *testing.T, w *world) {
		var mustStall, hasStalled atomic.Bool
		release := make(chan struct{})
		w.stop()
		w.from.memory.OnQuery = func(q tablet.Query) error {
			if ask, isListing := q.Ask.(tablet.AskVersions); isListing && ask.Prefix == "k" && mustStall.Load() && !hasStalled.Swap(true) {
				<-release
				return errors.New("injected")
			}
			return nil
		}
		w.restart(rarely)
		w.add(rule.Rule{})
		w.awaitComplete()
		await := w.delayOnce(func(r *http.Request, _ []byte) bool { return isPut(r) })
		w.from.do("PUT k", "kept")
		await()
		w.requireEqual()
		w.from.do("DELETE k", "")
		w.awaitComplete()
		time.Sleep(12 * time.Second) // only the last recheck is left to read the key
		mustStall.Store(true)
		require.Eventually(t, hasStalled.Load, time.Minute, 10*time.Millisecond)
		w.add(rule.Rule{Deletes: true})
		time.Sleep(2 * time.Second) // the copier is replaced
		close(release)
		time.Sleep(8 * time.Second) // the recheck is repeated
		require.Equal(t, []string{"k"}, w.to().keys())
	})
}

func TestALateWriteOfACrashedGatewayBringsNothingBack(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.add(rule.Rule{Deletes: true})
		w.awaitComplete()
		var isTaken atomic.Bool
		await := w.delayOnce(func(r *http.Request, _ []byte) bool {
			if isPut(r) && isTaken.Swap(true) {
				panic(http.ErrAbortHandler) // no repetition succeeds before the crash
			}
			return isPut(r)
		})
		w.from.do("PUT k", "purged")
		deliver := await()
		w.stop()
		w.from.do("DELETE k", "")
		w.restart(rarely)
		w.requireEqual()
		deliver()
		w.awaitEqual()
	})
}

func TestAResyncChangesNothingThatIsEqual(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.enableVersions()
		w.add(rule.Rule{Deletes: true})
		w.from.do("PUT deleted", "v")
		w.from.do("PUT written again", "v")
		w.requireEqual()
		w.from.do("DELETE deleted", "")
		w.from.do("DELETE written again", "")
		w.requireEqual()
		w.from.do("PUT written again", "w")
		w.requireEqual()
		want := w.to().describe(catena)

		_, err := w.Resync(t.Context(), bucket, "")
		require.NoError(t, err)
		w.awaitComparison()
		w.requireEqual()
		require.Equal(t, want, w.to().describe(catena))
	})
}

// In minio/minio#12919, the markers that were made during a resync went missing. The test holds up the comparison until the marker has arrived.
func TestAMarkerIsCopiedDuringAResync(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.restart(rarely)
		w.from.enableVersions()
		w.add(rule.Rule{})
		w.awaitComplete()
		w.from.do("PUT k", "v")
		w.requireEqual()

		listed, copied := make(chan struct{}), make(chan struct{})
		noteListing, release := sync.OnceFunc(func() { close(listed) }), sync.OnceFunc(func() { close(copied) })
		defer release()
		w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			listsAll := r.URL.Query().Has("list-type") && !r.URL.Query().Has("prefix") ||
				strings.HasSuffix(r.URL.RawQuery, "=List") && !bytes.Contains(body, []byte(`"key":`))
			reports, err := w.Reports(r.Context(), bucket)
			if !listsAll || err != nil || reports[0].Comparing == nil {
				next.ServeHTTP(out, r)
				return
			}
			stale := httptest.NewRecorder()
			next.ServeHTTP(stale, r)
			noteListing()
			<-copied
			out.WriteHeader(stale.Code)
			out.Write(stale.Body.Bytes())
		})
		_, err := w.Resync(t.Context(), bucket, "")
		require.NoError(t, err)
		<-listed
		w.from.do("DELETE k", "")
		require.Eventually(t, func() bool { return len(w.to().keys()) == 0 }, patience, 10*time.Millisecond)
		want := w.to().describe(catena)
		require.Len(t, want, 2, "the target has the version and its marker")

		released := time.Now()
		release()
		w.await(func(s status) bool { return s.Compared.Finished.After(released) })
		w.requireEqual()
		require.Equal(t, want, w.to().describe(catena))
	})
}

// Another S3 service confirms the deletion of an id that it has never used, and keeps the object.
func TestAPurgeReachesAStoreWithIDsOfItsOwn(t *testing.T) {
	w := newWorld(t, plain)
	w.from.enableVersions()
	w.add(rule.Rule{Deletes: true})
	older := w.from.do("PUT k", "older")
	newer := w.from.do("PUT k", "newer")
	w.requireEqual()
	require.NotEqual(t, newer, w.to().versions()[0].VersionID)

	w.from.do("DELETE k?versionId="+newer, "")
	w.requireEqual()
	w.from.do("DELETE k?versionId="+older, "")
	w.awaitComplete()
	require.Empty(t, w.to().keys())
}

func TestEachResyncPrunesEvenAfterARecovery(t *testing.T) {
	w := newWorld(t, catena)
	r := w.replication(rule.Rule{Deletes: true})
	r.Prune = true
	_, err := w.put(r)
	require.NoError(t, err)
	deleteUnrecorded := func(key string) {
		w.stop()
		require.NoError(t, w.from.backend.ChangeSubscribers(t.Context(), bucket, func([]tablet.Subscriber) ([]tablet.Subscriber, error) { return nil, nil }))
		w.from.do("DELETE "+key, "")
		w.restart(nil)
	}
	w.from.do("PUT lost", "v")
	w.requireEqual()
	require.NoError(t, w.HoldReplications(t.Context()))
	deleteUnrecorded("lost")
	require.NoError(t, w.ResumeAndOverwrite(t.Context(), bucket, ""))
	w.awaitComplete()

	w.from.do("PUT deleted", "v")
	w.awaitComplete()
	deleteUnrecorded("deleted")
	w.awaitComplete()
	require.Empty(t, w.to().keys())
}

func TestALateMarkerIsPurgedAgain(t *testing.T) {
	w := newWorld(t, catena)
	w.restart(rarely)
	w.from.enableVersions()
	w.from.do("PUT k", "v")
	w.add(rule.Rule{})
	w.requireEqual()
	await := w.delayOnce(func(r *http.Request, _ []byte) bool { return strings.HasSuffix(r.URL.RawQuery, "=Marker") })
	marker := w.from.do("DELETE k", "")
	deliver := await()
	w.from.do("DELETE k?versionId="+marker, "")
	w.requireEqual()
	deliver()
	w.awaitEqual()
}

func TestAFailedPurgeIsRepeated(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.do("PUT k", "v")
		w.add(rule.Rule{Deletes: true})
		w.requireEqual()
		w.refuseIf(http.StatusForbidden, "AccessDenied", isRemoval)
		w.from.do("DELETE k", "")
		w.await(func(s status) bool { return len(s.Failures) == 1 && s.State == adminapi.ReplicationFailing })
		w.heal()
		w.requireEqual()
	})
}

func TestDroppedChangesLeadToAComparison(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.do("PUT a", "a")
		w.from.do("PUT tags", "t")
		w.add(rule.Rule{})
		w.requireEqual()
		require.NoError(t, w.from.backend.ChangeSubscribers(t.Context(), bucket, func(all []tablet.Subscriber) ([]tablet.Subscriber, error) {
			all[0].MaxRows = 2
			return all, nil
		}))
		w.cutLink()
		for i := range 5 {
			w.from.do(fmt.Sprint("PUT k", i), "v")
		}
		w.from.tag("tags", "dropped")
		require.Zero(t, w.status().CompleteUpTo)
		w.heal()
		w.requireEqual()
	})
}

func TestExpiryWaitsForTheFirstCopy(t *testing.T) {
	w := newWorld(t, plain)
	isIncomplete := func() bool {
		feeds, err := w.from.backend.Subscribers(t.Context(), bucket)
		require.NoError(t, err)
		return feeds[0].Subscriber.IsIncomplete
	}
	w.from.do("PUT k", "v")
	w.refuseIf(http.StatusInternalServerError, "InternalError", func(r *http.Request) bool { return r.URL.Query().Has("list-type") && !r.URL.Query().Has("prefix") })
	out, err := w.Put(t.Context(), w.replication(rule.Rule{}), s3test.SecretKey, replicate.PutOptions{})
	require.NoError(t, err)
	require.Contains(t, strings.Join(out.Notes, " "), "still being checked")
	w.awaitState(adminapi.ReplicationFailing)
	require.True(t, isIncomplete())
	w.heal()
	w.requireEqual()
	require.Eventually(t, func() bool { return !isIncomplete() }, patience, 10*time.Millisecond)
}

func TestARecoveryPausesAndOffersToCopyBack(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.do("PUT kept", "k")
		w.from.do("PUT lost", "l", "X-Amz-Meta-A", "b", "X-Amz-Tagging", "c=d", "X-Amz-Server-Side-Encryption", "AES256")
		w.add(rule.Rule{})
		w.requireEqual()
		want := w.from.describe(plain)
		w.from.do("DELETE lost", "")
		w.awaitComplete()
		if w.kind == catena {
			w.history.Add(1)
		} else {
			w.restart(func(c *replicate.Config) { c.HasRolledBack = true })
			w.verify(false) // it reads the records
			w.restart(nil)
		}
		s := w.status()
		require.Equal(t, adminapi.ReplicationHeld, s.State)
		require.Contains(t, s.Reason, "copy-back")
		require.Zero(t, s.CompleteUpTo)
		require.ErrorContains(t, w.SetPaused(t.Context(), bucket, "", false), "--overwrite")

		require.Equal(t, []string{"lost"}, keysOf(w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack, DryRun: true}).Findings))
		require.Equal(t, []string{"kept"}, w.from.keys())
		require.EqualValues(t, 1, w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack}).Found)
		require.Equal(t, want, w.from.describe(plain))
		require.EqualValues(t, 1, w.status().Pending)
		require.NoError(t, w.ResumeAndOverwrite(t.Context(), bucket, ""))
		w.requireEqual()
	})
}

func TestAFirstCopyResumesAndFollowsChanges(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t) // the detector slows this test to more than ten minutes
	eachKind(t, func(t *testing.T, w *world) {
		const keys = 9000
		w.from.enableVersions()
		for i := range keys {
			w.from.do(fmt.Sprintf("PUT k%05d", i), "v")
		}
		var puts atomic.Int64
		w.add()
		w.refuseIf(http.StatusServiceUnavailable, "SlowDown", func(r *http.Request) bool { return isPut(r) && puts.Add(1) > 100 })
		w.writeRules(rule.Rules{{}})
		s := w.await(func(s status) bool { return s.Pending >= 4000 })
		require.LessOrEqual(t, s.Pending, int64(6000), "the comparison waits for the backlog")
		w.from.do("DELETE k00000", "")
		w.from.do("DELETE k08999", "")
		w.split("k04500")
		w.restart(nil)
		require.GreaterOrEqual(t, w.status().Comparing.Keys, int64(2000))
		w.heal()
		for copied := int64(50); copied < keys-500; copied += 50 { // one deadline for all keys would test the machine's speed
			w.await(func(s status) bool { return s.Copied.Objects >= copied })
		}
		w.requireEqual()
	})
}

func TestRandomHistoriesEndEqual(t *testing.T) {
	longtest.Skip(t)
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { eachKind(t, func(_ *testing.T, w *world) { runRandom(w, seed) }) })
	}
}

// runRandom has two gateways that both serve all tablets, and a target that loses requests and responses.
func runRandom(w *world, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	isVersioned := seed%2 == 0
	if isVersioned {
		w.from.enableVersions()
	}
	w.add(rule.Rule{Deletes: true})
	w.startGateway(nil)
	var requests atomic.Int64
	w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		switch n := requests.Add(1); n % 17 {
		case 3:
			refuse(out, http.StatusServiceUnavailable, "SlowDown")
		case 7:
			next.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case 11:
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			time.Sleep(30 * time.Millisecond)
			fallthrough
		default:
			next.ServeHTTP(out, r)
		}
	})
	for i := range 200 {
		key := fmt.Sprint("k", rng.IntN(8))
		switch n := rng.IntN(20); {
		case n < 10:
			w.from.do("PUT "+key, fmt.Sprint(i))
		case n < 13:
			w.from.do("DELETE "+key, "")
		case n < 16:
			w.from.try("PUT "+key+"?tagging", fmt.Sprintf("<Tagging><TagSet><Tag><Key>t</Key><Value>%d</Value></Tag></TagSet></Tagging>", i))
		default:
			if all := w.from.versions(); len(all) > 0 {
				v := all[rng.IntN(len(all))]
				w.from.do("DELETE "+v.Key+"?versionId="+v.VersionID, "")
			}
		}
		if i%70 == 69 {
			w.split(fmt.Sprint("k", 2+i/30))
		}
		time.Sleep(time.Duration(rng.IntN(8)) * time.Millisecond)
	}
	w.heal()
	w.awaitEqual()
}

func TestRefusedKeysAreToldFromAnOutage(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.add(rule.Rule{})
		w.awaitComplete()
		w.cutLink()
		require.False(t, w.awaitState(adminapi.ReplicationOffline).IsDenied)
		w.refuseIf(http.StatusForbidden, "InvalidAccessKeyId", func(*http.Request) bool { return true })
		w.await(func(s status) bool { return s.IsDenied })
	})
}

func TestARebuiltSourceCopiesBackFromAnotherStore(t *testing.T) {
	w := newWorld(t, plain)
	w.to().do("PUT ", "")
	w.to().do("PUT survivor", "v")
	w.add(rule.Rule{Deletes: true})
	w.awaitComplete()
	w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack})
	require.Equal(t, []string{"survivor"}, w.from.keys())
	w.requireEqual()
}
