package main

import (
	"bytes"
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin"
	"catena/objectd"
)

// malformedRows returns the rows that the nodes cannot decode, in order.
func (o *operator) malformedRows(ctx context.Context, views *clusterView) (out []admin.MalformedRow) {
	var rows []objectd.MalformedRow
	for _, v := range views.nodes {
		rows = append(rows, v.MalformedRows...)
	}
	if len(rows) == 0 {
		return nil
	}
	slices.SortFunc(rows, func(a, b objectd.MalformedRow) int { return bytes.Compare(a.Row, b.Row) })
	rows = slices.CompactFunc(rows, func(a, b objectd.MalformedRow) bool { return bytes.Equal(a.Row, b.Row) })
	names := o.bucketNames(ctx)
	for _, r := range rows[:min(len(rows), admin.MaxMalformedRows)] {
		owner, _, _ := tablet.RowOwner(r.Row) // a malformed key has none
		bucket, key := chain.ParseOwnerKey(owner)
		out = append(out, admin.MalformedRow{Chain: r.Chain, Bucket: names[bucket], BucketID: optionalID(bucket), Key: key, Error: r.Error})
	}
	return out
}

func malformedRowsGauge(node *objectd.Node) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "catena_node_malformed_rows",
		Help: "Rows of the index that this node has failed to decode, up to 100 for each tablet. Requests that need them fail.",
	}, func() float64 { return float64(len(node.MalformedRows())) })
}
