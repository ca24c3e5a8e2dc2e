package fsck

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
)

// FindMalformed decodes all rows of the tablets whose tail is on a store. It returns a line for each chain with malformed rows.
// It calls pace with the size of each page. An error means that it could not read everything.
func (c *Checker) FindMalformed(ctx context.Context, store chain.StoreID, pace func(bytes int64) error) (lines []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	counts := map[chain.ChainID]int{}
	auditPage := func(t *chain.Tablet, cfg *chain.Config, from []byte) ([]byte, error) {
		reply, err := c.ask(ctx, cfg, cfg.Tail(), Request{Op: OpAudit, Tablet: *t, Rows: tablet.Span{From: from}})
		if err != nil {
			return nil, err
		}
		for _, d := range reply.Audit.Defects {
			if d.Kind == tablet.MalformedRow {
				counts[t.Chain]++
			}
		}
		if err = pace(reply.Audit.Bytes); err != nil {
			cancel()
		}
		return reply.Audit.Next, err
	}
	m := c.cfg.Cluster.Map()
	for _, t := range m.Tablets {
		if cfg := m.Chains[t.Chain]; len(cfg.Serving) > 0 && cfg.Tail().Store == store {
			c.walk(ctx, cursor{start: t.Start, end: t.End}, auditPage)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(counts)) {
		lines = append(lines, fmt.Sprintf("chain %d has rows that cannot be decoded: %d", id, counts[id]))
	}
	return lines, c.uncheckedError()
}
