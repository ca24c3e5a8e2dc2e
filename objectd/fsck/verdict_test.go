package fsck

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// compares reports whether the scrub of a store reads any rows. Its first page ends with paceErr.
func (f *fixture) compares(store int, since time.Time, paceErr error) (hasRead bool) {
	time.Sleep(time.Second)
	_, _, err := f.check(2, 0).Reconcile(f.t.Context(), storeID(store), since, func(int64) error {
		hasRead = true
		time.Sleep(time.Minute)
		return paceErr
	})
	require.Equal(f.t, paceErr != nil, err != nil, err)
	return hasRead
}

func TestOneComparisonServesAllMembers(t *testing.T) {
	withFixture(t, func(f *fixture) {
		began := time.Now()
		require.True(f.t, f.compares(0, began, nil))
		for store := range f.stores {
			require.False(f.t, f.compares(store, began, nil))
		}
		require.True(f.t, f.compares(1, began.Add(2*time.Second), nil), "this pass began during the comparison")
	})
}

func TestComparisonIsRepeatedWithoutAValidVerdict(t *testing.T) {
	for name, invalidate := range map[string]func(*fixture){
		"new epoch": func(f *fixture) {
			cfg := f.m.Chains[1]
			cfg.Epoch.N++
			f.m.Chains[1] = cfg
		},
		"a later one differs": func(f *fixture) {
			f.install(f.rows("current row a"), 0)
			f.install(f.rows("current row c"), 1)
			f.compares(1, time.Now(), nil)
		},
		"older release": func(f *fixture) {
			f.before = func(q Request) error {
				if q.Op == OpVerdict && q.Replica.Store == storeID(2) {
					return errors.New("unknown operation")
				}
				return nil
			}
		},
	} {
		withFixture(t, func(f *fixture) {
			began := time.Now()
			f.compares(0, began, nil)
			invalidate(f)
			require.True(f.t, f.compares(1, began, nil), name)
		})
	}
}

func TestInterruptedComparisonLeavesNoVerdict(t *testing.T) {
	withFixture(t, func(f *fixture) {
		began := time.Now()
		f.compares(0, began, errors.New("stopped"))
		require.True(f.t, f.compares(1, began, nil))
	})
}
