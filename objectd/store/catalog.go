package store

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/segment"
)

const (
	// saveCatalogEvery limits the headers that a start reads after a crash to those that were written in this time.
	saveCatalogEvery = 10 * time.Second
	// headersPerSecond is the pace at which a store verifies the headers that its start has not read. Each costs a seek.
	headersPerSecond = 4
)

// SetFeature tells the store the active feature level of its cluster. It never waits for the disk.
func (s *Store) SetFeature(level uint32) { s.catalog.feature.Store(level) }

// catalogKeeper decides when a store gets a catalog of its segments, and keeps that up to date.
type catalogKeeper struct {
	dir    *directory.Dir
	segs   *segment.Dir
	status *status
	// minSegments is Config.catalogFrom.
	minSegments int
	// feature is the level from SetFeature.
	feature atomic.Uint32
}

// run saves the catalog from time to time, until the store fails or quit is closed.
func (k *catalogKeeper) run(quit <-chan struct{}) {
	for k.status.pause(saveCatalogEvery, quit) {
		k.save()
	}
}

// save updates the catalog of the segments. A store gets one once it is large and no older release may open it.
// Errors fail the store, unless the disk is full. Calls must not overlap.
func (k *catalogKeeper) save() {
	if !k.dir.Identity.HasCatalog() {
		n, _ := k.segs.Count()
		if k.feature.Load() < chain.FeatureCatalog || n[segment.Free]+n[segment.Record]+n[segment.Chunk] < k.minSegments {
			return
		}
		err := removeCatalog(k.dir) // nothing has kept it up to date
		if err == nil {
			err = k.dir.Identity.MarkCatalog()
		}
		if err != nil {
			_ = k.status.ioError("create catalog", err)
			return
		}
	}
	_ = k.segs.SaveCatalog()
}

// mayBlameCatalog reports whether a wrong catalog may have caused an error of open. Only the headers can prove damage.
func (s *Store) mayBlameCatalog(err error) bool {
	return errors.Is(err, ErrDamaged) && s.Failed() == nil && s.segs != nil && s.segs.ReliesOnCatalog()
}

// releaseWithoutCatalog ends an attempt to open the store, so that the next one reads every header.
func (s *Store) releaseWithoutCatalog(cause error) error {
	s.cfg.Logger.Warn("segments may differ from their catalog; reading all headers", slog.Any("err", cause))
	s.status.closing.Store(true)
	return errors.Join(s.segs.DistrustCatalog(), s.release())
}

// verifyUnreadHeaders slowly makes up for the checks that the catalog has spared the start.
func (s *Store) verifyUnreadHeaders(quit <-chan struct{}) {
	v := verifier{s: s}
	for more := s.segs.ReliesOnCatalog(); more && s.status.pause(time.Second, quit); {
		if !s.cfg.Idle.IsAwake() { // all headers can take hours, which would keep the disk from sleeping
			continue
		}
		var err error
		more, err = v.verifyNextHeaders(headersPerSecond)
		more = more || err != nil // the store fails if the cause lasts
	}
}

func removeCatalog(dir *directory.Dir) error { return segment.RemoveCatalog(dir.FS, dir.Join(segDir)) }
