package cluster

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// This file marks existing versions for conversion. s3api/conversion then moves their bytes.

// SetStorageClass requests a class for a version, or for the current one if version is empty. It reports whether that has changed
// the code that the version should have. The version keeps its id, times, ETag and locks.
func (c *Cluster) SetStorageClass(ctx context.Context, bucket, key, version, class string) (changed bool, err error) {
	r := c.request("set storage class", bucket, key)
	r.version = version
	if !c.cfg.Coding().IsEnabled() {
		return false, r.errNoCode()
	}
	rec, err := r.activeRecord(ctx)
	if err != nil {
		return false, err
	}
	r.chooseCode(refOf(rec), class)
	switch a, err := r.command(ctx, refOf(rec), 0, &tablet.SetCode{Version: version, Code: r.code, MinCoded: r.minCoded}); {
	case err != nil:
		return false, err
	case a.Status == tablet.IsDeleteMarker:
		return false, r.markerError(&tablet.Marker{VersionID: a.VersionID, Modified: a.Modified})
	default:
		return a.Status == tablet.StatusOK && !a.Existed, r.statusError(a.Status, objects.Condition{})
	}
}

// ClassPage is the result of MarkVersions. It does not count delete markers, or versions that were deleted meanwhile.
type ClassPage struct {
	// Marked counts the versions that now wait for conversion. Unchanged counts those that already had the code, or were
	// waiting for it. Small counts the replicated ones below the bound.
	Marked, Unchanged, Small tablet.Tally
	// NextKey and NextVersion are as in objects.VersionPage.
	NextKey, NextVersion string
}

// parallelSetCodes limits the number of concurrent commands for one page. They share syncs, but also delay the writes of clients.
const parallelSetCodes = 16

// MarkVersions calls SetStorageClass for a page of versions. It skips small ones, which are replicated in any class.
// After an error, some versions may be marked, and the page can be repeated.
func (c *Cluster) MarkVersions(ctx context.Context, l objects.ListVersions, class string) (ClassPage, error) {
	if !c.cfg.Coding().IsEnabled() {
		return ClassPage{}, c.request("mark versions", l.Bucket, "").errNoCode()
	}
	page, err := c.ListVersions(ctx, l)
	if err != nil {
		return ClassPage{}, err
	}
	out := ClassPage{NextKey: page.NextKey, NextVersion: page.NextVersion}
	var mu sync.Mutex
	count := func(t *tablet.Tally, size int64) {
		mu.Lock()
		defer mu.Unlock()
		t.Objects, t.Bytes = t.Objects+1, t.Bytes+size
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelSetCodes)
	for _, v := range page.Versions {
		switch {
		case v.IsMarker:
		case v.Size < chain.LowestBound:
			count(&out.Small, v.Size)
		default:
			g.Go(func() error {
				isSmall, err := c.isSmall(ctx, l.Bucket, v.Key, v.VersionID, v.Size)
				if err != nil {
					return err
				}
				if isSmall {
					count(&out.Small, v.Size)
					return nil
				}
				switch changed, err := c.SetStorageClass(ctx, l.Bucket, v.Key, v.VersionID, class); {
				case changed:
					count(&out.Marked, v.Size)
				case err == nil:
					count(&out.Unchanged, v.Size)
				case objects.KindOf(err) != objects.KindNoSuchVersion && objects.KindOf(err) != objects.KindDeleteMarker:
					return err
				}
				return nil
			})
		}
	}
	err = g.Wait()
	return out, err
}

// isSmall reports whether a version is replicated, and too small to be coded. One below the cluster's bound may have been coded under
// an earlier bound, which only its row shows.
func (c *Cluster) isSmall(ctx context.Context, bucket, key, version string, size int64) (bool, error) {
	if size >= c.cfg.Coding().MinCoded.Bytes() {
		return false, nil
	}
	res, _, err := c.request("mark versions", bucket, key).query(ctx, tablet.Query{Key: key, Ask: tablet.AskObject{Version: version}})
	if err != nil || res.Object == nil {
		return false, err
	}
	o := &res.Object.Object
	return o.Unconverted == 0 && (o.Meta.Code.IsZero() || o.Size < o.Meta.MinCoded.Bytes()), nil
}
