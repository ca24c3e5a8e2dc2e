package carry

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// populate gives the source n users, each with a service account, a group and a policy.
func (f *fixture) populate(n int) {
	for i := range n {
		user, policy := fmt.Sprint("user", i), fmt.Sprint("policy", i)
		f.export["policies"][policy] = policyOf(allowAll)
		f.user(user, policy)
		f.group(fmt.Sprint("group", i), "", user)
		f.key(fmt.Sprint("key", i), user, nil)
	}
}

func (f *fixture) clearSource() {
	for _, file := range f.export {
		clear(file)
	}
}

func TestASourceThatLooksResetRemovesNothing(t *testing.T) {
	noBuckets, recreated, intact := "<ListAllMyBucketsResult/>", bucketsCreated(time.Now()), bucketsCreated(longAgo)
	f := newMinIO(t)
	for _, c := range []struct {
		name, buckets, named string
		before, after        int
		change               func()
	}{
		{name: "one user and no bucket", buckets: noBuckets, before: 1, named: `user "user0"`},
		{name: "one user and a recreated bucket", buckets: recreated, before: 1, named: `group "group0"`},
		{name: "all but one recreated", buckets: recreated, before: 3, after: 2, named: `policy "policy2"`},
		{name: "recreated without a key", buckets: recreated, before: 1, after: 1, change: func() { f.remove("key0") }, named: `key "key0"`},
		{
			name: "recreated with another secret", buckets: recreated, before: 1, after: 1, named: `the secret of key "user0"`,
			change: func() { f.user("user0", "policy0")["secretKey"] = "default-SECRET" },
		},
		{name: "only the identities are lost", buckets: intact, before: 3, after: 1, named: `user "user1", user "user2"`},
	} {
		f.answers[""] = intact
		f.clearSource()
		f.populate(c.before)
		cfg := f.cfg
		cfg.AcceptRemovals = true
		f.Carrier = New(cfg)
		_, err := f.identities(Apply) // it spends the option
		require.NoError(t, err, c.name)

		f.answers[""], f.said = c.buckets, nil
		f.clearSource()
		f.populate(c.after)
		if c.change != nil {
			c.change()
		}
		for _, finished := range []time.Time{{}, time.Now()} {
			r, err := f.Identities(t.Context(), Apply, finished)
			if c.after == c.before && !finished.IsZero() && strings.Contains(c.named, "secret") {
				continue // a key that is in use keeps its secret anyway
			}
			_, isStop := errors.AsType[*RemovalError](err)
			require.True(t, isStop, "%s: %v", c.name, err)
			require.Empty(t, r.Changes, c.name)
		}
		planned, err := f.identities(Plan)
		require.NoError(t, err, c.name)
		require.Contains(t, planned.Leftovers[0].Reason, c.named, c.name)
		require.Contains(t, planned.Leftovers[0].Reason, "--accept-removals", c.name)
		require.Empty(t, f.said, c.name)
		f.requireRights(fmt.Sprintf("user%d=ab key%[1]d=ab", c.before-1))
	}
}

func TestRevocationsArriveAndAreNamed(t *testing.T) {
	f := newMinIO(t)
	f.populate(2)
	f.converge(f.identities)
	for _, c := range []struct {
		change func()
		said   []string
	}{
		{change: func() { f.remove("key0") }, said: []string{"removed key key0"}},
		{change: func() { f.group("group0", "", "user0")["status"] = "disabled" }, said: []string{"disabled group group0"}},
		{
			change: func() { f.remove("user0", "group0", "policy0") },
			said:   []string{"removed user user0, and its key user0", "removed group group0", "removed policy policy0"},
		},
		{change: func() { f.key("key1", "user1", object{"status": "off"}) }, said: []string{"disabled key key1"}},
		{change: func() { f.user("user1", "policy1")["status"] = "disabled" }, said: []string{"disabled user user1"}},
		{change: func() { f.remove("user1", "key1", "group1") }, said: []string{"removed user user1, and its key key1, and its key user1", "removed group group1"}},
	} {
		f.said = nil
		c.change()
		f.converge(f.identities)
		require.Len(t, f.said, len(c.said), f.said)
		for i, text := range c.said {
			require.Contains(t, f.said[i], text)
		}
	}
	f.requireRights("user0= user1= key0= key1=")
}
