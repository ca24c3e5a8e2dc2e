package edge

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/s3api/s3err"
	"catena/s3api/space"

	"github.com/stretchr/testify/require"
)

// fullDisks is a server with a store for each bucket. They are full for the keys that begin with "refused".
type fullDisks struct {
	t *testing.T
	p *pipes
}

func onFullDisks(t *testing.T, run func(t *testing.T, f fullDisks)) {
	cfg := Config{Handler: func(ctx context.Context, req *Request) (*Response, error) {
		store := space.Store(req.Bucket)
		if req.Body.Length() > 64<<10 {
			space.Hold(ctx, store)
		}
		if _, err := req.Body.Finish(); err != nil {
			return nil, err
		}
		if strings.HasPrefix(req.Key, "refused") {
			space.Refused(ctx, store)
			if req.Key == "refused-after-a-wait" {
				return nil, s3err.New(s3err.SlowDown)
			}
			return nil, s3err.New(s3err.InsufficientStorage)
		}
		return &Response{}, nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) { run(t, fullDisks{t, p}) })
}

// hold begins an upload, and sends all but its last bytes.
func (f fullDisks) hold(from, method, target string, size int) *wireClient {
	raw := signed(method, host, target, strings.Repeat("x", size))
	c := f.p.dialFrom(f.t, from)
	_, err := io.WriteString(c, raw[:len(raw)-50])
	require.NoError(f.t, err)
	synctest.Wait()
	return c
}

// refuse sends an upload for which there is no space, and returns the status of the response.
func (f fullDisks) refuse(from string, size int) int { return f.refuseOn("bkt", from, size) }

func (f fullDisks) refuseOn(bucket, from string, size int) int {
	resp, _ := f.p.dialFrom(f.t, from).do(f.t, "PUT", signed("PUT", host, "/"+bucket+"/refused", strings.Repeat("x", size)))
	synctest.Wait()
	return resp.StatusCode
}

// finish sends the last bytes of an upload, and reports whether it succeeds.
func (f fullDisks) finish(c *wireClient) bool {
	go io.WriteString(c, strings.Repeat("x", 50))
	resp, _ := c.read(f.t, "PUT")
	return resp.StatusCode == 200
}

// TestAFullDiskEndsUploadsOfTheClientThatHoldsTheMost: with one leaked URL, uploads that were just fast enough kept
// the disks full, and others got 507.
func TestAFullDiskEndsUploadsOfTheClientThatHoldsTheMost(t *testing.T) {
	onFullDisks(t, func(t *testing.T, f fullDisks) {
		large := f.hold("192.0.2.1", "PUT", "/bkt/a", 700<<10)
		document := f.hold("192.0.2.2", "POST", "/bkt?delete=", 900<<10)
		object := f.hold("192.0.2.2", "PUT", "/bkt/b", 500<<10)
		part := f.hold("192.0.2.2", "PUT", "/bkt/c?partNumber=1&uploadId=u", 600<<10)
		small := f.hold("192.0.2.2", "PUT", "/bkt/d", 60<<10)

		require.Equal(t, 503, f.refuse("192.0.2.9", 4<<10), "a client should try again")
		require.Equal(t, 503, f.refuse("192.0.2.9", 4<<10), "the disks need time to free the space")
		require.False(t, f.finish(part))
		time.Sleep(uploadsInterval)
		require.Equal(t, 503, f.refuse("192.0.2.9", 4<<10))
		require.False(t, f.finish(large), "now this client holds the most")
		time.Sleep(uploadsInterval)
		require.Equal(t, 503, f.refuse("192.0.2.9", 4<<10))
		require.False(t, f.finish(object))
		time.Sleep(uploadsInterval)
		require.Equal(t, 503, f.refuse("192.0.2.9", 4<<10), "others may have taken the space")
		time.Sleep(contestedFor)
		require.Equal(t, 507, f.refuse("192.0.2.9", 4<<10), "no upload holds any space")
		require.True(t, f.finish(small))
		require.True(t, f.finish(document))
	})
}

// TestUploadsOfOneObjectCountTogether: somebody with a single URL may have many addresses.
func TestUploadsOfOneObjectCountTogether(t *testing.T) {
	onFullDisks(t, func(t *testing.T, f fullDisks) {
		honest := f.hold("192.0.2.1", "PUT", "/bkt/a", 400<<10)
		leaked := []*wireClient{
			f.hold("192.0.2.2", "PUT", "/bkt/leaked", 200<<10),
			f.hold("192.0.2.3", "PUT", "/bkt/leaked", 200<<10),
			f.hold("192.0.2.4", "PUT", "/bkt/leaked", 300<<10),
		}
		require.Equal(t, 503, f.refuse("192.0.2.9", 4<<10))
		require.False(t, f.finish(leaked[2]))
		require.True(t, f.finish(honest))
		require.True(t, f.finish(leaked[0]))
	})
}

// TestTwoLargeUploadsDoNotEndEachOther: the refused one frees enough space for the other.
func TestTwoLargeUploadsDoNotEndEachOther(t *testing.T) {
	onFullDisks(t, func(t *testing.T, f fullDisks) {
		other := f.hold("192.0.2.1", "PUT", "/bkt/a", 900<<10)
		require.Equal(t, 507, f.refuse("192.0.2.2", 700<<10))
		require.True(t, f.finish(other))
	})
}

// TestAFullStoreEndsOnlyUploadsThatHoldItsSpace: one store was full, and a client that sent it a byte every second
// ended all large uploads to other stores.
func TestAFullStoreEndsOnlyUploadsThatHoldItsSpace(t *testing.T) {
	onFullDisks(t, func(t *testing.T, f fullDisks) {
		elsewhere := f.hold("192.0.2.1", "PUT", "/other/a", 900<<10)
		require.Equal(t, 507, f.refuse("192.0.2.9", 1), "no upload holds space there")
		here := f.hold("192.0.2.2", "PUT", "/bkt/b", 100<<10)
		time.Sleep(uploadsInterval)
		require.Equal(t, 503, f.refuse("192.0.2.9", 1))
		require.False(t, f.finish(here))
		require.True(t, f.finish(elsewhere))
	})
}

// TestEachFullStoreIsSearchedForUploads: refusals by one full store neither delay the end of uploads on another one, nor
// does a client get SlowDown if uploads ended only elsewhere.
func TestEachFullStoreIsSearchedForUploads(t *testing.T) {
	onFullDisks(t, func(t *testing.T, f fullDisks) {
		first := f.hold("192.0.2.1", "PUT", "/other/a", 900<<10)
		second := f.hold("192.0.2.1", "PUT", "/third/a", 900<<10)
		require.Equal(t, 507, f.refuse("192.0.2.9", 1))
		require.Equal(t, 503, f.refuseOn("other", "192.0.2.9", 1))
		require.False(t, f.finish(first))
		require.Equal(t, 507, f.refuse("192.0.2.9", 1))
		time.Sleep(uploadsInterval)
		require.Equal(t, 503, f.refuseOn(string(space.Any), "192.0.2.9", 1), "the space of any upload helps")
		require.False(t, f.finish(second))
	})
}

// Regression: only InsufficientStorage ended uploads. A write that has waited for space in vain gets SlowDown.
func TestAWriteThatWaitedForSpaceEndsUploads(t *testing.T) {
	onFullDisks(t, func(t *testing.T, f fullDisks) {
		large := f.hold("192.0.2.1", "PUT", "/bkt/a", 700<<10)
		resp, _ := f.p.dialFrom(t, "192.0.2.9").do(t, "PUT", signed("PUT", host, "/bkt/refused-after-a-wait", "x"))
		require.Equal(t, 503, resp.StatusCode)
		synctest.Wait()
		require.False(t, f.finish(large))
	})
}

// Regression: uploads that were aborted again and again filled the disks for seconds. None could be ended, so others got 507.
func TestAbortedUploadsCauseNoInsufficientStorage(t *testing.T) {
	onFullDisks(t, func(t *testing.T, f fullDisks) {
		f.hold("192.0.2.1", "PUT", "/bkt/a", minUnfinished+100).Close()
		synctest.Wait()
		require.Equal(t, 503, f.refuse("192.0.2.2", 10))
		require.Equal(t, 507, f.refuseOn("other", "192.0.2.2", 10))
		time.Sleep(contestedFor)
		for range 10 {
			require.Equal(t, 507, f.refuse("192.0.2.2", minUnfinished), "the disk is full")
		}
	})
}
