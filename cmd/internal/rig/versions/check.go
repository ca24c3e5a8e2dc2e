package versions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"catena/cmd/internal/rig/history"
	"catena/s3api/objects"
)

const (
	// patience is how long a healthy cluster may fail to answer.
	patience = 30 * time.Second
	// checkWithin bounds the checker's time for a key.
	checkWithin = time.Minute
	// pageSize is small, so that many pages of a bucket end among the versions of a key.
	pageSize = 23
)

// Check reads all versions back, through the stores in turn, and checks the histories and the usage of the buckets. The cluster must
// be healthy, and Run must have returned. Without stores, it checks only what the clients have seen.
func (l *Load) Check(ctx context.Context, stores ...Store) error {
	var err error
	if len(stores) > 0 {
		err = (&readBack{Load: l, stores: stores}).all(ctx)
	}
	errs := append(slices.Clone(l.findings), err)
	for _, bucket := range Buckets() {
		for _, k := range l.keys[bucket] {
			if err := l.checkKey(k); err != nil && len(errs) <= maxFindings {
				errs = append(errs, err)
			}
		}
	}
	if len(stores) > 0 && !l.counts.IsEnough() {
		errs = append(errs, fmt.Errorf("versions: too little was tested: %s", l.counts))
	}
	return errors.Join(errs...)
}

// checkKey checks the history of a key. It also fails if the checker does not finish in time.
func (l *Load) checkKey(k *key) error {
	r := rules{
		maySuspend: k.bucket == ToggledBucket, expires: k.bucket == LockedBucket, early: l.sharedError.Milliseconds(),
		after: l.cfg.Day.Milliseconds(), wrongUntil: l.wrongUntil,
		clockError: 2 * l.clockError.Milliseconds(), // one clock may date a version, and another may expire it
	}
	var ops []porcupine.Operation
	for _, o := range k.ops {
		ops = append(ops, porcupine.Operation{Input: o, Call: o.from, Return: o.to})
		if r.maySuspend && o.do.addsVersion() && o.out == done && !explains(l.toggles, o) {
			return fmt.Errorf("%w: %s/%s was written in a versioning state that the bucket did not have: %s", ErrViolation, k.bucket, k.name, o)
		}
	}
	switch porcupine.CheckOperationsTimeout(r.model(), ops, checkWithin) {
	case porcupine.Unknown:
		return fmt.Errorf("%w on the %d operations of %s/%s in %s", history.ErrNoVerdict, len(ops), k.bucket, k.name, checkWithin)
	case porcupine.Illegal:
		var text strings.Builder
		for _, o := range k.ops {
			fmt.Fprintf(&text, "\n  %s", o)
		}
		return fmt.Errorf("%w: the versions of %s/%s are not linearizable, or one was removed early:%s", ErrViolation, k.bucket, k.name, &text)
	}
	return nil
}

// readBack is the state of a Check.
type readBack struct {
	*Load
	stores []Store
	turn   int
}

func (r *readBack) all(ctx context.Context) error {
	r.counts.Kept = 0
	for _, bucket := range Buckets() {
		for _, k := range r.keys[bucket] {
			if err := r.readKey(ctx, k); err != nil {
				return fmt.Errorf("versions: read %s/%s back: %w", bucket, k.name, err)
			}
		}
		if err := r.insist(ctx, func(ctx context.Context, s Store) error { return r.compareUsage(ctx, s, bucket) }); err != nil {
			return fmt.Errorf("versions: usage of %s: %w", bucket, err)
		}
	}
	return nil
}

// insist repeats an attempt until it succeeds or has a finding.
func (r *readBack) insist(ctx context.Context, attempt func(context.Context, Store) error) error {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		r.turn++
		actx, cancel := context.WithTimeout(ctx, patience/3)
		err := attempt(actx, r.stores[r.turn%len(r.stores)])
		cancel()
		if err == nil || !isTemporary(err) || ctx.Err() != nil || time.Since(began) > patience {
			return err
		}
	}
}

// readKey adds a listing of a key to its history, and a get of each version.
func (r *readBack) readKey(ctx context.Context, k *key) error {
	read := func(do action, id string) (o *operation, err error) {
		err = r.insist(ctx, func(ctx context.Context, s Store) error {
			o = &operation{do: do, entry: entry{id: id}}
			return r.perform(ctx, s, k, o)
		})
		return o, err
	}
	listing, err := read(list, "")
	if err != nil {
		return err
	}
	r.counts.Kept += len(listing.seen)
	for _, e := range listing.seen {
		if e.value == 0 {
			continue
		}
		if _, err := read(get, e.id); err != nil {
			return err
		}
	}
	_, err = read(get, "")
	return err
}

// compareUsage compares the usage of a bucket with a listing. Expiry may still remove versions, so a difference counts only if the
// usage is the same before and after the listing.
func (r *readBack) compareUsage(ctx context.Context, s Store, bucket string) error {
	before, err := s.Usage(ctx, bucket)
	if err != nil {
		return err
	}
	listed, err := sumListing(ctx, s, bucket)
	if err != nil || listed == before {
		return err
	}
	after, err := s.Usage(ctx, bucket)
	switch {
	case err != nil || listed == after:
		return err
	case after != before:
		return &objects.Error{Kind: objects.KindUnavailable, Op: "usage", Bucket: bucket, Detail: "it keeps changing"}
	}
	return fmt.Errorf("%w: it is %+v, but a listing has %+v", ErrViolation, after, listed)
}

func sumListing(ctx context.Context, s Store, bucket string) (sum objects.Usage, err error) {
	for ask := (objects.ListVersions{Bucket: bucket, Max: pageSize}); ; {
		page, err := s.ListVersions(ctx, ask)
		if err != nil {
			return sum, err
		}
		for _, v := range page.Versions {
			switch {
			case v.IsMarker:
				sum.Markers++
			case v.IsLatest:
				sum.Objects, sum.Bytes = sum.Objects+1, sum.Bytes+v.Size
			default:
				sum.Versions, sum.VersionBytes = sum.Versions+1, sum.VersionBytes+v.Size
			}
		}
		if ask.AfterKey, ask.AfterVersion = page.NextKey, page.NextVersion; page.NextKey == "" {
			return sum, nil
		}
	}
}
