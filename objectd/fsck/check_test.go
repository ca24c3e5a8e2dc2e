package fsck

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

const twoDays = 48 * time.Hour

func (f *fixture) rowsWithBody(b []byte) []index.Row {
	rows := f.rows()
	rows[slices.IndexFunc(rows, func(r index.Row) bool { return r.Payload != nil })].Payload = b
	return rows
}

// miscountBytes shortens an object and keeps the old usage row, whose number of objects is still right.
func (f *fixture) miscountBytes() {
	isUsage := func(r index.Row) bool { return nameOf(r.Key) == "usage row " }
	old := f.rows()
	l := tablet.Layout{Kind: tablet.LayoutInline, Blob: chunkOf("j").Blob}
	f.do("i", &tablet.PutObject{Object: tablet.Object{Size: objectSize - 1, Layout: l}, Bytes: content("i")[1:]})
	rows := f.rows()
	rows[slices.IndexFunc(rows, isUsage)] = old[slices.IndexFunc(old, isUsage)]
	f.install(rows, 0, 1, 2)
}

func TestEachFinding(t *testing.T) {
	for want, corrupt := range map[string]func(*fixture){
		"":                                 func(*fixture) {},
		"missing_chunk b [1]":              func(f *fixture) { f.setChunk("b", nil, 1) },
		"missing_chunk a [0 1 2]":          func(f *fixture) { f.setChunk("a", nil, 0, 1, 2) },
		"extra_chunk A [1]":                func(f *fixture) { f.setChunk("A", content("x"), 1) },
		"altered_chunk c [0]":              func(f *fixture) { f.setChunk("c", content("x"), 0) },
		"altered_chunk c [0 1 2]":          func(f *fixture) { f.setChunk("c", content("x"), 0); f.setChunk("c", content("y"), 1) },
		"short_chunk b [2]":                func(f *fixture) { f.setChunk("b", content("b")[1:], 2) },
		"short_chunk b [0 1 2]":            func(f *fixture) { f.setChunk("b", content("b")[1:], 0, 1, 2) },
		"damaged_chunk a [1]":              func(f *fixture) { f.damage("a", 1) },
		"damaged_row i [0]":                func(f *fixture) { f.damage("i", 0) },
		"release_without_chunks d [0 1 2]": func(f *fixture) { f.setChunk("d", nil, 0, 1, 2) },
		"missing_row b [0]":                func(f *fixture) { f.install(f.rows("current row b"), 0) },
		"missing_row i [2]":                func(f *fixture) { f.install(f.rows("body row i"), 0, 1, 2) },
		"extra_row  [1]":                   func(f *fixture) { f.install(f.rows("usage row "), 0, 2) },
		"differing_row i [1]":              func(f *fixture) { f.install(f.rowsWithBody(content("x")), 1) },
		"wrong_count  [1]":                 func(f *fixture) { f.miscounts[1] = []string{"a chunk too many"} },
		"wrong_usage  [2]":                 (*fixture).miscountBytes,

		"wrong_usage  [2], extra_row i [2]":       func(f *fixture) { f.install(f.rows("current row i"), 0, 1, 2) },
		"wrong_usage  [2], extra_chunk b [0 1 2]": func(f *fixture) { f.install(f.rows("current row b"), 0, 1, 2) },
	} {
		t.Run(want, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				corrupt(f)
				for _, pageSize := range []int{1, 3, maxLimit} {
					r := f.check(pageSize, twoDays).Run(f.t.Context())
					require.Equal(f.t, want, strings.Join(summary(r.Findings), ", "), "pages of %d", pageSize)
					require.Empty(f.t, r.Unchecked)
				}
			})
		})
	}
}

func TestNumbersAreExactAcrossASplit(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.setChunk("x", content("x"), 0)
		f.before = func(q Request) error {
			if at := chain.OwnerKey(bucket, "b"); q.Op == OpAudit && q.Tablet.Generation == 1 && nameOf(q.Rows.From) == "current row c" {
				f.m.Tablets = []chain.Tablet{{Chain: 1, Generation: 2, End: at}, {Chain: 1, Generation: 2, Start: at}}
				return errors.New("split")
			}
			return nil
		}
		require.Equal(f.t, Report{
			Usage: tablet.Usage{Objects: 4, Bytes: 4 * objectSize}, Rows: int64(len(f.rows())),
			Chunks: 5, ChunkBytes: 5 * objectSize, Unreferenced: 1, Counts: map[Kind]int64{},
		}, f.check(1, time.Hour).Run(f.t.Context()))
		require.Len(f.t, f.m.Tablets, 2)
	})
}

// An object is deleted and its chunk removed at each step of a check. The release row is deleted at once, or by the first pass
// that a new tail allows.
func TestConcurrentRemovalIsNotReported(t *testing.T) {
	for _, op := range []Op{OpAudit, OpCopies, OpList, OpClaims} {
		for _, delay := range []time.Duration{0, 3 * time.Minute} {
			withFixture(t, func(f *fixture) {
				remove := sync.OnceValue(func() time.Time {
					f.do("a", &tablet.DeleteObject{})
					f.install(f.rows(), 0, 1, 2)
					f.setChunk("a", nil, 0, 1, 2)
					return time.Now()
				})
				turn, hasBegun := make(chan struct{}, 1), false
				finish := sync.OnceFunc(func() { f.install(f.rows("release row a"), 0, 1, 2) })
				f.before = func(q Request) error {
					turn <- struct{}{}
					defer func() { <-turn }()
					if hasBegun = hasBegun || q.Op == op; hasBegun && time.Since(remove()) >= delay {
						finish()
					}
					return nil
				}
				r := f.check(0, twoDays).Run(f.t.Context())
				require.Empty(f.t, append(summary(r.Findings), r.Unchecked...), "%s, %s", op, delay)
			})
		}
	}
}

func TestUnreachableStoreIsUnchecked(t *testing.T) {
	for _, silent := range []chain.ChainID{0, indexKey.Chain, dataKey.Chain} {
		withFixture(t, func(f *fixture) {
			f.before = func(q Request) error {
				if q.Chain == silent && q.Replica.Store == storeID(2) {
					return errors.New("unknown service")
				}
				return nil
			}
			r := f.check(1, twoDays).Run(f.t.Context())
			require.Empty(f.t, r.Findings)
			require.Len(f.t, r.Unchecked, 1)
			require.Contains(f.t, r.Unchecked[0], "unknown service")
		})
	}
}

func TestReconcileEvictsOnlyAMemberThatNobodyNeeds(t *testing.T) {
	for name, tt := range map[string]struct {
		extraFault func(*fixture)
		evicted    int
	}{
		"the others agree":      {func(*fixture) {}, 1},
		"another one is wrong":  {func(f *fixture) { f.install(f.rows("current row c"), 1) }, 0},
		"another one is broken": {func(f *fixture) { f.damage("i", 1) }, 0},
		"two members": {func(f *fixture) {
			f.m.Chains[1] = chain.Config{Chain: 1, Serving: slices.Delete(slices.Clone(f.m.Chains[1].Serving), 1, 2)}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				f.install(f.rows("current row a"), 0)
				tt.extraFault(f)
				before := f.m.Chains[1].Serving
				repaired, differing, err := f.check(2, 0).Reconcile(f.t.Context(), storeID(2), time.Now(), func(int64) error { return nil })
				require.NoError(f.t, err)
				require.Len(f.t, repaired, tt.evicted)
				require.Len(f.t, differing, 1-tt.evicted)
				require.Equal(f.t, before[tt.evicted:], f.m.Chains[1].Serving)
			})
		})
	}
}

func TestDifferenceIsStillReportedAfterTheTailMoves(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.install(f.rows("current row a"), 0)
		f.install(f.rows("current row c"), 1)
		for range 2 {
			_, differing, err := f.check(2, 0).Reconcile(f.t.Context(), storeID(2), time.Now(), func(int64) error { return nil })
			require.NoError(f.t, err)
			require.Len(f.t, differing, 1)
			slices.Reverse(f.m.Chains[1].Serving)
		}
	})
}
