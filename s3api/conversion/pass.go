package conversion

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/s3api/cluster"
	"catena/s3api/internal/storedjob"
	"catena/s3api/objects"
)

const (
	passPage = 1000
	// parallelVersions is the number of versions that are encrypted at once. Small ones then share syncs.
	parallelVersions = 8
	// maxLostRaces is how often in a row a version may change before it counts as failed.
	maxLostRaces = 20
)

// errUnencrypted ends the pass of stageVerify.
var errUnencrypted = errors.New("an unencrypted version has appeared")

// pass is one turn of an EncryptionJob.
type pass struct {
	e      *Encrypter
	bucket string

	mu  sync.Mutex
	job storedJob
	// pending has the versions after the cursor whose work has begun, in order.
	pending []*task
}

type task struct {
	objects.ListedVersion
	isDone, hasFailed bool
}

// run works for a turn. It stores the job at intervals even within a large version, so that no other gateway takes over.
func (p *pass) run(ctx context.Context) error {
	work, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan error)
	go func() { result <- p.scan(work) }()
	for {
		select {
		case err := <-result:
			if p.job.Error = ""; err != nil {
				p.job.Error = err.Error()
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return cmp.Or(p.save(ctx), err)
		case <-time.After(pollEvery):
			if err := p.save(ctx); storedjob.IsLost(err) { // the next one repeats any other failed save
				cancel()
				<-result
				return err
			}
		}
	}
}

func (p *pass) snapshot() storedJob {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.job
}

func (p *pass) change(f func(*storedJob)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f(&p.job)
}

func (p *pass) save(ctx context.Context) error {
	old, err := loadJob(ctx, p.e.cfg.Store, p.bucket)
	if err != nil {
		return err
	}
	j := p.snapshot()
	hasEnded := !old.hasPass() // by a save whose reply was lost
	j.rev = old.rev
	if old.ID != j.ID || old.Worker != j.Worker || hasEnded {
		return &objects.Error{Kind: objects.KindConflict, Op: "save encryption job", Bucket: p.bucket}
	}
	return saveJob(ctx, p.e.cfg.Store, p.bucket, j)
}

// scan encrypts pages of versions until the bucket or the turn ends.
func (p *pass) scan(ctx context.Context) error {
	for began := time.Now(); time.Since(began) < jobTurn; {
		j := p.snapshot()
		page, err := p.e.cfg.Store.ListVersions(ctx, objects.ListVersions{Bucket: p.bucket, AfterKey: string(j.AfterKey), AfterVersion: j.AfterVersion, Max: passPage})
		if err != nil {
			return err
		}
		step := func(ctx context.Context, t *task) error { return p.encrypt(ctx, t, j.encryption()) }
		if j.stage() == stageVerify {
			step = p.verify
		}
		err = p.visitPage(ctx, page.Versions, step)
		if errors.Is(err, errUnencrypted) {
			p.e.cfg.Logger.WarnContext(ctx, "an unencrypted version has appeared; encrypting and erasing again", "bucket", p.bucket)
			p.change((*storedJob).repeatStages)
			break
		}
		if err != nil {
			return err
		}
		if page.NextKey == "" {
			p.change(func(j *storedJob) { j.endPass(time.Now()) })
			break
		}
		p.change(func(j *storedJob) { j.AfterKey, j.AfterVersion = []byte(page.NextKey), page.NextVersion })
	}
	return nil
}

func (p *pass) visitPage(ctx context.Context, versions []objects.ListedVersion, step func(context.Context, *task) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelVersions)
	for _, v := range versions {
		if !v.IsMarker {
			t := &task{ListedVersion: v}
			p.change(func(*storedJob) { p.pending = append(p.pending, t) })
			g.Go(func() error { return p.finish(ctx, t, step(ctx, t)) })
		}
	}
	return g.Wait()
}

// encrypt encrypts the remaining blobs of a version.
func (p *pass) encrypt(ctx context.Context, t *task, e objects.Encryption) error {
	pace := func(n int) error { return p.e.pacer.wait(ctx, n) }
	for lost := 0; ctx.Err() == nil && pace(stepBytes) == nil; {
		switch done, err := p.e.cfg.Store.Encrypt(ctx, p.bucket, t.Key, t.VersionID, e, pace); {
		case err == nil && !done:
			lost = 0
		case errors.Is(err, cluster.ErrSuperseded) && !isGone(err) && lost < maxLostRaces:
			lost++
		default:
			return err
		}
	}
	return ctx.Err()
}

// verify returns errUnencrypted for an unencrypted version, and otherwise what encrypt would. It does not encrypt, because a crash
// could then lose the fact that there is new plaintext to erase.
func (p *pass) verify(ctx context.Context, t *task) error {
	if err := p.e.pacer.wait(ctx, stepBytes); err != nil {
		return err
	}
	isEncrypted, err := p.e.cfg.Eraser.IsEncrypted(ctx, p.bucket, t.Key, t.VersionID)
	switch {
	case err != nil:
		return err
	case isEncrypted:
		return cluster.ErrEncrypted
	}
	return errUnencrypted
}

func isGone(err error) bool {
	kind := objects.KindOf(err)
	return kind == objects.KindNoSuchVersion || kind == objects.KindDeleteMarker || kind == objects.KindNoSuchBucket
}

// finish records the result of a task, and moves the cursor past the tasks that are done. It returns an error that holds up the whole job.
func (p *pass) finish(ctx context.Context, t *task, err error) error {
	switch kind := objects.KindOf(err); {
	case err == nil, errors.Is(err, cluster.ErrEncrypted), isGone(err):
	case errors.Is(err, errUnencrypted):
		return err
	case ctx.Err() == nil && (kind == objects.KindDamaged || kind == objects.KindInternal || errors.Is(err, cluster.ErrSuperseded)):
		t.hasFailed = true
		p.e.cfg.Logger.ErrorContext(ctx, "version stays unencrypted", "bucket", p.bucket, "key", t.Key, "version", t.VersionID, "err", err)
	default:
		return err
	}
	p.change(func(j *storedJob) {
		if t.isDone = true; err == nil {
			j.Encrypted++
		}
		for ; len(p.pending) > 0 && p.pending[0].isDone; p.pending = p.pending[1:] {
			first := p.pending[0]
			if j.isRunning() { // the later passes do not count them again
				j.Checked, j.CheckedBytes = j.Checked+1, j.CheckedBytes+first.Size
			}
			j.AfterKey, j.AfterVersion, j.Error = []byte(first.Key), first.VersionID, ""
			if first.hasFailed {
				j.Failed++
			}
		}
	})
	return nil
}
