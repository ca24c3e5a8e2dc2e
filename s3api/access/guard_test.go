package access_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/route"
)

// interrupted is a Backend that runs a function between the decision on a request and its execution.
type interrupted struct {
	objects.Backend
	next atomic.Pointer[func()]
	// beforeWrite is called each time a copy or a DeleteObjects asks the Guard about a write, and beforeSetting before the next
	// read of a setting.
	beforeWrite, beforeSetting atomic.Pointer[func()]
	isDown                     atomic.Bool // the system tablet
	heads                      atomic.Int64
}

func newInterrupted(t *testing.T) (*world, *interrupted) {
	backend, _ := clustertest.NewBackend(clustertest.Config{})
	b := &interrupted{Backend: backend}
	return newGateway(t, b), b
}

func (b *interrupted) meanwhile(f func()) { b.next.Store(&f) }

func (b *interrupted) interrupt() {
	if f := b.next.Swap(nil); f != nil {
		(*f)()
	}
}

type interruptedGuard struct {
	objects.Guard
	b *interrupted
}

func (b *interrupted) watchWrites(ctx context.Context) context.Context {
	return objects.WithGuard(ctx, interruptedGuard{objects.GuardOf(ctx), b})
}

func (g interruptedGuard) CheckWrite(ctx context.Context, bucket string, id objects.BucketID) error {
	if f := g.b.beforeWrite.Load(); f != nil {
		(*f)()
	}
	return g.Guard.CheckWrite(ctx, bucket, id)
}

type interruptedBody struct {
	objects.Body
	b *interrupted
}

func (r interruptedBody) Finish() (objects.Digests, error) {
	r.b.interrupt()
	return r.Body.Finish()
}

func (b *interrupted) Put(ctx context.Context, r objects.Put, body objects.Body) (objects.Info, error) {
	return b.Backend.Put(ctx, r, interruptedBody{body, b})
}

func (b *interrupted) Get(ctx context.Context, bucket, key, version string) (objects.Object, error) {
	b.interrupt()
	return b.Backend.Get(ctx, bucket, key, version)
}

func (b *interrupted) Head(ctx context.Context, bucket, key, version string) (objects.Info, error) {
	b.heads.Add(1)
	return b.Backend.Head(ctx, bucket, key, version)
}

func (b *interrupted) Copy(ctx context.Context, r objects.Copy) (objects.Info, error) {
	b.interrupt()
	return b.Backend.Copy(b.watchWrites(ctx), r)
}

func (b *interrupted) Update(ctx context.Context, r objects.Update) (string, error) {
	b.interrupt()
	return b.Backend.Update(ctx, r)
}

func (b *interrupted) DeleteMany(ctx context.Context, bucket string, keys []objects.Delete) ([]objects.Deleted, error) {
	b.interrupt()
	return b.Backend.DeleteMany(b.watchWrites(ctx), bucket, keys)
}

func (b *interrupted) Setting(ctx context.Context, bucket, name string) (objects.Setting, error) {
	if f := b.beforeSetting.Swap(nil); f != nil {
		(*f)()
	}
	if b.isDown.Load() {
		return objects.Setting{}, &objects.Error{Kind: objects.KindUnavailable}
	}
	return b.Backend.Setting(ctx, bucket, name)
}

func TestAWriteIsDecidedAgainBeforeItCommits(t *testing.T) {
	for name, c := range map[string]struct {
		want   string
		change func(root, user caller)
	}{
		"user's policy": {denied, func(root, _ caller) { root.setRights("user", allow("GetObject", "*")) }},
		"bucket's policy": {denied, func(root, _ caller) {
			root.want("204", "PUT /bkt?policy", document(deny("*Object", "bkt/*", everybody)))
		}},
		"key":          {"403 InvalidAccessKeyId", func(root, user caller) { root.iam("DeleteAccessKey", "UserName", "user", "AccessKeyId", user.key) }},
		"another user": {"200", func(root, _ caller) { root.user("unrelated") }},
	} {
		for _, request := range [][]string{{"PUT /bkt/new", "x"}, {"PUT /bkt/new", "", "x-amz-copy-source", "bkt/old"}, {"POST /bkt?delete", deletion("old")}} {
			t.Run(name, func(t *testing.T) {
				w, backend := newInterrupted(t)
				w.root.want("200", "PUT /bkt", "")
				w.root.want("200", "PUT /bkt/old", "x")
				user, before := w.root.user("user", allow("*", "*")), w.root.want("200", "GET /bkt", "")
				backend.meanwhile(func() { c.change(w.root, user) })
				user.want(c.want, request[0], request[1], request[2:]...)
				require.Equal(t, c.want != "200", before.body == w.root.want("200", "GET /bkt", "").body)
			})
		}
	}
}

// The gateway of the former owner still has the old bucket in its cache.
func TestANewBucketOfTheSameNameIsNotDecidedOnTheOldOne(t *testing.T) {
	for op, request := range samples() {
		if _, ok := entries[op]; !ok || op == route.OptionsPreflight || exceptions[op] != nil && op != route.DeleteObjects {
			continue
		}
		t.Run(op.String(), func(t *testing.T) {
			w := newWorld(t)
			former, _ := w.account("former")
			stale := former.at(newGateway(t, w.backend))
			stale.want("200", "PUT /public", "")
			stale.want("200", "PUT /public/key", "x")
			stale.want("200", "PUT /the-bucket", "")
			stale.want("200", "GET /the-bucket", "")
			former.want("204", "DELETE /the-bucket", "")
			got := stale.try(op, request, w.newBucket("the-bucket"))
			require.Equal(t, 403, got.StatusCode, got.body)
		})
	}
}

func TestAReadIsDecidedOnTheObjectThatItReturns(t *testing.T) {
	w, backend := newInterrupted(t)
	w.root.want("200", "PUT /bkt", "")
	user := w.root.user("user", allow("Get*", "*", when("StringEquals", "s3:ExistingObjectTag/class", "public")), allow("Put*", "*"))
	for _, request := range [][]string{{"GET /bkt/key"}, {"PUT /bkt/copy", "x-amz-copy-source", "bkt/key"}} {
		w.root.want("200", "PUT /bkt/key", "x", "x-amz-tagging", "class=public")
		user.want("200", request[0], "", request[1:]...)
		backend.meanwhile(func() { w.root.want("200", "PUT /bkt/key", "secret") })
		user.want(denied, request[0], "", request[1:]...)
	}
}

func TestAnACLDoesNotReachTheObjectOfAnotherOwner(t *testing.T) {
	w, backend := newInterrupted(t)
	other, _ := w.account("other")
	w.root.want("200", "PUT /bkt", "", "x-amz-object-ownership", "ObjectWriter", "x-amz-acl", "public-read-write")
	other.want("200", "PUT /bkt/key", "x")
	backend.meanwhile(func() { w.root.want("200", "PUT /bkt/key", "secret") })
	other.want("409 ConditionalRequestConflict", "PUT /bkt/key?acl", "", "x-amz-acl", "public-read")
	w.anonymous.want(denied, "GET /bkt/key", "")
}

func TestAnotherGatewayFollowsAPolicyAndRefusesAfterTheGrace(t *testing.T) {
	w, backend := newInterrupted(t)
	second := newGateway(t, backend)
	w.root.want("200", "PUT /bkt", "")
	second.anonymous.want(denied, "GET /bkt", "")
	w.root.want("204", "PUT /bkt?policy", document(allow("ListBucket", "bkt", everybody)))
	w.anonymous.want("200", "GET /bkt", "")
	second.advance(4 * time.Second)
	second.anonymous.want("200", "GET /bkt", "")

	backend.isDown.Store(true)
	second.advance(59 * time.Second)
	second.anonymous.want("200", "GET /bkt", "")
	second.advance(time.Second)
	second.anonymous.want("503 ServiceUnavailable", "GET /bkt", "")
	backend.isDown.Store(false)
	second.anonymous.want("200", "GET /bkt", "")
}

func TestAnObjectDoesNotGoToTheFormerOwnerOfTheBucketsName(t *testing.T) {
	w := newWorld(t)
	stale := newGateway(t, w.backend)
	former, _ := w.account("former")
	former.want("200", "PUT /bkt", "")
	former.want("204", "PUT /bkt?policy", document(allow("PutObject", "bkt/*", everybody)))
	former.at(stale).want("200", "GET /bkt", "")
	former.want("204", "DELETE /bkt", "")
	w.root.want("200", "PUT /bkt", "", "x-amz-object-ownership", "ObjectWriter")
	stale.root.want("503 ServiceUnavailable", "PUT /bkt/key", "secret")
	stale.root.want("200", "PUT /bkt/key", "secret")
	former.want(denied, "GET /bkt/key", "")
}

func TestAKeyThatIsRevokedBeforeTheBodyArrivesCreatesNoBucket(t *testing.T) {
	w := newWorld(t)
	user := w.root.user("user", allow("*", "*"))
	got := user.sendAfterContinue("PUT /late", "<CreateBucketConfiguration/>", func() {
		w.root.iam("DeleteAccessKey", "UserName", "user", "AccessKeyId", user.key)
	})
	require.Equal(t, "403 InvalidAccessKeyId", got.String())
}

func TestAnUnrelatedChangeDoesNotFailASlowUpload(t *testing.T) {
	w, backend := newInterrupted(t)
	w.root.want("200", "PUT /bkt", "")
	user := w.root.user("user", allow("*", "*", when("NumericLessThan", "s3:signatureAge", "10000")))
	backend.meanwhile(func() {
		w.advance(10 * time.Minute)
		w.root.user("unrelated")
	})
	user.want("200", "PUT /bkt/key", "x")
	user.want(denied, "PUT /bkt/key", "x")
}

func TestACopyIsDecidedAgainOnTheVersionThatItCopies(t *testing.T) {
	w, backend := newInterrupted(t)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("200", "PUT /bkt/key", "secret", "x-amz-tagging", "class=secret")
	backend.beforeWrite.Store(new(func() {
		w.root.want("204", "PUT /bkt?policy", document(deny("GetObject", "bkt/*", everybody, when("StringEquals", "s3:ExistingObjectTag/class", "secret"))))
		w.root.want("204", "DELETE /bkt/key", "")
	}))
	w.root.want(denied, "PUT /bkt/copy", "", "x-amz-copy-source", "bkt/key", "x-amz-tagging-directive", "REPLACE")
}

// A read that begins later than that of the deletion caches the old policy.
func TestALockedOutUserCannotDeleteTheNewPolicy(t *testing.T) {
	w, backend := newInterrupted(t)
	second := newGateway(t, backend.Backend)
	w.root.want("200", "PUT /bkt", "")
	user := w.root.user("user", allow("*", "*"))
	user.want("200", "GET /bkt", "")
	backend.beforeSetting.Store(new(func() {
		w.advance(time.Millisecond)
		user.want("200", "GET /bkt?acl", "")
		second.root.want("204", "PUT /bkt?policy", document(deny("*", "bkt", everybody)))
	}))
	user.want(denied, "DELETE /bkt?policy", "")
}

func TestDeleteObjectsReportsWhatItDeletedBeforeItLostItsPermission(t *testing.T) {
	w, backend := newInterrupted(t)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("200", "PUT /bkt?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.root.want("200", "PUT /bkt/a", "x")
	user := w.root.user("user", allow("*", "*"))
	backend.beforeWrite.Store(new(func() { // the second marker of a key needs a second command
		backend.beforeWrite.Store(new(func() { w.root.setRights("user", allow("GetObject", "*")) }))
	}))
	got := user.want("200 AccessDenied", "POST /bkt?delete", deletion("a", "a", "b"))
	require.Contains(t, got.body, "<Deleted><Key>a</Key>")
	require.Contains(t, got.body, "<Error><Key>b</Key>")
}

func TestARefusalDoesNotRevealTheKeysOfANewBucketOfTheSameName(t *testing.T) {
	w := newWorld(t)
	former, _ := w.account("former")
	former.want("200", "PUT /bkt", "")
	stale := former.user("user", allow("ListBucket", "*")).at(newGateway(t, w.backend))
	stale.want("404 NoSuchKey", "GET /bkt/absent", "")
	former.want("204", "DELETE /bkt", "")
	w.root.want("200", "PUT /bkt", "")
	stale.want(denied, "GET /bkt/absent", "")
}

func TestReauthorizationHasABudgetOfItsOwn(t *testing.T) {
	w, backend := newInterrupted(t)
	w.root.want("200", "PUT /bkt", "")
	user := w.root.user("user", allow("*", "*"), deny("*", "*", when("StringLike", "aws:UserAgent", "*"+strings.Repeat("?", 100)+"b")))
	backend.meanwhile(func() { w.root.user("unrelated") })
	user.want("200", "POST /bkt?delete", deletion(slices.Repeat([]string{"key"}, 30)...), "user-agent", strings.Repeat("a", 2000))
}
