package operator

import (
	"bytes"
	"context"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd"
)

// malformedRows returns the rows that the nodes cannot decode, in order.
func (o *Operator) malformedRows(ctx context.Context, views *status.ClusterView) (out []adminapi.MalformedRow) {
	var rows []objectd.MalformedRow
	for _, v := range views.Nodes {
		rows = append(rows, v.MalformedRows...)
	}
	if len(rows) == 0 {
		return nil
	}
	slices.SortFunc(rows, func(a, b objectd.MalformedRow) int { return bytes.Compare(a.Row, b.Row) })
	rows = slices.CompactFunc(rows, func(a, b objectd.MalformedRow) bool { return bytes.Equal(a.Row, b.Row) })
	names := o.bucketNames(ctx)
	for _, r := range rows[:min(len(rows), adminapi.MaxMalformedRows)] {
		owner, _, _ := tablet.RowOwner(r.Row) // a malformed key has none
		bucket, key := chain.ParseOwnerKey(owner)
		out = append(out, adminapi.MalformedRow{Chain: r.Chain, Bucket: names[bucket], BucketID: status.OptionalID(bucket), Key: key, Error: r.Error})
	}
	return out
}
