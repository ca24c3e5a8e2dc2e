package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// bucket is one side of a copy.
type bucket struct {
	client *minio.Client
	name   string
}

func (b *bucket) connect(address string) error {
	u, err := url.Parse(address)
	if err != nil {
		return err
	}
	b.name = strings.TrimPrefix(u.Path, "/")
	b.client, err = minio.New(u.Host, &minio.Options{Creds: credentials.NewEnvAWS(), Region: "us-east-1", Transport: &http.Transport{}})
	return err
}

func (b *bucket) keys(ctx context.Context) (keys []string, _ error) {
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Recursive: true}) {
		if o.Err != nil {
			return nil, o.Err
		}
		keys = append(keys, o.Key)
	}
	return keys, ctx.Err()
}

// awaitKey returns once a key exists.
func (b *bucket) awaitKey(ctx context.Context, key string, pause time.Duration) error {
	for {
		_, err := b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
		if minio.ToErrorResponse(err).StatusCode != http.StatusNotFound {
			return err
		}
		time.Sleep(pause)
	}
}

// awaitCopy polls for the last key that is missing, because repeated listings would slow down the copy.
func awaitCopy(ctx context.Context, set settings) error {
	missing, err := set.source.keys(ctx)
	if err != nil {
		return err
	}
	if len(missing) == 0 {
		return errors.New("the source is empty")
	}
	for len(missing) > 0 {
		if err := set.target.awaitKey(ctx, missing[len(missing)-1], 50*time.Millisecond); err != nil {
			return err
		}
		copied, err := set.target.keys(ctx)
		if err != nil {
			return err
		}
		missing = slices.DeleteFunc(missing, func(key string) bool {
			_, isCopied := slices.BinarySearch(copied, key)
			return isCopied
		})
	}
	return nil
}

// measureLag prints the times from the start of a PUT until the target serves the object.
func measureLag(ctx context.Context, set settings) error {
	body := make([]byte, 4<<10)
	var lags []time.Duration
	for range set.objects {
		key, began := rand.Text(), time.Now()
		_, err := set.source.client.PutObject(ctx, set.source.name, key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
		if err != nil {
			return err
		}
		if err := set.target.awaitKey(ctx, key, 2*time.Millisecond); err != nil {
			return err
		}
		lags = append(lags, time.Since(began))
		time.Sleep(100 * time.Millisecond)
	}
	slices.Sort(lags)
	fmt.Printf("lag of %d objects: median %d ms, longest %d ms\n", len(lags), lags[len(lags)/2].Milliseconds(), slices.Max(lags).Milliseconds())
	return nil
}
