package objects

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPagesHaveEachEntryOnceInBothDirections(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{1, pageSize, pageSize + 1, 3 * pageSize, 345} {
		var all []entry
		for _, i := range random.Perm(n) {
			name := fmt.Sprintf("%c.%d", "aA"[i%2], i/2)
			e := entry{object: object{Key: name}, Size: random.Int64N(4), Modified: time.UnixMilli(random.Int64N(4))}
			if random.IntN(3) == 0 {
				e = folder{Prefix: name + "/"}.entry()
			}
			all = append(all, e)
		}
		open := func(v view) *window {
			w, err := newWindow(v)
			require.NoError(t, err)
			for _, e := range all {
				w.add(e)
			}
			require.LessOrEqual(t, len(w.nearest.Items), pageSize+1)
			return w
		}
		for _, o := range orders {
			w := open(view{Sort: o})
			forward := w.entries()
			for w.next() != "" {
				w = open(view{Sort: o, After: w.next()})
				require.Len(t, forward, w.offset())
				forward = append(forward, w.entries()...)
			}
			require.Equal(t, slices.SortedFunc(slices.Values(all), o.compare), forward, o)
			require.True(t, o == keyOrder || slices.IsSortedFunc(forward, foldersFirst), o)

			backward := w.entries()
			for w.previous() != "" {
				w = open(view{Sort: o, Until: w.previous()})
				backward = append(w.entries(), backward...)
				require.Equal(t, n-len(backward), w.offset())
			}
			require.Equal(t, forward, backward, o)
		}
	}
}

func FuzzCursor(f *testing.F) {
	for _, text := range []string{"", "true.0.-62135596800000.a/", "false.1.2.a.b", "...", "1.x.3."} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e, err := parseCursor(text)
		if err != nil {
			return
		}
		again, err := parseCursor(e.cursor())
		require.NoError(t, err)
		require.Equal(t, e, again)
	})
}
