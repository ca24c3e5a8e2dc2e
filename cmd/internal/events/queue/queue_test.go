package queue

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/events/queue/sqs"
	"catena/s3api/audit"
	"catena/s3api/edge/head"
	"catena/s3api/iam"
)

const notFound = string(sqs.NonExistentQueue)

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	require.Eventually(t, holds, time.Minute, 5*time.Millisecond)
}

func (g *gateway) awaitWaiting(n int) {
	g.t.Helper()
	eventually(g.t, func() bool { return g.metric("catena_s3_queue_waiting_receives") == float64(n) })
}

func TestConsumersAtSeveralGatewaysGetEachEventOnceAndInOrder(t *testing.T) {
	f := newFixture(t, 3)
	const keys, writes = 20, 200
	var (
		mu        sync.Mutex
		got       = map[string][]string{}
		inFlight  = map[string]bool{}
		deleted   atomic.Int64
		consumers sync.WaitGroup
	)
	for i := range 6 {
		receiver, deleter := f.gateways[i%3].consumer(), f.gateways[(i+1)%3].consumer()
		consumers.Go(func() {
			for deleted.Load() < writes && !t.Failed() {
				for _, m := range receiver.poll(0).Messages {
					o := objectOf(t, m)
					mu.Lock()
					assert.False(t, inFlight[o.Key], "two messages of %s are in flight", o.Key)
					inFlight[o.Key], got[o.Key] = true, append(got[o.Key], o.Sequencer)
					mu.Unlock()
					assert.Equal(t, "", deleter.call(sqs.ChangeMessageVisibility, params{"ReceiptHandle": m.Handle, "VisibilityTimeout": 3600}).Code)
					mu.Lock()
					inFlight[o.Key] = false
					mu.Unlock()
					assert.Empty(t, deleter.delete(m))
					deleted.Add(1)
				}
			}
		})
	}
	feeds, err := f.backend.Subscribers(t.Context(), bucket)
	require.NoError(t, err)
	for i := range writes {
		f.put(bucket, fmt.Sprint(i%keys))
		if i == writes/2 {
			f.memory.Split(chain.OwnerKey(feeds[0].Bucket, "4"))
		}
	}
	consumers.Wait()
	require.Len(t, got, keys)
	for key, sequencers := range got {
		require.True(t, slices.IsSorted(sequencers), key)
		require.Len(t, sequencers, writes/keys, key)
		require.Len(t, slices.Compact(sequencers), writes/keys, key)
	}
	require.Equal(t, "0+0", f.gateways[0].consumer().depths())
}

func TestAFailoverOnlyDeliversAgain(t *testing.T) {
	f := newFixture(t, 3)
	owner := slices.IndexFunc(f.gateways, func(g *gateway) bool { return g.owners.find("jobs") == g.owners.self })
	a, b := f.gateways[(owner+1)%3].consumer(), f.gateways[(owner+2)%3].consumer()
	f.put(bucket, "deleted")
	deleted := a.next("deleted")
	f.put(bucket, "kept", "kept")
	kept := b.next("kept")
	require.Equal(t, "1+2", a.depths())

	f.gateways[owner].stop()
	require.Equal(t, string(sqs.MessageNotInflight), a.release(deleted))
	require.Empty(t, b.delete(deleted))
	require.Equal(t, kept.ID, a.next("kept").ID)
	require.Empty(t, b.poll(0).Messages, "both must have chosen the same new owner")
	require.Empty(t, b.delete(kept))
	require.NotEqual(t, kept.ID, b.next("kept").ID)
}

func TestAMessageThatNobodyDeletesIsSetAside(t *testing.T) {
	f := newFixture(t, 1)
	c := f.gateways[0].consumer()
	f.addQueue("jobs", map[string]string{"max_receives": "3"})
	f.put(bucket, "key", "key")
	poison := c.next("key")
	f.put(bucket, "other")
	require.Empty(t, c.delete(c.next("other")))
	for range 2 {
		require.Empty(t, c.release(poison))
		again := c.next("key")
		require.Equal(t, poison.ID, again.ID)
		poison = again
	}
	require.Empty(t, c.release(poison))
	later := c.next("key")
	require.NotEqual(t, poison.ID, later.ID)
	require.Empty(t, c.delete(later))

	eventually(t, func() bool { return c.depths() == "0+0" })
	aside, err := f.events.SetAside(t.Context(), "jobs", 10)
	require.NoError(t, err)
	require.Len(t, aside, 1)
	require.Equal(t, "received 3 times, and never deleted", aside[0].Reason)
	_, err = f.events.RetrySetAside(t.Context(), "jobs")
	require.NoError(t, err)
	require.Equal(t, poison.ID, c.next("key").ID)
}

// TestHiddenMessagesDoNotStarveOthers has more rows behind hidden messages than a worker of the pump holds.
func TestHiddenMessagesDoNotStarveOthers(t *testing.T) {
	f := newFixture(t, 1)
	c := f.gateways[0].consumer()
	const hot = 20
	for i := range hot * 256 {
		f.put(bucket, fmt.Sprint("hot", i%hot))
	}
	for n := 0; n < hot; {
		a := c.poll(20)
		require.NotEmpty(t, a.Messages)
		n += len(a.Messages)
	}
	f.put(bucket, "other")
	c.next("other")
}

func TestTheInboxDoesNotGrowWithTheBacklog(t *testing.T) {
	longtest.Skip(t)
	f := newFixture(t, 1)
	g := f.gateways[0]
	const backlog = 12_000
	for i := range backlog {
		f.put(bucket, fmt.Sprint(i))
	}
	id, most := queueID{Account: firstAccount, Name: "jobs"}, 0
	for left := backlog; left > 0; {
		rep, err := g.owners.ask(t.Context(), ownerRequest{Queue: id, Verb: verbReceive, Limit: 10, Visibility: time.Hour, Wait: maxOwnerWait})
		require.NoError(t, err)
		b := g.own(id).inbox
		b.mu.Lock()
		most = max(most, len(b.messages)-b.remembered.Len())
		b.mu.Unlock()
		o := ownerRequest{Queue: id, Verb: verbDelete}
		for _, d := range rep.Deliveries {
			o.Items = append(o.Items, messageRef{Receipt: d.Receipt})
		}
		_, err = g.owners.ask(t.Context(), o)
		require.NoError(t, err)
		left -= len(o.Items)
	}
	t.Log("most rows in the inbox:", most)
	require.Less(t, most, defaultLimits.held)
	require.Equal(t, "0+0", g.consumer().depths())
}

func TestMessagesThatAreNeverDeletedBlockNoOthers(t *testing.T) {
	longtest.Skip(t)
	f := newFixture(t, 1)
	const poison = 6000
	for i := range poison {
		f.put(bucket, fmt.Sprint(i))
	}
	f.put(bucket, "good")
	o := ownerRequest{Queue: queueID{Account: firstAccount, Name: "jobs"}, Verb: verbReceive, Limit: 10, Visibility: 200 * time.Millisecond, Wait: maxOwnerWait}
	for received := 0; ; {
		rep, err := f.gateways[0].owners.ask(t.Context(), o)
		require.NoError(t, err)
		for _, d := range rep.Deliveries {
			if d.Receipt.Change.Key == "good" {
				return
			}
		}
		received += max(len(rep.Deliveries), 1)
		require.Less(t, received, 50*poison)
	}
}

func TestOnlyAConfirmedDeleteRemovesARow(t *testing.T) {
	f := newFixture(t, 1)
	c := f.gateways[0].consumer()
	f.addQueue("other", nil)
	other := c
	other.queue = "other"
	f.put(bucket, "key")
	m := c.next("key")
	require.Equal(t, string(sqs.ReceiptHandleIsInvalid), other.delete(m))
	require.Empty(t, other.poll(0).Messages)

	f.gateways[0].store.fails.Store(true)
	require.Equal(t, "ServiceUnavailable", c.delete(m))
	require.Equal(t, "0+1", c.depths())
	f.gateways[0].store.fails.Store(false)
	for range 2 {
		require.Empty(t, c.delete(m))
		require.Equal(t, "0+0", c.depths())
	}
}

func TestRights(t *testing.T) {
	f := newFixture(t, 1)
	g := f.gateways[0]
	as := func(key iam.Key, queue string) consumer {
		c := g.consumer()
		c.key, c.queue = key, queue
		return c
	}
	f.addQueue("other", nil)
	f.put(bucket, "key")

	_, key := f.addUser("reader", "sqs:*", "sqs:ReceiveMessage", arnOf("jobs"))
	m := as(key, "jobs").next("key")
	require.Equal(t, "AccessDenied", as(key, "jobs").delete(m), "the key's policy applies")
	require.Equal(t, "AccessDenied", as(key, "other").poll(0).Code)
	require.Equal(t, "AccessDenied", as(key, "missing").poll(0).Code)
	require.Equal(t, "AccessDenied", as(iam.Key{}, "jobs").poll(0).Code)
	_, key = f.addUser("storer", "s3:*", "*", "*")
	require.Equal(t, "AccessDenied", as(key, "jobs").poll(0).Code)

	account, key, err := f.directory.CreateAccount(t.Context(), "acme")
	require.NoError(t, err)
	f.addQueue("theirs", nil, account.ID)
	for _, name := range []string{"jobs", "missing"} {
		require.Equal(t, "AccessDenied", as(key, firstAccount+"/"+name).poll(0).Code)
		require.Equal(t, notFound, as(key, name).poll(0).Code)
		require.Equal(t, notFound, as(key, "").call(sqs.GetQueueURL, params{"QueueName": name}).Code)
	}
	require.Equal(t, []string{"http://" + g.address + "/" + account.ID + "/theirs"}, as(key, "").call(sqs.ListQueues, params{}).URLs)
	require.Equal(t, string(sqs.ReceiptHandleIsInvalid), as(key, "theirs").delete(m))

	_, key = f.addUser("deleter", "sqs:DeleteMessage", "*", arnOf("jobs"))
	batch := as(key, "jobs").call(sqs.DeleteMessageBatch, params{"Entries": []params{{"Id": "a", "ReceiptHandle": m.Handle}}})
	require.Equal(t, []sqs.Success{{ID: "a"}}, batch.Successful)

	g.stop()
	require.NoError(t, g.audit.Close(t.Context()))
	var entries []string
	for line := range strings.Lines(g.audited.String()) {
		var e audit.Entry
		require.NoError(t, json.Unmarshal([]byte(line), &e))
		entries = append(entries, strings.Join([]string{e.Operation, e.Principal, e.Action, e.Resource, e.Decision, e.Params["Messages"]}, " "))
	}
	user := "arn:aws:iam::" + firstAccount + ":user/"
	require.Contains(t, entries, "DeleteMessage "+user+"reader sqs:DeleteMessage "+arnOf("jobs")+" implicit-deny 0")
	require.Contains(t, entries, "DeleteMessageBatch "+user+"deleter sqs:DeleteMessage "+arnOf("jobs")+" allow 1")
	require.Equal(t, 1.0, g.metric("catena_s3_queue_calls_total", "DeleteMessage", "AccessDenied"))
}

func TestAKeyThatIsRevokedDuringALongPollGetsNoMessage(t *testing.T) {
	f := newFixture(t, 1)
	g := f.gateways[0]
	user, key := f.addUser("reader", "sqs:*", "*", "*")
	c := g.consumer()
	c.key = key
	waited := make(chan answer)
	go func() { waited <- c.poll(20) }()
	g.awaitWaiting(1)
	require.NoError(t, f.directory.Update(t.Context(), nil, func(tx *iam.Tx) error { return tx.Delete(tx.ByID(user.ID)) }))
	f.put(bucket, "key")
	require.Equal(t, answer{Code: "InvalidClientTokenId"}, <-waited)
	g.consumer().next("key")
}

func TestLongPollsLeaveTheSlotsAndEndAtShutdown(t *testing.T) {
	f := newFixture(t, 2)
	for _, g := range f.gateways {
		const polls = 40 // more than the slots
		answers := make(chan answer, polls)
		for range polls {
			go func() { answers <- g.consumer().poll(20) }()
		}
		g.awaitWaiting(polls)
		require.Equal(t, "0+0", g.consumer().depths())
		g.stop()
		for range polls {
			require.Equal(t, answer{}, <-answers)
		}
	}
}

func TestURLs(t *testing.T) {
	f := newFixture(t, 1)
	f.addQueue("jobs2", nil)
	c := f.gateways[0].consumer()
	path := "/" + firstAccount + "/jobs"
	for _, host := range []string{"s3.test", "sqs.s3.test:8443", "proxy.example"} {
		c.host, c.header = host, http.Header{"X-Forwarded-Proto": {"https"}}
		c.queue = c.call(sqs.GetQueueURL, params{"QueueName": "jobs"}).URL
		require.Equal(t, "https://"+host+path, c.queue)
		require.Equal(t, "0+0", c.depths())
	}
	page := c.call(sqs.ListQueues, params{"MaxResults": 1})
	require.Equal(t, []string{c.queue}, page.URLs)
	require.Equal(t, sqs.Result{URLs: []string{c.queue + "2"}}, c.call(sqs.ListQueues, params{"MaxResults": 1, "NextToken": page.NextToken}).Result)

	// Old clients post to the URL of the queue.
	form := head.Fields{{Name: "content-type", Value: "application/x-www-form-urlencoded"}}
	_, body := c.send(path, form, []byte("Action=GetQueueAttributes&AttributeName.1=QueueArn"))
	require.Contains(t, string(body), "<Attribute><Name>QueueArn</Name><Value>"+arnOf("jobs")+"</Value></Attribute>")
	_, body = c.send(path+"3", form, []byte("Action=ReceiveMessage"))
	require.Contains(t, string(body), "<Code>"+notFound+"</Code>")
}
