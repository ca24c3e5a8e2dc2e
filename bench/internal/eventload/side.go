package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"
)

const objectSize = 4 << 10

// side is a running server.
type side struct {
	name, arn, bucket string
	client            *minio.Client
	process           procfs.Proc
	clients           int
}

func readSides(input io.Reader, clients int) (sides []*side, _ error) {
	lines := bufio.NewScanner(input)
	for lines.Scan() {
		s, err := newSide(strings.Fields(lines.Text()), clients)
		if err != nil {
			return nil, fmt.Errorf("side %d: %w", len(sides)+1, err)
		}
		sides = append(sides, s)
	}
	return sides, lines.Err()
}

func newSide(fields []string, clients int) (*side, error) {
	if len(fields) < 5 || len(fields) > 6 {
		return nil, errors.New("want name, address, process id, access key, secret key, and an optional ARN")
	}
	s := &side{name: fields[0], bucket: "b" + strings.ToLower(rand.Text()[:8]), clients: clients}
	if len(fields) == 6 {
		s.arn = fields[5]
	}
	pid, err := strconv.Atoi(fields[2])
	if err != nil {
		return nil, err
	}
	if s.process, err = procfs.NewProc(pid); err != nil {
		return nil, err
	}
	s.client, err = minio.New(fields[1], &minio.Options{
		Creds: credentials.NewStaticV4(fields[3], fields[4], ""), Region: "us-east-1", MaxRetries: 1,
		Transport: &http.Transport{MaxIdleConnsPerHost: clients, ResponseHeaderTimeout: stalledAfter},
	})
	return s, err
}

func (s *side) hasRule() bool { return s.arn != "" }

func (s *side) makeBucket(ctx context.Context) error {
	if err := s.client.MakeBucket(ctx, s.bucket, minio.MakeBucketOptions{}); err != nil || !s.hasRule() {
		return err
	}
	arn, err := notification.NewArnFromString(s.arn)
	if err != nil {
		return err
	}
	rule := notification.NewConfig(arn)
	rule.AddEvents(notification.ObjectCreatedAll, notification.ObjectRemovedAll)
	var rules notification.Configuration
	rules.AddQueue(rule)
	return s.client.SetBucketNotification(ctx, s.bucket, rules)
}

// put writes objects with all clients. Each calls more before each request.
func (s *side) put(ctx context.Context, hook *receiver, more func() bool) error {
	group, ctx := errgroup.WithContext(ctx)
	for range s.clients {
		group.Go(func() error {
			body := make([]byte, objectSize)
			rand.Read(body)
			options := minio.PutObjectOptions{DisableContentSha256: true}
			for more() {
				if _, err := s.client.PutObject(ctx, s.bucket, hook.newKey(s.hasRule()), bytes.NewReader(body), objectSize, options); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// addMarkers adds n delete markers, 1,000 with each request. No other write causes events so cheaply.
func (s *side) addMarkers(ctx context.Context, hook *receiver, n int) (err error) {
	if err := s.client.EnableVersioning(ctx, s.bucket); err != nil {
		return err
	}
	keys := make(chan minio.ObjectInfo, 1000)
	go func() {
		defer close(keys)
		for range n {
			keys <- minio.ObjectInfo{Key: hook.newKey(s.hasRule())}
		}
	}()
	for failure := range s.client.RemoveObjects(ctx, s.bucket, keys, minio.RemoveObjectsOptions{}) {
		err = failure.Err
	}
	return err
}

// cpu returns the CPU time of the server since its start.
func (s *side) cpu() (time.Duration, error) {
	stat, err := s.process.Stat()
	return time.Duration(stat.CPUTime() * float64(time.Second)), err
}
