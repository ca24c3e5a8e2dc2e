package replicate_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
)

// startRepairs copies the objects "single" and "parts", and returns what clients see of them.
func (w *world) startRepairs() (want []string) {
	w.restart(func(c *replicate.Config) {
		c.SuspectedDamage = func(context.Context) []cluster.ObjectName {
			_, names := w.from.backend.UnrepairedReads(100)
			return names
		}
	})
	w.from.do("PUT single", noise(300_000))
	w.from.putParts("parts")
	w.add(rule.Rule{})
	w.requireEqual()
	return w.from.describe(catena)
}

// damage removes the first chunk of a key, and lets a read find that.
func (s *site) damage(key string) {
	at, err := s.backend.Locate(s.t.Context(), bucket, key, "", 0, 1)
	require.NoError(s.t, err)
	s.memory.RemoveChunk(at.Places[0].Extent.Chunk)
	s.try("GET "+key, "")
}

func (w *world) awaitRepairs(want []string) {
	require.Eventually(w.t, func() bool {
		reads, _ := w.from.backend.UnrepairedReads(0)
		return reads == 0
	}, patience, 10*time.Millisecond)
	require.Equal(w.t, want, w.from.describe(catena))
	w.await(func(s status) bool { return s.Unrepaired.Keys == 0 })
}

func TestDamagedBytesAreFetchedFromTheTarget(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		want := w.startRepairs()
		w.cutLink()
		w.from.damage("single")
		w.from.damage("parts")
		s := w.await(func(s status) bool { return s.Unrepaired.Keys == 2 })
		require.False(t, s.Unrepaired.NeedsCopyBack)
		w.heal()
		w.awaitRepairs(want)
	})
}

func TestALyingTargetChangesNothingAndIsAskedLessOften(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		want := w.startRepairs()
		var lies atomic.Int64
		w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
			if !strings.HasSuffix(r.URL.RawQuery, "=Get") && (r.Method != http.MethodGet || r.URL.RawQuery != "" || !strings.HasSuffix(r.URL.Path, "/single")) {
				next.ServeHTTP(out, r)
				return
			}
			lies.Add(1)
			honest := httptest.NewRecorder()
			next.ServeHTTP(honest, r)
			for name, values := range honest.Header() {
				out.Header()[name] = values
			}
			out.WriteHeader(honest.Code)
			io.Copy(out, bytes.NewReader(make([]byte, honest.Body.Len())))
		})
		w.from.damage("single")
		s := w.await(func(s status) bool { return s.Unrepaired.Keys == 1 })
		require.Contains(t, s.Unrepaired.Reason, "do not match")
		require.True(t, s.Unrepaired.NeedsCopyBack)
		time.Sleep(25 * checkEvery)
		require.LessOrEqual(t, lies.Load(), int64(5), "the pauses are 3, 6, 12 and 24 checks")
		res, _ := w.from.try("GET single", "")
		require.Equal(t, http.StatusUnprocessableEntity, res.StatusCode)
		w.heal()
		w.awaitRepairs(want)
	})
}

// The result of a check stands for fifty times as long as the check took. So an outdated one could call a sound copy lost for an hour.
func TestARepairDuringACheckIsNotForgotten(t *testing.T) {
	w := newWorld(t, plain)
	name := cluster.ObjectName{Bucket: bucket, Key: "key"}
	w.from.enableVersions()
	id := w.from.do("PUT key", noise(300_000))
	w.add(rule.Rule{})
	w.awaitComplete()
	w.cutLink()
	w.from.damage("key")

	var service atomic.Pointer[replicate.Service]
	var isRepaired atomic.Bool
	isDamagedAfterwards := make(chan bool, 1)
	w.restart(func(c *replicate.Config) {
		c.SuspectedDamage = func(context.Context) []cluster.ObjectName { // it is called between two rounds of checks
			if isRepaired.Swap(false) {
				isDamagedAfterwards <- service.Load().IsDamaged(name, id)
			}
			return []cluster.ObjectName{name}
		}
	})
	service.Store(w.Service)
	require.Eventually(t, func() bool { return w.IsDamaged(name, id) }, patience, 10*time.Millisecond)
	w.from.memory.SetFault(func(clustertest.Step, chain.ChainID, data.Header) (error, bool) {
		w.from.memory.SetFault(nil)
		w.ForgetDamage(name, id)
		isRepaired.Store(true)
		return nil, false
	})
	require.False(t, <-isDamagedAfterwards)
}
