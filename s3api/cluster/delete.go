package cluster

import (
	"context"

	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/quota"
	"catena/s3api/s3err"
)

// Delete implements objects.Backend.
func (c *Cluster) Delete(ctx context.Context, d objects.Delete) (objects.Deleted, error) {
	r := c.request("delete", d.Bucket, d.Key)
	r.account, r.version = d.Owner, d.Version
	ref, err := r.lookup(ctx)
	if err != nil {
		return objects.Deleted{}, err
	}
	if err := chargeMarkers(ctx, ref, d); err != nil {
		return objects.Deleted{}, err
	}
	a, err := r.command(ctx, ref, 0, &tablet.DeleteObject{If: conditionToRow(d.If), Version: d.Version, Bypass: d.Bypass})
	if err != nil {
		return objects.Deleted{}, err
	}
	out := r.deleted(&d, tablet.KeyAnswer{Status: a.Status, Existed: a.Existed, Marker: a.Marker}, a.VersionID)
	return out, out.Err
}

// chargeMarkers charges the request's quotas for the delete markers that it adds.
func chargeMarkers(ctx context.Context, ref bucketRef, keys ...objects.Delete) error {
	n := 0
	for i := range keys {
		if ref.versioned && keys[i].Version == "" {
			n++
		}
	}
	return quota.FromContext(ctx).ChargeMarkers(ctx, n)
}

// deleted returns the result of a delete. markerID is the id of the markers that its entry added.
func (r *request) deleted(d *objects.Delete, a tablet.KeyAnswer, markerID string) objects.Deleted {
	out := objects.Deleted{Existed: a.Existed, Marker: a.Marker, VersionID: d.Version, Err: r.statusError(a.Status, d.If)}
	if a.Marker && d.Version == "" {
		out.VersionID = markerID
	}
	return out
}

// DeleteMany implements objects.Backend. It sends one command to each tablet that owns some of the keys, and more if the
// changes do not fit into one entry. A temporary error fails the whole call. Repeating it can add further delete markers.
func (c *Cluster) DeleteMany(ctx context.Context, bucket string, keys []objects.Delete) ([]objects.Deleted, error) {
	r := c.request("delete many", bucket, "")
	ref, err := r.lookup(ctx)
	if err != nil {
		return nil, err
	}
	if err := chargeMarkers(ctx, ref, keys...); err != nil {
		return nil, err
	}
	results := make([]objects.Deleted, len(keys))
	left := make([]int, len(keys))
	for i := range left {
		left[i] = i
	}
	for len(left) > 0 {
		if err := r.yield(ctx); err != nil {
			return nil, err
		}
		n := min(len(left), tablet.MaxDeleteKeys)
		if r.versioned { // known after the first command
			n = beforeSecondMarker(keys, left[:n])
		}
		rest, err := r.deleteSome(ctx, ref, keys, left[:n], results)
		if refusal, ok := err.(*s3err.Error); ok && refusal.Status < 500 && len(left) < len(keys) {
			// The Guard has stopped the request. The client will not retry, so it must learn what was deleted.
			for _, i := range left {
				results[i].Err = refusal
			}
			break
		}
		if err != nil {
			return nil, err
		}
		left = append(rest, left[n:]...)
	}
	return results, nil
}

// beforeSecondMarker returns how many of the deletes precede the first one that adds a second marker to a key. An entry cannot
// take that delete or any later one, and sending them with each command would have quadratic cost.
func beforeSecondMarker(keys []objects.Delete, which []int) int {
	marked := map[string]bool{}
	for n, i := range which {
		if d := &keys[i]; d.Version == "" {
			if marked[d.Key] {
				return n
			}
			marked[d.Key] = true
		}
	}
	return len(which)
}

// deleteSome sends one command to the tablet of the first key, and returns the keys that it left.
func (r *request) deleteSome(ctx context.Context, ref bucketRef, keys []objects.Delete, which []int, results []objects.Deleted) (rest []int, err error) {
	r.key, r.account = keys[which[0]].Key, keys[which[0]].Owner
	act := &tablet.DeleteMany{}
	for _, i := range which {
		d := &keys[i]
		act.Keys = append(act.Keys, tablet.DeleteKey{Key: d.Key, If: conditionToRow(d.If), Version: d.Version, Bypass: d.Bypass})
	}
	a, err := r.command(ctx, ref, 0, act)
	if err != nil {
		return nil, err
	}
	if a.Status != tablet.StatusOK || len(a.Keys) != len(which) || a.Keys[0].Status.Refused() {
		return nil, r.fail(objects.KindInternal, "", errUnexpected(a.Status))
	}
	for n, i := range which {
		if a.Keys[n].Status.Refused() {
			rest = append(rest, i)
			continue
		}
		one := &request{c: r.c, op: r.op, bucket: r.bucket, key: keys[i].Key, version: keys[i].Version}
		results[i] = one.deleted(&keys[i], a.Keys[n], a.VersionID)
	}
	return rest, nil
}
