package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/s3test"
)

func addSubscriber(c *cluster.Cluster, s tablet.Subscriber) error {
	s.Filters = []tablet.Filter{{Kinds: tablet.AllChanges}}
	return c.ChangeSubscribers(ctx, "bucket", func(old []tablet.Subscriber) ([]tablet.Subscriber, error) { return append(old, s), nil })
}

// subscribed returns a backend with the versioned bucket "bucket" and one subscriber.
func subscribed(t *testing.T, s tablet.Subscriber) (*cluster.Cluster, *clustertest.Memory, tablet.FeedID) {
	c, mem := clustertest.NewBackend(clustertest.Config{})
	_, err := c.CreateBucket(ctx, objects.Bucket{Name: "bucket", Owner: s3test.OwnerID, Versioning: objects.VersioningEnabled})
	require.NoError(t, err)
	require.NoError(t, addSubscriber(c, s))
	feeds, err := c.Subscribers(ctx, "bucket")
	require.NoError(t, err)
	return c, mem, feeds[0].ID()
}

func pendingChanges(t *testing.T, c *cluster.Cluster, f tablet.FeedID) []tablet.Change {
	changes, more, err := c.ListChanges(ctx, f, false, tablet.ChangeID{}, 5000)
	require.NoError(t, err)
	require.False(t, more)
	return changes
}

func TestEachRequestIsTheOriginOfItsChanges(t *testing.T) {
	c, _, feed := subscribed(t, tablet.Subscriber{Name: "hook"})
	endpoint := s3test.Serve(t, s3test.Options{Backend: c}).Endpoint
	core, err := minio.NewCore(strings.TrimPrefix(endpoint, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(s3test.AccessKey, s3test.SecretKey, ""), Region: "us-east-1",
	})
	require.NoError(t, err)
	client, opts := core.Client, minio.PutObjectOptions{ContentType: "a/b"}
	client.SetAppInfo(strings.Repeat("x", 2*tablet.MaxOriginText), "1")
	put, err := client.PutObject(ctx, "bucket", "k", strings.NewReader("body"), 4, opts)
	require.NoError(t, err)
	opts.SetMatchETagExcept("*")
	_, err = client.PutObject(ctx, "bucket", "k", strings.NewReader("body"), 4, opts)
	require.Equal(t, "PreconditionFailed", minio.ToErrorResponse(err).Code)
	_, err = client.CopyObject(ctx, minio.CopyDestOptions{Bucket: "bucket", Object: "k", ReplaceMetadata: true}, minio.CopySrcOptions{Bucket: "bucket", Object: "k"})
	require.NoError(t, err)
	postForm(t, client)
	upload, err := core.NewMultipartUpload(ctx, "bucket", "k", minio.PutObjectOptions{})
	require.NoError(t, err)
	part, err := core.PutObjectPart(ctx, "bucket", "k", upload, 1, strings.NewReader("part"), 4, minio.PutObjectPartOptions{})
	require.NoError(t, err)
	done, err := core.CompleteMultipartUpload(ctx, "bucket", "k", upload, []minio.CompletePart{{PartNumber: 1, ETag: part.ETag}}, minio.PutObjectOptions{})
	require.NoError(t, err)
	require.NoError(t, client.RemoveObjectTagging(ctx, "bucket", "k", minio.RemoveObjectTaggingOptions{}))
	deletes := make(chan minio.ObjectInfo, 2)
	deletes <- minio.ObjectInfo{Key: "k"}
	deletes <- minio.ObjectInfo{Key: "k", VersionID: put.VersionID}
	close(deletes)
	for failure := range client.RemoveObjects(ctx, "bucket", deletes, minio.RemoveObjectsOptions{}) {
		require.NoError(t, failure.Err)
	}
	require.NoError(t, c.Revive(objects.WithOrigin(ctx, objects.Origin{Operation: "job"}), objects.Revive{Bucket: "bucket", Key: "k", Version: done.VersionID}))

	var got []string
	changes := pendingChanges(t, c, feed)
	for _, change := range changes {
		got = append(got, fmt.Sprint(change.Kind, " ", change.Origin.Operation))
	}
	require.Equal(t, []string{
		"put PutObject", "copy CopyObject", "post PostObject", "complete CompleteMultipartUpload", "delete-tags DeleteObjectTagging",
		"marker DeleteObjects", "delete DeleteObjects", "copy job",
	}, got)
	o := changes[0].Origin
	require.Equal(t, []string{s3test.AccessKey, s3test.OwnerID, "127.0.0.1", endpoint, "a/b"}, []string{o.AccessKey, o.Account, o.SourceIP, o.Endpoint, changes[0].ContentType()})
	require.Regexp(t, "^arn:aws:iam::.*:root$", o.Principal)
	require.NotEmpty(t, o.RequestID)
	require.Len(t, o.UserAgent, tablet.MaxOriginText)
}

func postForm(t *testing.T, client *minio.Client) {
	policy := minio.NewPostPolicy()
	require.NoError(t, errors.Join(policy.SetBucket("bucket"), policy.SetKey("k"), policy.SetExpires(time.Now().Add(time.Hour))))
	url, fields, err := client.PresignedPostPolicy(ctx, policy)
	require.NoError(t, err)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range fields {
		require.NoError(t, form.WriteField(name, value))
	}
	_, err = form.CreateFormFile("file", "file")
	require.NoError(t, err)
	require.NoError(t, form.Close())
	res, err := http.Post(url.String(), form.FormDataContentType(), &body)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.Equal(t, http.StatusNoContent, res.StatusCode)
}

func TestSubscribersNeedTheUpgradeAndRoom(t *testing.T) {
	c, mem, _ := subscribed(t, tablet.Subscriber{Name: "0"})
	require.ErrorIs(t, addSubscriber(c, tablet.Subscriber{Name: "0"}), cluster.ErrSubscribers)
	require.ErrorContains(t, addSubscriber(c, tablet.Subscriber{Name: "large", Settings: make([]byte, tablet.MaxSubscriberBytes)}), "has room for")
	older, err := cluster.New(cluster.Config{Index: mem, Chunks: mem, Feature: func() uint32 { return chain.FeatureChanges - 1 }})
	require.NoError(t, err)
	require.Equal(t, objects.KindNeedsUpgrade, objects.KindOf(addSubscriber(older, tablet.Subscriber{Name: "new"})))
	for i := 1; i < tablet.MaxSubscribers; i++ {
		require.NoError(t, addSubscriber(c, tablet.Subscriber{Name: fmt.Sprint(i)}))
	}
	require.ErrorContains(t, addSubscriber(c, tablet.Subscriber{Name: "more"}), "33 targets, but a bucket can have 32")
}

func TestAGatewayWithAnOlderGenerationRecordsItsOrigin(t *testing.T) {
	c, mem := clustertest.NewBackend(clustertest.Config{})
	_, err := c.CreateBucket(ctx, objects.Bucket{Name: "bucket"})
	require.NoError(t, err)
	other, err := cluster.New(cluster.Config{Index: mem, Chunks: mem})
	require.NoError(t, err)
	require.NoError(t, addSubscriber(other, tablet.Subscriber{Name: "hook"}))
	_, err = c.Put(objects.WithOrigin(ctx, objects.Origin{Principal: "me"}), objects.Put{Bucket: "bucket", Key: "k"}, newBody(nil))
	require.NoError(t, err)
	feeds, err := c.Subscribers(ctx, "bucket")
	require.NoError(t, err)
	require.Equal(t, "me", pendingChanges(t, c, feeds[0].ID())[0].Origin.Principal)
}

func TestABacklogAndItsDropsSurviveSplits(t *testing.T) {
	c, mem, feed := subscribed(t, tablet.Subscriber{Name: "hook", MaxRows: 2500})
	began := time.Now()
	var keys []objects.Delete
	for i := range 2600 {
		keys = append(keys, objects.Delete{Key: fmt.Sprintf("%04d", i)})
	}
	_, err := c.DeleteMany(ctx, "bucket", keys)
	require.NoError(t, err)
	backlog := func(bucket string) *cluster.FeedBacklog {
		all, err := c.Backlogs(ctx, bucket)
		require.NoError(t, err)
		require.Len(t, all, 1)
		return &all[0]
	}
	before := backlog("bucket")
	require.Equal(t, []int64{2500, 100}, []int64{before.Rows, before.Dropped})
	require.EqualValues(t, 1, before.Fill)
	require.WithinRange(t, before.CompleteUntil, began.Add(-time.Millisecond), time.Now())
	for _, key := range []string{"0200", ""} {
		mem.Split(owner(feed.Bucket, key))
		require.Equal(t, before.Backlog, backlog("").Backlog)
		require.Equal(t, before.Backlog, backlog("bucket").Backlog)
	}
	require.NoError(t, c.AcknowledgeDrops(ctx, before))
	n, err := c.EditAllChanges(ctx, feed, tablet.EditRemove)
	require.NoError(t, err)
	require.Equal(t, 2500, n)
	require.Equal(t, tablet.Backlog{Dropped: 100, Acknowledged: 100}, backlog("").Backlog)
}

func TestReadsReportTheStateOfReplication(t *testing.T) {
	c, mem, feed := subscribed(t, tablet.Subscriber{Name: "site", IsReplica: true})
	mem.Split(owner(feed.Bucket, "m"))
	state := func() objects.Replication {
		info, err := c.Head(ctx, "bucket", "z", "")
		require.NoError(t, err)
		return info.Replication
	}
	_, err := c.Put(ctx, objects.Put{Bucket: "bucket", Key: "z"}, newBody(nil))
	require.NoError(t, err)
	require.Equal(t, objects.ReplicationPending, state())
	_, err = c.EditAllChanges(ctx, feed, tablet.EditRemove)
	require.NoError(t, err)
	require.Equal(t, objects.ReplicationCompleted, state())
	require.NoError(t, c.MarkChanged(ctx, feed, []string{"a", "z"}))
	require.Equal(t, objects.ReplicationPending, state())
	require.Len(t, pendingChanges(t, c, feed), 2)
	feed.Subscriber++
	require.ErrorIs(t, c.MarkChanged(ctx, feed, []string{"b"}), cluster.ErrSubscribers)
}
