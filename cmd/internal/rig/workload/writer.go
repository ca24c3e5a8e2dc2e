package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Config configures a Load.
type Config struct {
	// Endpoint is host:port. Secure selects https.
	Endpoint             string
	Secure               bool
	Transport            http.RoundTripper
	AccessKey, SecretKey string
	Bucket               string
	Writers              int
	// KeysPerWriter is the number of keys of each writer, which it uses repeatedly.
	KeysPerWriter int
	// MaxSize is the maximum size of a body. Most are small. Above 5 MiB, uploads are multipart.
	MaxSize int64
	// LargePercent is the share of the bodies that have 1 to 2 MiB instead of a small size. It may be at most 85.
	LargePercent int
	Seed         uint64
	// Client turns the writers into clients of a service that keeps running. It is nil if the
	// server may be killed at any time.
	Client *Client
	// Idle waits until the server has no request in progress. Required by Verify.
	Idle func(context.Context) error
	// Healthy returns nil if the server must be able to respond. Otherwise, it returns the reason
	// why not, for example that the server has stopped or has lost too many disks. Without Healthy,
	// Verify never returns ErrUnanswered.
	Healthy func(context.Context) error
	// Patience is how long Verify retries a request before it returns ErrUnanswered. An attempt
	// may take half of it. The default is 40 s.
	Patience time.Duration
}

// Load is a set of writers and the possible states of their keys. Its methods must not be called
// concurrently.
type Load struct {
	cfg     Config
	client  *minio.Client
	core    minio.Core
	writers []*writer
	// gaveUp is set once a Verify has found an ErrUnanswered.
	gaveUp atomic.Bool
}

type writer struct {
	prefix string
	rng    *rand.Rand
	// lastSeed is the seed of the newest version.
	lastSeed uint64
	// keys has the possible states of each key. The first is the last acknowledged one. No list
	// is empty.
	keys  map[string][]Version
	acked int
	// unacked is the number of operations that failed or have an unknown outcome.
	unacked int
	// attempts is the maximum number of attempts of an operation. If it is above 1, the outcome is
	// unknown even after an error below 500, because an earlier attempt may have taken effect.
	attempts int
}

// New returns a load. It does not connect to the server.
func New(cfg Config) (*Load, error) {
	if cfg.Patience == 0 {
		cfg.Patience = 40 * time.Second
	}
	if cfg.Healthy == nil {
		cfg.Healthy = func(context.Context) error { return errors.New("it is unknown whether the server was healthy") }
	}
	attempts := 1
	if cfg.Client != nil {
		attempts = minio.MaxRetry
	}
	c, err := minio.New(cfg.Endpoint, &minio.Options{
		Creds: credentials.NewStaticV4(cfg.AccessKey, cfg.SecretKey, ""), Secure: cfg.Secure,
		Transport: cfg.Transport, Region: "us-east-1", MaxRetries: attempts,
	})
	if err != nil {
		return nil, err
	}
	l := &Load{cfg: cfg, client: c, core: minio.Core{Client: c}}
	for i := range cfg.Writers {
		l.writers = append(l.writers, &writer{
			prefix:   fmt.Sprintf("w%02d/", i),
			rng:      rand.New(rand.NewPCG(cfg.Seed, uint64(i))),
			lastSeed: uint64(i)<<40 + 1,
			keys:     map[string][]Version{},
			attempts: attempts,
		})
	}
	return l, nil
}

// MakeBucket creates the bucket if it does not exist.
func (l *Load) MakeBucket(ctx context.Context) error {
	err := l.client.MakeBucket(ctx, l.cfg.Bucket, minio.MakeBucketOptions{})
	if code := minio.ToErrorResponse(err).Code; code == "BucketAlreadyOwnedByYou" {
		return nil
	}
	return err
}

// Run runs all writers until ctx ends. An interrupted operation has an unknown outcome. With
// Config.Client, each writer completes its current operation first.
func (l *Load) Run(ctx context.Context) {
	step := l.step
	if l.cfg.Client != nil {
		step = l.clientStep
	}
	var wg sync.WaitGroup
	for _, w := range l.writers {
		wg.Go(func() {
			for ctx.Err() == nil {
				step(ctx, w)
			}
		})
	}
	wg.Wait()
}

// Acked returns the number of acknowledged operations.
func (l *Load) Acked() int {
	n := 0
	for _, w := range l.writers {
		n += w.acked
	}
	return n
}

// Unacked returns the number of operations that failed or have an unknown outcome.
func (l *Load) Unacked() int {
	n := 0
	for _, w := range l.writers {
		n += w.unacked
	}
	return n
}

func (l *Load) step(ctx context.Context, w *writer) {
	key := fmt.Sprintf("%sk%04d", w.prefix, w.rng.IntN(l.cfg.KeysPerWriter))
	switch n := w.rng.IntN(100); {
	case n < 15:
		err := l.client.RemoveObject(ctx, l.cfg.Bucket, key, minio.RemoveObjectOptions{})
		w.note(key, Version{}, err)
	case n < 25:
		_, _ = l.copy(ctx, w, key) // records the outcome
	default:
		v := w.version(&l.cfg)
		err := l.put(ctx, key, v)
		w.note(key, v, err)
	}
}

// version returns a new body. Most are small enough to be stored inline, and some have several
// chunks.
func (w *writer) version(cfg *Config) Version {
	w.lastSeed++
	size := int64(w.rng.IntN(16 << 10))
	switch n := w.rng.IntN(100); {
	case n < 3:
		size = w.rng.Int64N(cfg.MaxSize)
	case n < 15:
		size = w.rng.Int64N(min(cfg.MaxSize, 512<<10))
	case n < 15+cfg.LargePercent:
		size = 1<<20 + w.rng.Int64N(1<<20)
	}
	return Version{Seed: w.lastSeed, Size: max(size, 8)}
}

func (l *Load) put(ctx context.Context, key string, v Version) error {
	_, err := l.client.PutObject(ctx, l.cfg.Bucket, key, bytes.NewReader(v.Bytes()), v.Size,
		minio.PutObjectOptions{PartSize: 5 << 20, DisableMultipart: v.Size <= 5<<20})
	return err
}

// copy copies another key of the same writer whose state is certain, if there is one.
func (l *Load) copy(ctx context.Context, w *writer, key string) (copied bool, err error) {
	for src, states := range w.keys {
		if src == key || len(states) != 1 || states[0].Absent() {
			continue
		}
		_, err := l.client.CopyObject(ctx,
			minio.CopyDestOptions{Bucket: l.cfg.Bucket, Object: key}, minio.CopySrcOptions{Bucket: l.cfg.Bucket, Object: src})
		w.note(key, states[0], err)
		return true, err
	}
	return false, nil
}

// note records the outcome of an operation. After a status below 500 for the only attempt, it is
// certain that the operation had no effect.
func (w *writer) note(key string, v Version, err error) {
	states := w.keys[key]
	if states == nil {
		states = []Version{{}}
	}
	var resp minio.ErrorResponse
	switch {
	case err == nil:
		w.acked++
		w.keys[key] = []Version{v}
	case errors.As(err, &resp) && resp.StatusCode >= 400 && resp.StatusCode < 500 && w.attempts == 1:
		w.unacked++
		w.keys[key] = states
	default:
		w.unacked++
		w.keys[key] = append(states, v)
	}
}
