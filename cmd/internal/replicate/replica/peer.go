package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/replicate/remote"
	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// Dial implements remote.Dial.
func Dial(a remote.Access) remote.Peer {
	t := &a.Replication.Target
	return &peer{client: NewClient(t.Endpoint, t.AccessKey, a.Secret, a.Transport), bucket: t.Bucket, resumed: a.Replication.ResumedAt}
}

// peer is a replica. Its errors are those of classify.
type peer struct {
	client  *Client
	bucket  string
	resumed time.Time
	// run and health are nil before Prepare has succeeded.
	run    atomic.Pointer[imports.Run]
	health atomic.Pointer[remote.TargetHealth]
}

// classify adds the kinds of package remote to an error.
func classify(err error) error {
	switch {
	case errors.Is(err, ErrNotCatena):
		return fmt.Errorf("%w: %w", remote.ErrNotCatena, err)
	case errors.Is(err, ErrPromoted), errors.Is(err, imports.ErrOtherSource), errors.Is(err, imports.ErrOtherData):
		return fmt.Errorf("%w: %w", remote.ErrFenced, err)
	case imports.CodeOf(err) == string(s3err.ObjectDamaged):
		return fmt.Errorf("%w: %w", remote.ErrDamaged, err)
	case errors.Is(err, imports.ErrSuperseded), errors.Is(err, imports.ErrNotMigrating): // the next Prepare finds the reason
		return fmt.Errorf("%w: %w", imports.ErrRetry, err)
	}
	return err
}

// SourceOf identifies a bucket by its name and its date in milliseconds, so a new rule for it continues the same replica.
func SourceOf(name string, created int64) string { return fmt.Sprintf("%s/%d", name, created) }

// Prepare implements remote.Peer.
func (p *peer) Prepare(ctx context.Context, source objects.Bucket, isDryRun bool) (notes []string, err error) {
	b := Bucket{
		Name: p.bucket, Source: SourceOf(source.Name, source.Created.UnixMilli()),
		Created: source.Created, Versioning: source.Versioning, Lock: source.Lock, IsLenient: source.IsLenient, ID: source.ID,
	}
	if isDryRun || p.run.Load() == nil {
		if _, err := p.client.Probe(ctx); err != nil {
			return nil, classify(err)
		}
	}
	if isDryRun {
		return nil, classify(p.client.Check(ctx, b))
	}
	reply, err := p.client.Call(ctx, OpOpen, Call{Bucket: b, Resumed: p.resumed, MarksOnlyCopies: true})
	if err != nil {
		return nil, classify(err)
	}
	p.run.Store(p.client.join(b, &reply))
	p.health.Store(&remote.TargetHealth{
		Health: reply.Health.Receive(time.Now()), RecoveryID: fmt.Sprintf("%.*s", maxRecoveryID, reply.Position.RecoveryID), DamagedKeys: reply.DamagedKeys,
	})
	return nil, nil
}

// maxRecoveryID bounds a text that the target sends, and this site stores.
const maxRecoveryID = 1024

// Health implements remote.Peer.
func (p *peer) Health() *remote.TargetHealth { return p.health.Load() }

// Write implements remote.Peer.
func (p *peer) Write(f func(*imports.Run) error) error {
	run := p.run.Load()
	if run == nil {
		return ErrBehind
	}
	return classify(f(run))
}

// List implements remote.Peer.
func (p *peer) List(ctx context.Context, prefix string, after protocol.Cursor, findsLost bool) ([]protocol.Version, protocol.Cursor, error) {
	page, next, err := p.client.List(ctx, p.bucket, prefix, after, findsLost)
	return page, next, classify(err)
}

// Versions implements remote.Peer.
func (p *peer) Versions(ctx context.Context, key string) ([]protocol.Version, error) {
	all, err := p.client.ListKey(ctx, p.bucket, key)
	return all, classify(err)
}

// Open implements remote.Peer.
func (p *peer) Open(ctx context.Context, v protocol.Version) (io.ReadCloser, error) {
	body, err := p.client.Get(ctx, p.bucket, v.Key, v.ID)
	return body, classify(err)
}
