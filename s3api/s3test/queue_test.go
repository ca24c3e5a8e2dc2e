package s3test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3test/model"
)

// endless is a store whose copies, and removals of many keys, never end.
type endless struct{ *model.Model }

func (endless) DeleteMany(ctx context.Context, _ string, _ []objects.Delete) ([]objects.Deleted, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (endless) Copy(ctx context.Context, q objects.Copy) (objects.Info, error) {
	end, err := q.Turn(ctx, objects.ReadSource)
	if err == nil {
		defer end()
		<-ctx.Done()
		err = ctx.Err()
	}
	return objects.Info{}, err
}

// arrivals sends an element for each request that arrives.
type arrivals struct {
	edge.Observer
	arrived chan struct{}
}

func (a *arrivals) RequestStarted() {
	a.Observer.RequestStarted()
	a.arrived <- struct{}{}
}

// TestQueuesKeepNobodyOut fills every slot with requests of which only a few may work at once.
// The others waited in their slots, so everybody else got 503.
func TestQueuesKeepNobodyOut(t *testing.T) {
	document := []byte("<Delete><Object><Key>a</Key></Object></Delete>")
	for name, c := range map[string]call{
		"documents": {method: "POST", bucket: "bkt", query: "delete", body: document, header: h("Content-MD5", md5Base64(document))},
		"copies":    {method: "PUT", bucket: "bkt", key: "copy", header: h("x-amz-copy-source", "/bkt/k")},
	} {
		t.Run(name, func(t *testing.T) {
			slots := edge.Processors() + 2
			seen := &arrivals{arrived: make(chan struct{}, 100)}
			s := newSuite(t, Serve(t, Options{
				Backend: endless{model.New(model.Config{})},
				Edge: func(c *edge.Config) {
					seen.Observer, c.Observer = c.Observer, seen
					c.MaxRequests, c.QueueWait = slots, 5*time.Second
					c.DocumentMemory = 8 << 20 // one document of unknown length for each address
				},
			}))
			s.ok(t, call{method: "PUT", bucket: "bkt"})
			s.put(t, "bkt", "k", "v")
			for range len(seen.arrived) {
				<-seen.arrived
			}
			ctx, leave := context.WithCancel(t.Context())
			var crowd sync.WaitGroup
			defer crowd.Wait()
			defer leave()
			for range slots {
				req := s.request(t, c).WithContext(ctx)
				req.ContentLength = -1 // a document of unknown length counts as the largest
				crowd.Go(func() {
					if resp, err := http.DefaultClient.Do(req); err == nil {
						resp.Body.Close()
					}
				})
				<-seen.arrived
			}
			require.Equal(t, "v", s.get(t, "bkt", "k").text())
		})
	}
}

// TestADocumentThatDoesNotArriveGivesWay: two clients that announced 4 MiB and sent nothing kept
// out all large documents from their address.
func TestADocumentThatDoesNotArriveGivesWay(t *testing.T) {
	seen := &arrivals{arrived: make(chan struct{}, 100)}
	s := newSuite(t, Serve(t, Options{
		Backend: model.New(model.Config{}),
		Edge: func(c *edge.Config) {
			seen.Observer, c.Observer = c.Observer, seen
			c.LingerTimeout = 100 * time.Millisecond
			c.DocumentMemory = 8 << 20 // one document of unknown length for each address
		},
	}))
	s.ok(t, call{method: "PUT", bucket: "bkt"})
	<-seen.arrived
	document := []byte("<Delete><Object><Key>a</Key></Object></Delete>")
	remove := func(body io.Reader) *http.Request {
		req := s.request(t, call{method: "POST", bucket: "bkt", query: "delete", reader: body, header: h("Content-MD5", md5Base64(document))})
		req.ContentLength = -1 // counts as the largest
		return req
	}
	stalled, end := io.Pipe()
	defer end.Close()
	go http.DefaultClient.Do(remove(stalled))
	<-seen.arrived
	for range 10 { // meanwhile it gets the memory
		s.ok(t, call{method: "HEAD", bucket: "bkt"})
	}
	a := s.do(t, remove(bytes.NewReader(document)))
	require.Equal(t, 200, a.status, a.text())
}

// gated is a store whose removals of many keys and of buckets wait until the gate is open.
type gated struct {
	*model.Model
	entered, gate chan struct{}
}

func (g gated) DeleteMany(ctx context.Context, bucket string, keys []objects.Delete) ([]objects.Deleted, error) {
	g.entered <- struct{}{}
	<-g.gate
	return g.Model.DeleteMany(ctx, bucket, keys)
}

func (g gated) DeleteBucket(ctx context.Context, bucket string) error {
	g.entered <- struct{}{}
	<-g.gate
	return g.Model.DeleteBucket(ctx, bucket)
}

// TestFewRemovalsWorkAtOnce: a thousand small DeleteObjects from one address kept a tablet busy, and stopped all reads
// and writes of its buckets for minutes.
func TestFewRemovalsWorkAtOnce(t *testing.T) {
	document := []byte("<Delete><Object><Key>a</Key></Object></Delete>")
	seen := &arrivals{arrived: make(chan struct{}, 100)}
	store := gated{model.New(model.Config{}), make(chan struct{}, 100), make(chan struct{})}
	s := newSuite(t, Serve(t, Options{Backend: store, Edge: func(c *edge.Config) { seen.Observer, c.Observer = c.Observer, seen }}))
	s.ok(t, call{method: "PUT", bucket: "bkt"})
	s.put(t, "bkt", "k", "v")
	for range len(seen.arrived) {
		<-seen.arrived
	}
	var crowd sync.WaitGroup
	defer crowd.Wait()
	defer close(store.gate)
	for i := range 20 {
		c := call{method: "DELETE", bucket: "bkt"}
		if i%2 == 0 {
			c = call{method: "POST", bucket: "bkt", query: "delete", body: document, header: h("Content-MD5", md5Base64(document))}
		}
		req := s.request(t, c)
		crowd.Go(func() {
			if resp, err := http.DefaultClient.Do(req); err == nil {
				resp.Body.Close()
			}
		})
		<-seen.arrived
	}
	<-store.entered
	<-store.entered
	require.Equal(t, "v", s.get(t, "bkt", "k").text())
	require.Empty(t, store.entered, "only two removals of one client work at once")
}
