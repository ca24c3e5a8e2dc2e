package cluster

import (
	"context"
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// After a data chain or a coding group was given up, rows still name its lost chunks, beside new ones. Only a read tells them
// apart. A chunk is lost as a whole, so one byte of each shard is enough.

// lossMargin is how much later than a loss an object may be dated that was written before it, because clocks differ.
const lossMargin = tablet.StampAge

// mayBeLost reports whether the bytes of an extent from the given time may have been given up.
func mayBeLost(losses chain.Losses, e *tablet.Extent, modified int64) bool {
	l := losses.Of(e.Chain)
	return l != nil && modified <= l.AtMs+lossMargin
}

// checkLost returns an error of KindDamaged if a range of the object has bytes that were given up. A read calls it before the
// response begins, because it could only break off later.
func (o *object) checkLost(ctx context.Context, off, n int64) error {
	lost, err := o.hasLostBytes(ctx, off, n, eachChunk)
	if err != nil || !lost {
		return err
	}
	row, _, err := o.req.object(ctx, tablet.AskObject{})
	if err != nil || row.Object.Rev != o.row.Object.Rev || row.Object.LayoutGen != o.row.Object.LayoutGen {
		return nil // the chunk may have been released, and the read itself handles that
	}
	return o.req.dataMissing(errGivenUp)
}

// checkLost is object.checkLost for the source of a copy, which would otherwise restart in vain.
func (s *source) checkLost(ctx context.Context, off, n int64) error {
	return (&object{req: s.r, ref: s.ref, row: s.row}).checkLost(ctx, off, n)
}

var (
	errGivenUp = errors.New("data of the object was given up with its chain; see `catena lost`")
	errKeyLost = errors.New("the named key of the object was given up with the system tablet; see `catena lost`")
)

// lossScan is which chunks of an object are probed.
type lossScan int

const (
	eachChunk lossScan = iota
	// firstOfEachChain takes a bounded time for any size. It misses an object only if a stale disk has brought back some of its chunks.
	firstOfEachChain
	// everyChain also probes the chunks on chains that were not given up. It finds those that a forced start has lost.
	everyChain
)

// covers reports whether the scan probes an extent from the given time.
func (s lossScan) covers(losses chain.Losses, e *tablet.Extent, modified int64) bool {
	return s == everyChain || mayBeLost(losses, e, modified)
}

func (o *object) hasLostBytes(ctx context.Context, off, n int64, scan lossScan) (lost bool, err error) {
	losses, row := o.req.c.cfg.Losses(), &o.row.Object
	mayConcern := func(l chain.Loss) bool { return l.Kind.HasChunks() && row.Modified <= l.AtMs+lossMargin }
	if !row.Layout.HasChunks() || scan != everyChain && !slices.ContainsFunc(losses, mayConcern) {
		return false, nil
	}
	var readErr error
	isDone := map[chain.ChainID]bool{}
	err = o.eachPlace(ctx, off, func(p Place) bool {
		if p.Row == nil && scan.covers(losses, &p.Extent, row.Modified) && !isDone[p.Extent.Chain] {
			isDone[p.Extent.Chain] = scan == firstOfEachChain
			from := max(off-p.Offset, 0)
			lost, readErr = o.req.c.prober.isLost(ctx, p.Extent, from, off+n-p.Offset-from)
		}
		return !lost && readErr == nil && p.Offset+p.Size < off+n
	})
	if readErr != nil {
		return false, o.req.readError(readErr)
	}
	return lost, err
}

// LostVersion is a version whose row exists, but which cannot be read since a loss.
type LostVersion struct {
	Key, VersionID string
	Size           int64
	IsLatest       bool
	// LacksKey is set if its named key was lost with the system tablet. Otherwise its bytes are lost.
	LacksKey bool
}

// LostPage has the lost versions among a page of all versions. It can be empty although more follow.
type LostPage struct {
	Versions []LostVersion
	// NextKey and NextVersion are as in objects.VersionPage.
	NextKey, NextVersion string
}

// ListLost checks a page of a bucket's versions. It takes no delimiter.
func (c *Cluster) ListLost(ctx context.Context, l objects.ListVersions) (LostPage, error) {
	return c.listLost(ctx, l, eachChunk)
}

// ListUnreadable is like ListLost, but probes every chunk. So it also finds the versions that lack bytes since a forced start.
func (c *Cluster) ListUnreadable(ctx context.Context, l objects.ListVersions) (LostPage, error) {
	return c.listLost(ctx, l, everyChain)
}

func (c *Cluster) listLost(ctx context.Context, l objects.ListVersions, scan lossScan) (page LostPage, err error) {
	r := c.request("list lost objects", l.Bucket, "")
	page.NextKey, page.NextVersion, err = r.eachVersion(ctx, askRows(l), func(it *tablet.VersionItem) error {
		v, err := r.lostVersion(ctx, it, scan)
		if v != nil {
			page.Versions = append(page.Versions, *v)
		}
		return err
	})
	return page, err
}

// lostVersion returns nil unless a listed version cannot be read since a loss.
func (r *request) lostVersion(ctx context.Context, it *tablet.VersionItem, scan lossScan) (*LostVersion, error) {
	v := &LostVersion{Key: it.Key, VersionID: it.VersionID, Size: it.Row.Size, IsLatest: it.IsLatest}
	lacksBytes, err := r.c.lacksBytes(ctx, r.bucket, it, scan)
	if err == nil && !lacksBytes {
		v.LacksKey, err = r.lacksKey(ctx, it.Row.Meta.Envelope)
	}
	if err != nil || !lacksBytes && !v.LacksKey {
		return nil, err
	}
	return v, nil
}

// LastLoss returns when a chain was last given up, in milliseconds since 1970, or 0. It does not block.
func (c *Cluster) LastLoss() (at int64) {
	for _, l := range c.cfg.Losses() {
		at = max(at, l.AtMs)
	}
	return at
}

// RemoveLost removes a version of a replica despite its lock, if it cannot be read since a loss, and Repair cannot help.
// Otherwise it returns KindLocked. ctx must have an Import.
func (c *Cluster) RemoveLost(ctx context.Context, bucket, key, version string) error {
	r := c.request("remove lost version", bucket, key)
	r.version = version
	defer r.reading.end()
	row, _, err := r.object(ctx, tablet.AskObject{})
	if err != nil {
		return err
	}
	lost, err := r.lostVersion(ctx, &tablet.VersionItem{Key: key, VersionID: version, Row: &row.Object}, firstOfEachChain)
	if err != nil {
		return err
	}
	if lost == nil || !lost.LacksKey && c.cfg.Feature() >= chain.FeatureSwitch {
		return r.statusError(tablet.Locked, objects.Condition{})
	}
	return r.changeImported(ctx, &tablet.DeleteObject{Version: version, Bypass: true, LostRev: row.Object.Rev})
}

// lacksBytes reports whether a listed version has bytes that were given up. It is false if the version is gone by now.
func (c *Cluster) lacksBytes(ctx context.Context, bucket string, it *tablet.VersionItem, scan lossScan) (bool, error) {
	losses := c.cfg.Losses()
	isProbed := func(e tablet.Extent) bool { return scan.covers(losses, &e, it.Row.Modified) }
	l := &it.Row.Layout
	if !l.HasChunks() || l.Kind == tablet.LayoutExtents && !slices.ContainsFunc(l.Extents, isProbed) {
		return false, nil
	}
	r := c.request("list lost objects", bucket, it.Key)
	r.version = it.VersionID
	defer r.reading.end()
	row, ref, err := r.object(ctx, tablet.AskObject{Bytes: true})
	switch kind := objects.KindOf(err); {
	case kind == objects.KindNoSuchKey, kind == objects.KindNoSuchVersion, kind == objects.KindDeleteMarker:
		return false, nil
	case err != nil:
		return false, err
	}
	return (&object{req: r, ref: ref, row: row}).hasLostBytes(ctx, 0, row.Object.Size, scan)
}

// lacksKey reports whether the named key of an envelope, which may be nil, was lost with the system tablet.
func (r *request) lacksKey(ctx context.Context, v *tablet.Envelope) (bool, error) {
	mode := modeOf(v)
	isSystem := func(l chain.Loss) bool { return l.IsSystem() }
	if mode != objects.SSES3 && mode != objects.SSEKMS || !slices.ContainsFunc(r.c.cfg.Losses(), isSystem) {
		return false, nil
	}
	ring := r.c.cfg.Keys()
	if ring == nil {
		return false, r.keyError(errNoKeyring)
	}
	lacks, err := ring.LacksVersion(objects.WithGuard(ctx, nil), v.Key)
	return lacks, r.keyError(err)
}
