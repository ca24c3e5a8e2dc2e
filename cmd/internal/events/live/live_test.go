package live

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/events/message"
	"catena/s3api/route"
)

var bucketA, bucketB = chain.BucketID{1}, chain.BucketID{2}

func queryOf(text string) (q route.Query) {
	for pair := range strings.SplitSeq(text, "&") {
		name, value, _ := strings.Cut(pair, "=")
		q = append(q, route.Param{Name: name, Value: value})
	}
	return q
}

func listenTo(t *testing.T, h *Hub, s scope) *buffer {
	f, err := parseFilter(queryOf("events=s3:ObjectCreated:*&events=s3:ObjectRemoved:*"))
	require.NoError(t, err)
	q := newBuffer(f, s)
	h.add(q)
	return q
}

func put(bucket chain.BucketID, key string) *event {
	return &event{BucketID: bucket, Event: message.Event{Name: message.Put, Owner: "owner", Key: key}}
}

func drain(t *testing.T, h *Hub, q *buffer) (all []*event) {
	for {
		events, ok := h.take(q)
		require.True(t, ok)
		if len(events) == 0 {
			return all
		}
		all = append(all, events...)
	}
}

func TestOnlyTheSlowReaderOverflows(t *testing.T) {
	var h Hub
	slow, fast := listenTo(t, &h, scope{Bucket: bucketA}), listenTo(t, &h, scope{Account: "owner"})
	idle, foreign := listenTo(t, &h, scope{Bucket: bucketB}), listenTo(t, &h, scope{Account: "other"})
	for range maxBufferBytes/(1<<20) + 1 {
		h.publish(put(bucketA, strings.Repeat("k", 1<<20)))
		require.Len(t, drain(t, &h, fast), 1)
	}
	_, ok := h.take(slow)
	require.False(t, ok)
	require.Empty(t, drain(t, &h, idle))
	require.Empty(t, drain(t, &h, foreign))
	require.Zero(t, h.bytes)

	for _, q := range []*buffer{slow, fast, idle, foreign} {
		h.remove(q)
	}
	require.False(t, h.IsWatched())
}

func TestAllQueuesShareABound(t *testing.T) {
	var h Hub
	key := strings.Repeat("k", 1<<20)
	for i := range 20 {
		bucket := chain.BucketID{byte(i + 1)}
		listenTo(t, &h, scope{Bucket: bucket})
		for range 10 {
			h.publish(put(bucket, key))
			require.LessOrEqual(t, h.bytes, maxHubBytes)
		}
	}
	require.Len(t, h.buffers, 6)
}

// remote is another node, behind a link that loses polls and replies.
type remote struct {
	hub Hub

	mu     sync.Mutex
	random *rand.Rand
	loss   float64
}

func (*remote) Nodes() []chain.NodeID { return []chain.NodeID{{1}} }

func (r *remote) setLoss(loss float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.loss = loss
}

func (r *remote) loses() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.random.Float64() < r.loss
}

func (r *remote) Poll(ctx context.Context, _ chain.NodeID, p Poll) (b Batch, err error) {
	if r.loses() {
		return b, errors.New("lost poll")
	}
	text, err := json.Marshal(r.hub.Serve(ctx, p))
	if r.loses() {
		err = errors.New("lost reply")
	}
	if err := errors.Join(err, ctx.Err()); err != nil {
		return b, err
	}
	err = json.Unmarshal(text, &b)
	return b, err
}

func TestAPollingGatewayGetsEachEventOnceAndInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var own Hub
		other := &remote{random: rand.New(rand.NewPCG(1, 2))}
		f, watched := newPoller(&own, other), scope{Bucket: bucketA}
		q := listenTo(t, &own, watched)
		f.await(t.Context(), f.addListener(watched))
		other.setLoss(0.2)
		const count = 500
		for i := range count {
			other.hub.publish(put(bucketA, strconv.Itoa(i)), put(bucketB, "unwatched"))
			if i%7 == 0 { // other listeners interrupt the polls
				f.addListener(scope{Bucket: chain.BucketID{3}})
				f.removeListener(scope{Bucket: chain.BucketID{3}})
			}
			time.Sleep(30 * time.Millisecond)
		}
		other.setLoss(0)
		time.Sleep(2 * pollWait)
		got := drain(t, &own, q)
		require.Len(t, got, count)
		for i, e := range got {
			require.Equal(t, strconv.Itoa(i), e.Key)
		}

		f.removeListener(watched)
		time.Sleep(sessionTimeout + time.Second)
		require.False(t, other.hub.IsWatched(), "a node keeps recording for a gateway without listeners")
		other.hub.mu.Lock()
		defer other.hub.mu.Unlock()
		require.Empty(t, other.hub.sessions)
	})
}

func TestAnOverflowAtAnotherNodeBreaksTheStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var own Hub
		other := &remote{random: rand.New(rand.NewPCG(1, 2))}
		f, watched := newPoller(&own, other), scope{Bucket: bucketA}
		q := listenTo(t, &own, watched)
		f.await(t.Context(), f.addListener(watched))
		other.hub.publish(put(bucketA, strings.Repeat("k", maxBufferBytes)))
		synctest.Wait()
		_, ok := own.take(q)
		require.False(t, ok)

		next := listenTo(t, &own, watched)
		other.hub.publish(put(bucketA, "later"))
		synctest.Wait()
		require.Len(t, drain(t, &own, next), 1)
		f.removeListener(watched)
		time.Sleep(2 * sessionTimeout)
	})
}

func TestOnlyChangesBecomeEvents(t *testing.T) {
	var h Hub
	q := listenTo(t, &h, scope{Bucket: bucketA})
	ok := tablet.Answer{Status: tablet.StatusOK, VersionID: "marker"}
	write := tablet.Command{Bucket: bucketA, Key: "k", Action: &tablet.PutObject{}}
	h.PublishWrite(t.Context(), write, tablet.Answer{Status: tablet.PreconditionFailed})
	write.Run = 1
	h.PublishWrite(t.Context(), write, ok)

	expiry := &tablet.Expiry{}
	deletes := &tablet.DeleteMany{Keys: []tablet.DeleteKey{
		{Key: "absent"}, {Key: "locked", Version: "v"}, {Key: "hidden"}, {Key: "revealed", Version: "m"},
		{Key: "old", Version: "v", Expiry: expiry}, {Key: "due", Expiry: expiry}, {Key: "later"},
	}}
	ok.Keys = []tablet.KeyAnswer{
		{Status: tablet.StatusOK}, {Status: tablet.Locked, Existed: true}, {Status: tablet.StatusOK, Marker: true}, {Status: tablet.StatusOK, Existed: true, Marker: true},
		{Status: tablet.StatusOK, Existed: true}, {Status: tablet.StatusOK, Existed: true, Marker: true}, {Status: tablet.RefusedEntryFull},
	}
	h.PublishWrite(t.Context(), tablet.Command{Bucket: bucketA, Action: deletes}, ok)
	var got []string
	for _, e := range drain(t, &h, q) {
		got = append(got, string(e.Name)+" "+e.Key+" "+e.VersionID)
	}
	require.Equal(t, []string{
		"s3:ObjectRemoved:DeleteMarkerCreated hidden marker", "s3:ObjectRemoved:Delete revealed m",
		"s3:LifecycleExpiration:Delete old v", "s3:LifecycleExpiration:DeleteMarkerCreated due marker",
	}, got)
}

func FuzzParseFilter(f *testing.F) {
	f.Add("events=s3:ObjectCreated:*&events=s3:BucketCreated:*&prefix=a*&suffix=b&ping=10")
	f.Add("events=&ping=0")
	f.Fuzz(func(t *testing.T, text string) {
		parsed, err := parseFilter(queryOf(text))
		if err != nil {
			require.True(t, isRefusal(err))
			return
		}
		require.Positive(t, parsed.ping)
		require.LessOrEqual(t, parsed.ping, maxPing)
		parsed.matches(put(bucketA, text))
	})
}
