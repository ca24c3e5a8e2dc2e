package operator

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/conversion"
)

// leavingOf merges the reports of the nodes. It returns nil unless a code is being left.
func leavingOf(coding chain.Coding, views *status.ClusterView) *adminapi.Leaving {
	if len(coding.Leaving) == 0 {
		return nil
	}
	out := &adminapi.Leaving{Codes: coding.Leaving}
	var newest conversion.Report
	for _, id := range slices.SortedFunc(maps.Keys(views.Nodes), func(a, b chain.NodeID) int { return bytes.Compare(a[:], b[:]) }) {
		r := views.Nodes[id].Leaving
		if r == nil {
			continue
		}
		// The count of an earlier change says nothing about this one.
		if left := r.Remainder; left != nil && left.Fence == coding.Fence && (newest.Remainder == nil || left.At.After(newest.Remainder.At)) {
			newest = *r
		}
		for _, f := range r.Failures {
			out.Unreadable = append(out.Unreadable, adminapi.UnconvertedVersion{
				Bucket: f.Bucket, Key: f.Key, Version: phrase.Printable(f.Version, ""), IsKept: f.IsKept, Error: phrase.Printable(f.Error, ""),
			})
		}
		if s := r.Shortage; s != nil {
			out.Room = &adminapi.LackOfRoom{Store: s.Store.String(), Free: s.Free, Needed: s.Needed}
		}
	}
	left := cmp.Or(newest.Remainder, &conversion.Remainder{})
	out.CountedAt, out.Versions, out.OldChunksUntil = left.At.UTC(), adminapi.Tally(left.Versions), newest.ReleasedBy.UTC()
	out.AwaitsLoss, out.Error = left.AwaitsLoss, phrase.Printable(left.Error, "")
	for _, bucket := range slices.Sorted(maps.Keys(left.Uploads)) {
		out.Uploads = append(out.Uploads, adminapi.OpenUploads{Bucket: bucket, Count: left.Uploads[bucket]})
	}
	if !left.Released.IsZero() { // the old chunks may make the room
		out.Room = nil
	}
	return out
}
