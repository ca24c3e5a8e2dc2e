package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

// deleteBatch is the most keys that DeleteObjects takes.
const deleteBatch = 1000

func (l *load) head(ctx context.Context) (result, error) {
	return l.each(ctx, l.samples, func(ctx context.Context, _ int) error {
		_, err := l.client.StatObject(ctx, l.bucket, key(l.first+rand.IntN(l.objects-l.first)), minio.StatObjectOptions{})
		return err
	})
}

func (l *load) get(ctx context.Context) (result, error) {
	return l.each(ctx, l.samples, func(ctx context.Context, _ int) error {
		object := (l.first + rand.IntN(l.objects-l.first)) / largeEvery * largeEvery
		return l.verify(ctx, key(object), content(object))
	})
}

// listed returns the samples in the order of a listing.
func (l *load) listed(ctx context.Context, options minio.ListObjectsOptions) (found []minio.ObjectInfo, err error) {
	options.Recursive, options.StartAfter = true, folder(l.first)
	for o := range l.client.ListObjectsIter(ctx, l.bucket, options) {
		if o.Err != nil {
			return nil, o.Err
		}
		if found = append(found, minio.ObjectInfo{Key: o.Key, VersionID: o.VersionID}); len(found) == l.samples {
			break
		}
	}
	return found, nil
}

func (l *load) list(context.Context) (r result, err error) {
	page := minio.ListBucketV2Result{IsTruncated: true}
	for page.IsTruncated && r.objects < l.samples {
		began := time.Now()
		page, err = l.client.ListObjectsV2(l.bucket, "", folder(l.first), page.NextContinuationToken, "", 0)
		if err != nil {
			return r, err
		}
		r = result{r.objects + len(page.Contents), r.took + time.Since(began), max(r.slowest, time.Since(began))}
	}
	return r, nil
}

func (l *load) retain(ctx context.Context) (result, error) {
	versions, err := l.listed(ctx, minio.ListObjectsOptions{WithVersions: true})
	if err != nil {
		return result{}, err
	}
	mode, until := minio.Governance, time.Now().Add(24*time.Hour)
	return l.each(ctx, len(versions), func(ctx context.Context, i int) error {
		options := minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until, VersionID: versions[i].VersionID}
		return l.client.PutObjectRetention(ctx, l.bucket, versions[i].Key, options)
	})
}

func (l *load) delete(ctx context.Context) (result, error) {
	keys, err := l.listed(ctx, minio.ListObjectsOptions{})
	if err != nil {
		return result{}, err
	}
	batches := slices.Collect(slices.Chunk(keys, deleteBatch))
	r, err := l.each(ctx, len(batches), func(ctx context.Context, i int) error {
		return l.removeAll(ctx, l.bucket, batches[i], minio.RemoveObjectsOptions{})
	})
	r.objects = min(r.objects*deleteBatch, len(keys))
	return r, err
}

func (l *load) removeAll(ctx context.Context, bucket string, objects []minio.ObjectInfo, options minio.RemoveObjectsOptions) error {
	results, err := l.client.RemoveObjectsWithIter(ctx, bucket, slices.Values(objects), options)
	if err != nil {
		return err
	}
	for removed := range results {
		if removed.Err != nil {
			return removed.Err
		}
	}
	return nil
}

func (l *load) watch(ctx context.Context) (result, error) {
	const century = 36500
	return result{}, l.setRule(ctx, "", century)
}

func (l *load) setRule(ctx context.Context, prefix string, days lifecycle.ExpirationDays) error {
	rule := lifecycle.Rule{ID: "old", Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: prefix}, Expiration: lifecycle.Expiration{Days: days}}
	return l.client.SetBucketLifecycle(ctx, l.bucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{rule}})
}

// expire measures from the first removal on, because the server looks for new rules only once a minute.
func (l *load) expire(ctx context.Context) (r result, err error) {
	prefix := folder(l.first)
	if err := l.setRule(ctx, prefix, 1); err != nil {
		return r, err
	}
	var oldest string
	var began time.Time
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		asked := time.Now()
		page, err := l.client.ListObjectsV2(l.bucket, prefix, "", "", "", 1)
		if err != nil {
			return r, err
		}
		r.slowest = max(r.slowest, time.Since(asked))
		if len(page.Contents) == 0 {
			return result{folderSize, time.Since(began), r.slowest}, nil
		}
		if oldest == "" || oldest == page.Contents[0].Key {
			oldest, began = page.Contents[0].Key, time.Now()
		}
	}
	return r, ctx.Err()
}
