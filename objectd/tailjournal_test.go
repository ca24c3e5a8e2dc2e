package objectd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/bubbletest"
	"catena/objectd/client"
)

func TestAQueryForActivityWaitsForAChangeOrANewTail(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		h.mark = func(chain.StoreID, uint32) error { return nil }
		n := h.start()
		setMap := func(version uint64, members ...chain.ReplicaID) {
			m := chainsOn(version, version, members...)
			m.Feature = chain.FeatureChanges
			n.SetMap(m)
		}
		setMap(1, on(0), on(1), on(2))
		observed, bucket, op := order(t, n, on(0), 1).Time, chain.BucketID{7}, byte(1)
		c, err := client.New(client.Config{Node: n})
		require.NoError(t, err)
		defer c.Close()
		do := func(key string, a tablet.Action) {
			op++
			cmd := tablet.Command{Op: chain.OpID{op}, ObservedTime: observed, Bucket: bucket, BucketGen: 1, Key: key, Action: a}
			ans, err := c.Do(t.Context(), cmd.Owner(), cmd)
			require.NoError(t, err)
			require.Equal(t, tablet.StatusOK, ans.Status)
		}
		ask := tablet.AskActivity{WaitMs: 10_000}
		// await runs the query, and event a second after its start.
		await := func(event func()) (slots int, took time.Duration) {
			began, done := time.Now(), make(chan struct{})
			time.AfterFunc(time.Second, func() { event(); close(done) })
			q := tablet.Query{Ask: ask}
			res, err := c.Query(t.Context(), q.Owner(), q)
			require.NoError(t, err)
			ask.Since, took = res.Activity.At, time.Since(began)
			<-done
			return len(res.Activity.Slots), took
		}
		filters := []tablet.Filter{{Kinds: tablet.AllChanges, Prefix: "wanted"}}
		do("", &tablet.SetBucket{Row: tablet.BucketRow{Generation: 1, Subscribers: []tablet.Subscriber{{ID: 1, Name: "hook", Filters: filters}}}})
		await(func() {})

		slots, took := await(func() { do("other", &tablet.PutObject{}) })
		require.Zero(t, slots)
		require.Equal(t, 10*time.Second, took)
		slots, took = await(func() { do("wanted", &tablet.PutObject{}) })
		require.Equal(t, 1, slots)
		require.Less(t, took, 2*time.Second)
		slots, took = await(func() { setMap(2, on(0), on(1)) })
		require.Equal(t, 1, slots, "the new tail finds the row")
		require.Less(t, took, 10*time.Second)
		h.stop()
	})
}
