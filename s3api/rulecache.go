package s3api

import (
	"context"
	"sync"
	"time"

	"catena/chain/lifecycle"
	"catena/s3api/objects"
	"catena/s3api/stage"
)

const (
	// rulesFreshFor is the age at which cached rules are read again, in the background.
	rulesFreshFor = 10 * time.Second
	// rulesUsableFor is the age after which requests wait for that read.
	rulesUsableFor = time.Minute
	// rulesWait is how long requests wait for rules that are missing or too old. They do not wait after a failed read.
	rulesWait = 50 * time.Millisecond
	// rulesTimeout is the timeout of one read.
	rulesTimeout = 5 * time.Second
	// maxRuleBytes limits the encoded size of all cached rules. Each bucket adds entryOverhead. A full cache is cleared.
	maxRuleBytes, entryOverhead = 16 << 20, 256
	// maxRuleReads limits the concurrent reads, each of which can take a megabyte. Further requests get the cached rules, if any.
	maxRuleReads = 64
)

// ruleCache caches lifecycle rules for x-amz-expiration. That header is advisory, so it must not make object requests depend
// on the system tablet. Changes through this gateway take effect immediately, and others after about rulesFreshFor.
type ruleCache struct {
	backend objects.Backend
	now     func() time.Time
	// turn is for decoding more than maxPiece bytes.
	turn stage.Turn

	mu      sync.RWMutex
	buckets map[string]*cachedRules
	bytes   int
	reads   int
}

// cachedRules is a cache entry. Entries are immutable, so a read detects a concurrent change by comparing pointers.
type cachedRules struct {
	rules []lifecycle.Rule
	size  int
	// checked is when the last read began or failed, or when the rules were set.
	checked time.Time
	failed  bool
	// reading is set while a read is under way. If requests should wait for it, ready is closed when they may continue.
	reading bool
	ready   <-chan struct{}
}

// get returns the cached rules of a bucket, which may be stale or missing.
func (c *ruleCache) get(bucket string) []lifecycle.Rule {
	e := c.lookup(bucket)
	if now := c.now(); !e.reading && now.Sub(e.checked).Abs() >= rulesFreshFor {
		e = c.refresh(bucket, now)
	}
	if e.ready != nil {
		<-e.ready
		e = c.lookup(bucket)
	}
	return e.rules
}

func (c *ruleCache) lookup(bucket string) cachedRules {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if e := c.buckets[bucket]; e != nil {
		return *e
	}
	return cachedRules{}
}

// refresh starts a background read unless the entry is fresh or already being read. It returns the entry.
func (c *ruleCache) refresh(bucket string, now time.Time) cachedRules {
	c.mu.Lock()
	defer c.mu.Unlock()
	var e cachedRules
	if old := c.buckets[bucket]; old != nil {
		e = *old
	}
	age := now.Sub(e.checked).Abs()
	if e.reading || age < rulesFreshFor || c.reads == maxRuleReads {
		return e
	}
	c.reads++
	wait, endWait := context.WithTimeout(context.Background(), rulesWait)
	if e.reading, e.checked = true, now; age >= rulesUsableFor && !e.failed {
		e.ready = wait.Done()
	}
	c.store(bucket, &e)
	go func() {
		defer endWait()
		c.read(bucket, &e)
	}()
	return e
}

// read replaces an entry with the stored rules. If it cannot read them, the old ones stay in use.
func (c *ruleCache) read(bucket string, old *cachedRules) {
	ctx, cancel := context.WithTimeout(context.Background(), rulesTimeout)
	defer cancel()
	e := &cachedRules{checked: old.checked}
	s, err := c.backend.Setting(ctx, bucket, lifecycle.SettingName)
	if err == nil {
		err = c.decode(ctx, s.Value, e)
	}
	if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
		e = &cachedRules{rules: old.rules, size: old.size, checked: c.now(), failed: true}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reads--; c.buckets[bucket] == old {
		c.store(bucket, e)
	}
}

// decode stores the rules in e, or none if value is damaged. It fails only if it cannot acquire a turn.
func (c *ruleCache) decode(ctx context.Context, value []byte, e *cachedRules) error {
	turn := c.turn
	if len(value) <= maxPiece {
		turn = nil
	}
	return turn.Do(ctx, func() error {
		if config, err := lifecycle.Decode(value); err == nil {
			e.rules, e.size = config.Rules, len(value)
		}
		return nil
	})
}

// set records rules that this gateway has stored. size is their encoded size.
func (c *ruleCache) set(bucket string, rules []lifecycle.Rule, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.store(bucket, &cachedRules{rules: rules, size: size, checked: c.now()})
}

// forget drops the rules of a bucket.
func (c *ruleCache) forget(bucket string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(bucket)
}

// store replaces the entry of a bucket. The caller must hold c.mu.
func (c *ruleCache) store(bucket string, e *cachedRules) {
	if c.remove(bucket); c.buckets == nil || c.bytes >= maxRuleBytes {
		c.buckets, c.bytes = map[string]*cachedRules{}, 0
	}
	c.buckets[bucket] = e
	c.bytes += entryOverhead + e.size
}

// remove deletes the entry of a bucket. The caller must hold c.mu.
func (c *ruleCache) remove(bucket string) {
	if e := c.buckets[bucket]; e != nil {
		c.bytes -= entryOverhead + e.size
		delete(c.buckets, bucket)
	}
}
