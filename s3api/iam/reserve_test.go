package iam

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/s3err"
)

func padPolicy(size int) func(*Entity) {
	return func(e *Entity) { e.Inline["all"] = allowAll + strings.Repeat(" ", size) }
}

// Regression: a full store refused to deactivate the key of a user with large policies.
func TestFullStoreAcceptsRevocationsButLimitsGrowth(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		large, key := a.addUser("large")
		other, _ := a.addUser("other")
		user, root := a.identity(key), &a.keys.Load().root.identity
		change := func(caller *Identity, e *Entity, f func(*Entity)) error {
			return a.Update(t.Context(), caller, edit(e, f))
		}
		deny := func(e *Entity) { e.Inline["deny"] = singleStatement(`"Effect":"Deny","Action":"*","Resource":"*"`) }
		a.full = true
		require.NoError(t, change(user, large, padPolicy(190<<10)))
		require.NoError(t, change(user, other, padPolicy(reserveGrowth-190<<10)))
		require.Equal(t, LimitExceeded, codeOf(change(user, other, deny)))

		require.NoError(t, change(root, large, deny))
		require.Equal(t, policy.ExplicitDeny, readEffect(a.identity(key)))
		require.NoError(t, change(user, large, deactivate))
		b.latest()
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))

		a.full = false
		a.update(edit(other, touch))
		a.full = true
		require.NoError(t, change(user, other, deny), "the allowance is renewed")
	})
}

func TestFullStoreLimitsTheLogAndItsRate(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		user, _ := a.addUser("user")
		b.latest()
		a.full = true
		began := time.Now()
		for range 40 {
			a.update(edit(user, touch))
		}
		require.Equal(t, 5*time.Second, time.Since(began))
		require.Len(t, a.records(logPrefix), reserveLogLength)
		require.EqualValues(t, 40, b.latest().ByID(user.ID).LastVersion)
	})
}

// lostReply is a store that commits, runs a function, and then resends the commit.
type lostReply struct {
	objects.Records
	meanwhile func()
}

func (l lostReply) CommitRecords(ctx context.Context, expect objects.Record, changes []objects.Record) error {
	if err := l.Records.CommitRecords(ctx, expect, changes); err != nil {
		return err
	}
	l.meanwhile()
	return l.Records.CommitRecords(ctx, expect, changes)
}

func TestATransactionDoesNotRunTwiceWhenItsLogEntryIsGone(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		alice, _ := a.addUser("alice")
		bob, _ := a.addUser("bob")
		b.full = true
		a.store = lostReply{a.store, sync.OnceFunc(func() {
			for range reserveLogLength {
				b.update(edit(bob, touch))
			}
		})}
		require.ErrorIs(t, a.Update(t.Context(), nil, edit(alice, touch)), errLogGap)
		require.Equal(t, 1, a.latest().ByID(alice.ID).LastVersion)
	})
}
