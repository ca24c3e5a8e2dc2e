package access_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func largeStatement(n int, more ...string) string {
	return allow("GetObject", fmt.Sprint("bkt/", n, strings.Repeat("a?", 900)), more...)
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Regression: each stalled request retained its own version of the policies.
func TestStalledRequestsRetainNoLargePolicies(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "")
	user := w.root.user("user")
	var stall func(n int, replace bool) int64
	stall = func(n int, replace bool) (heap int64) {
		if n == 0 {
			return liveHeap()
		}
		if replace {
			w.root.setRights("user", allow("PutObject", "*"), largeStatement(n))
			w.root.want("204", "PUT /bkt?policy", document(largeStatement(n, everybody)))
		}
		require.Equal(t, "200", user.sendAfterContinue("PUT /bkt/k", "x", func() { heap = stall(n-1, replace) }).String())
		return heap
	}
	const requests = 50
	// The servers of earlier tests can become garbage at any time, so the control is measured both before and after.
	stall(1, true)
	before, withReplacements, after := stall(requests, false), stall(requests, true), stall(requests, false)
	t.Logf("heap: %d before, %d with replacements, %d after", before, withReplacements, after)
	require.Less(t, (withReplacements-max(before, after))/requests, int64(25<<10))
}

func TestLargePoliciesDeny(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "")
	user := w.root.user("user", allow("*", "*"), deny("*", "bkt/a"), largeStatement(0))
	w.root.want("204", "PUT /bkt?policy", document(deny("*", "bkt/b", everybody), largeStatement(0, everybody)))
	user.want(denied, "PUT /bkt/a", "x")
	user.want(denied, "PUT /bkt/b", "x")
	user.want("200", "PUT /bkt/c", "x")
	require.Equal(t, denied, user.sendAfterContinue("PUT /bkt/c", "x", func() { w.root.setRights("user", largeStatement(1)) }).String())
}

// Regression: the deleted policy allowed the request, and its error revealed that the object exists.
func TestDelayedBodyIsDecidedWithTheCurrentBucketPolicy(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("200", "PUT /bkt/k", "x")
	w.root.want("204", "PUT /bkt?policy", document(allow("*", "bkt/*", everybody)))
	other, _ := w.account("other")
	acl := w.root.want("200", "GET /bkt/k?acl", "").body
	got := other.sendAfterContinue("PUT /bkt/k?acl", strings.Replace(acl, "FULL_CONTROL", "READ", 1), func() { w.root.want("204", "DELETE /bkt?policy", "") })
	require.Equal(t, denied, got.String())
}

// Regression: the old policies decided, so their conditions revealed the tags of newer objects.
func TestDelayedDeleteObjectsNeedsAValidKey(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "")
	user := w.root.user("user")
	got := user.sendAfterContinue("POST /bkt?delete", deletion("k"), func() { w.root.iam("DeleteAccessKey", "AccessKeyId", user.key) })
	require.Equal(t, "403 InvalidAccessKeyId", got.String())
}

func TestChangeOfALargePolicyCausesNoDenial(t *testing.T) {
	w, backend := newInterrupted(t)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("204", "PUT /bkt?policy", document(largeStatement(0, everybody)))
	backend.meanwhile(func() { w.root.want("204", "PUT /bkt?policy", document(largeStatement(1, everybody))) })
	w.root.want("404 NoSuchKey", "GET /bkt/missing", "")
}

// Regression: the tags of a replaced object allowed an anonymous caller to publish its successor.
func TestDelayedBodyIsDecidedWithTheCurrentObject(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("200", "PUT /bkt/k", "x", "x-amz-tagging", "vis=public")
	w.root.want("204", "PUT /bkt?policy", document(allow("PutObjectTagging", "bkt/*", everybody, when("StringEquals", "s3:ExistingObjectTag/vis", "public"))))
	w.anonymous.want("200", "PUT /bkt/k?tagging", tagging("vis", "public"))
	got := w.anonymous.sendAfterContinue("PUT /bkt/k?tagging", tagging("vis", "public"), func() {
		w.root.want("200", "PUT /bkt/k", "secret", "x-amz-tagging", "vis=private")
	})
	require.Equal(t, denied, got.String())
}
