package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
)

// rollingLogs is a bucket whose keys are in order of time, and expire. Its positions are the bytes that were written before them.
type rollingLogs struct {
	// starts has the first position of each tablet.
	starts       []int64
	oldest, next int64
	// survivors is the percentage of the bytes that never expire.
	survivors int64
}

func (l *rollingLogs) bytesIn(from, to int64) int64 {
	expired := max(min(to, l.oldest)-from, 0)
	return to - from - expired + expired*l.survivors/100
}

// The planner's own limits decide. The log has the figures of docs/reference/sizing.md.
func TestExpiryDoesNotUseUpTheTablets(t *testing.T) {
	longtest.SkipRace(t)
	const tb, stepsPerTurnover = int64(1e12), 16
	for _, c := range []struct {
		disks, buckets, turnovers int
		live, survivors           int64
	}{
		{disks: 4, buckets: 1, turnovers: 520, live: tb / 1000},
		{disks: 4, buckets: 1, turnovers: 520, live: tb},
		{disks: 4, buckets: 20, turnovers: 520, live: 4 * tb},
		{disks: 4, buckets: 1, turnovers: 520, live: tb, survivors: 1},
		{disks: 12, buckets: 1, turnovers: 520, live: 4 * tb},
		{disks: 4, buckets: 1, turnovers: 120, live: 20 * tb},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			s := balanced(t, c.disks)
			sr := splitter{st: s.st, obs: new(s.observed(nil))}
			for id, health := range sr.obs.Stores {
				health.Used, health.Free = 0, 20*tb
				sr.obs.Stores[id] = health
			}
			buckets := make([]rollingLogs, c.buckets)
			for i := range buckets {
				buckets[i] = rollingLogs{starts: []int64{0}, survivors: c.survivors}
			}
			perBucket, largest := c.live/int64(c.buckets), int64(0)
			for range c.turnovers * stepsPerTurnover {
				var total int64
				for i := range buckets {
					l := &buckets[i]
					l.next += perBucket / stepsPerTurnover
					l.oldest = max(l.next-perBucket, 0)
					total += l.bytesIn(0, l.next)
				}
				sr.obs.Estimates = map[chain.ChainID]int64{s.st.Tablets[1].Chain: total}
				limits := sr.splitLimits()
				for i := range buckets {
					l := &buckets[i]
					for {
						start := l.starts[len(l.starts)-1]
						size := l.bytesIn(start, l.next)
						if !limits.isLarge(TabletLoad{TabletStats: chain.TabletStats{Bytes: size}}) {
							largest = max(largest, size)
							break
						}
						require.Empty(t, sr.whyNoSplits(limits))
						l.starts = append(l.starts, max(l.next-size/2, l.oldest))
						s.st.Tablets = append(slices.Clip(s.st.Tablets), chain.Tablet{})
						limits = sr.splitLimits()
					}
				}
			}
			t.Logf("%d of %d tablets; the largest had %d GB", len(s.st.Tablets), s.st.MaxTablets(), largest/1e9)
			require.LessOrEqual(t, largest, 20*tb/largestShare)
		})
	}
}
