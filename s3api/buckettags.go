package s3api

import (
	"context"
	"errors"
	"net/url"
	"slices"

	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

var errStoredTags = errors.New("s3api: invalid encoding of a bucket's tags")

// bucketTags serves the tags of buckets. S3 has two sets of operations for them: one replaces all tags, and one edits single ones.
type bucketTags struct {
	backend objects.Backend
	docs    *documents
}

// load returns the tags of a bucket and the rev of their setting. Its value is encoded like x-amz-tagging.
func (b *bucketTags) load(ctx context.Context, bucket string) ([]s3xml.Tag, uint64, error) {
	s, err := b.backend.Setting(ctx, bucket, bucketsetting.Tags.Stored)
	if err != nil {
		return nil, 0, err
	}
	tags, ok := s3xml.ParseTagQuery(string(s.Value))
	if !ok {
		return nil, 0, errStoredTags
	}
	return tags, s.Rev, nil
}

// putTagsRequest validates tags and returns the request that stores them as the bucket's tags.
func putTagsRequest(bucket string, sent []s3xml.Tag) (objects.PutSetting, error) {
	tags, err := checkTags(sent, maxBucketTags)
	values := url.Values{}
	for _, t := range tags {
		values.Set(t.Key, t.Value)
	}
	return objects.PutSetting{Bucket: bucket, Name: bucketsetting.Tags.Stored, Value: []byte(values.Encode())}, err
}

// edit removes the tags with the given keys, and adds or replaces others. It preserves concurrent changes.
func (b *bucketTags) edit(ctx context.Context, bucket string, remove []string, add []s3xml.Tag) error {
	for _, t := range add {
		remove = append(remove, t.Key)
	}
	return objects.RetryConflicts(func() error { return b.tryEdit(ctx, bucket, remove, add) })
}

func (b *bucketTags) tryEdit(ctx context.Context, bucket string, remove []string, add []s3xml.Tag) error {
	tags, rev, err := b.load(ctx, bucket)
	if err != nil {
		return err
	}
	tags = slices.DeleteFunc(tags, func(t s3xml.Tag) bool { return slices.Contains(remove, t.Key) })
	change, err := putTagsRequest(bucket, append(tags, add...))
	if err != nil {
		return err
	}
	change.Compare, change.IfRev = true, rev
	return b.backend.PutSetting(ctx, change)
}

func (b *bucketTags) getBucketTagging(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	tags, _, err := b.load(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	if len(tags) == 0 {
		return notSet(req)
	}
	return b.docs.encode(s3xml.Tagging(tags)), nil
}

func (b *bucketTags) putBucketTagging(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	tags, err := decodeBody(ctx, b.docs, req, s3xml.DecodeTagging)
	if err != nil {
		return nil, err
	}
	change, err := putTagsRequest(req.Bucket, tags)
	if err != nil {
		return nil, err
	}
	return noContent(req, b.backend.PutSetting(ctx, change))
}

func (b *bucketTags) listTagsForResource(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	tags, _, err := b.load(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	return b.docs.encode(s3xml.ResourceTags(tags)), nil
}

func (b *bucketTags) tagResource(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	tags, err := decodeBody(ctx, b.docs, req, s3xml.DecodeTagResource)
	if err != nil {
		return nil, err
	}
	checked, err := checkTags(tags, maxBucketTags)
	if err != nil {
		return nil, err
	}
	if err := permitOf(req).AuthorizeBody(ctx, access.Body{Tags: checked}); err != nil {
		return nil, backendError(req, err)
	}
	return noContent(req, b.edit(ctx, req.Bucket, nil, tags))
}

func (b *bucketTags) untagResource(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	var keys []string
	for _, p := range req.Query {
		if p.Name == "tagKeys" {
			keys = append(keys, p.Value)
		}
	}
	if len(keys) == 0 {
		return nil, s3err.InvalidArg("tagKeys", "", "At least one tag key is required.")
	}
	return noContent(req, b.edit(ctx, req.Bucket, keys, nil))
}

// noContent returns 204, or the S3 error for a Backend error.
func noContent(req *edge.Request, err error) (*edge.Response, error) {
	if err != nil {
		return nil, backendError(req, err)
	}
	return edge.NoContent(204), nil
}
