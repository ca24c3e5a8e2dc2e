package cluster

import (
	"context"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// LostDeletion is what DeleteLost has done with a version.
type LostDeletion string

// The results of DeleteLost.
const (
	LostDeleted LostDeletion = "deleted"
	// LostNoLonger means that the version can be read, or no longer exists.
	LostNoLonger LostDeletion = "not_lost"
	// LostLocked means that the version stays because of its lock. It is no longer the current one.
	LostLocked LostDeletion = "locked"
	// LostAboveNull means that the version stays, because versioning is suspended, and a delete marker would replace the older null version.
	LostAboveNull LostDeletion = "above_null_version"
)

// DeleteLost deletes a version if it cannot be read since a loss. It bypasses no lock.
//
// An older version must not pass for the lost one. So in a bucket with versions, the current version first gets a delete marker.
// Both commands name the rev that was found lost, so they never affect a new upload.
func (c *Cluster) DeleteLost(ctx context.Context, bucket, key, version string) (LostDeletion, error) {
	r := c.request("delete lost version", bucket, key)
	defer r.reading.end()
	row, ref, err := r.findVersion(ctx, version)
	if row == nil {
		return LostNoLonger, err
	}
	lost, err := r.lostVersion(ctx, &tablet.VersionItem{Key: key, VersionID: version, Row: row}, everyChain)
	if lost == nil {
		return LostNoLonger, err
	}
	if isSuspended := ref.versioned && !ref.keepsVersions; isSuspended {
		isAbove, err := r.isAboveNull(ctx, row)
		if err != nil || isAbove {
			return LostAboveNull, err
		}
	}
	r.account = row.Meta.Owner
	result := LostNoLonger
	for _, id := range []string{"", version} {
		a, err := r.command(ctx, ref, 0, &tablet.DeleteObject{If: tablet.Condition{IfRev: row.Rev}, Version: id})
		switch {
		case err != nil:
			return result, err
		case a.Status == tablet.StatusOK:
			result = LostDeleted
		case a.Status == tablet.Locked:
			return LostLocked, nil
		case a.Status != tablet.NotFound && a.Status != tablet.PreconditionFailed:
			return result, r.statusError(a.Status, objects.Condition{})
		}
	}
	return result, nil
}

// isAboveNull reports whether a version is the current one, and its key also has a null version.
func (r *request) isAboveNull(ctx context.Context, row *tablet.Object) (bool, error) {
	current, _, err := r.findVersion(ctx, "")
	if current == nil || current.Rev != row.Rev {
		return false, err
	}
	null, _, err := r.findVersion(ctx, objects.NullVersion)
	return null != nil && null.Rev != row.Rev, err
}

// findVersion returns the row of a version, or of the current one if id is empty. The row is nil if there is none, or a delete marker.
func (r *request) findVersion(ctx context.Context, id string) (*tablet.Object, bucketRef, error) {
	r.version = id
	row, ref, err := r.object(ctx, tablet.AskObject{})
	switch kind := objects.KindOf(err); {
	case kind == objects.KindNoSuchBucket, kind == objects.KindNoSuchKey, kind == objects.KindNoSuchVersion, kind == objects.KindDeleteMarker:
		return nil, ref, nil
	case err != nil:
		return nil, ref, err
	}
	return &row.Object, ref, nil
}
