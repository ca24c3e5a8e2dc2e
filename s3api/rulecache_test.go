package s3api

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/lifecycle"
	"catena/s3api/objects"
)

// ruleSource is a backend in which every bucket has one rule. A read takes delay.
type ruleSource struct {
	objects.Backend
	mu    sync.Mutex
	id    string
	delay time.Duration
	reads int
}

func (s *ruleSource) change(id string, delay time.Duration) (reads int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.id, s.delay = id, delay
	return s.reads
}

func (s *ruleSource) Setting(ctx context.Context, _, _ string) (objects.Setting, error) {
	s.mu.Lock()
	value, delay := lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{{ID: s.id, Days: 1}}}), s.delay
	s.reads++
	s.mu.Unlock()
	select {
	case <-time.After(delay):
		return objects.Setting{Rev: 1, Value: value}, nil
	case <-ctx.Done():
		return objects.Setting{}, ctx.Err()
	}
}

// requireRule checks which rule the cache returns, and how long that takes.
func requireRule(t *testing.T, c *ruleCache, want string, wait time.Duration) {
	t.Helper()
	began, got := time.Now(), ""
	if rules := c.get("b"); len(rules) > 0 {
		got = rules[0].ID
	}
	require.Equal(t, want, got)
	require.Equal(t, wait, time.Since(began))
	synctest.Wait()
}

func TestRulesAreRefreshedInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &ruleSource{id: "old", delay: time.Millisecond}
		c := &ruleCache{backend: s, now: time.Now}
		requireRule(t, c, "old", time.Millisecond)
		requireRule(t, c, "old", 0)
		require.Equal(t, 1, s.change("new", time.Second))
		time.Sleep(rulesFreshFor)
		requireRule(t, c, "old", 0)
		requireRule(t, c, "old", 0)
		time.Sleep(2 * time.Second)
		requireRule(t, c, "new", 0)
		require.Equal(t, 2, s.change("newest", time.Millisecond))
		time.Sleep(rulesUsableFor)
		requireRule(t, c, "newest", time.Millisecond)
	})
}

func TestRequestsDoNotWaitForAnUnavailableSystemTablet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &ruleCache{backend: &ruleSource{delay: time.Hour}, now: time.Now}
		for _, known := range []string{"", "known"} {
			requireRule(t, c, known, rulesWait)
			for range 10 {
				requireRule(t, c, known, 0)
				time.Sleep(2 * rulesUsableFor)
			}
			c.set("b", []lifecycle.Rule{{ID: "known"}}, 0)
			time.Sleep(rulesUsableFor)
		}
	})
}

func TestLocalChangeOvertakesARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &ruleCache{backend: &ruleSource{id: "old", delay: time.Second}, now: time.Now}
		requireRule(t, c, "", rulesWait)
		c.set("b", []lifecycle.Rule{{ID: "new"}}, 0)
		time.Sleep(2 * time.Second)
		requireRule(t, c, "new", 0)
	})
}

func TestRuleCacheIsBounded(t *testing.T) {
	c := &ruleCache{now: time.Now}
	for i := range 100 {
		c.set(fmt.Sprint(i), nil, objects.MaxSetting)
		c.set(fmt.Sprint(i), nil, objects.MaxSetting)
		require.LessOrEqual(t, len(c.buckets), maxRuleBytes/objects.MaxSetting)
		require.Equal(t, len(c.buckets)*(objects.MaxSetting+entryOverhead), c.bytes)
	}
}

func TestOnlySomeRulesAreReadAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &ruleSource{id: "rule", delay: time.Second}
		c := &ruleCache{backend: source, now: time.Now}
		for i := range 2 * maxRuleReads {
			go c.get(fmt.Sprint(i))
		}
		time.Sleep(2 * time.Second)
		require.Equal(t, maxRuleReads, source.change("rule", 0))
		requireRule(t, c, "rule", 0)
	})
}

// Regression: a refused turn counted as a bucket without rules.
func TestRulesSurviveARefusedTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refuse := func(context.Context) (func(), error) { return nil, context.DeadlineExceeded }
		c := &ruleCache{backend: &ruleSource{id: strings.Repeat("x", maxPiece)}, now: time.Now, turn: refuse}
		c.set("b", []lifecycle.Rule{{ID: "known"}}, 0)
		time.Sleep(rulesFreshFor)
		requireRule(t, c, "known", 0)
		requireRule(t, c, "known", 0)
	})
}
