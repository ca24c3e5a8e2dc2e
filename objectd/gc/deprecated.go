package gc

import "context"

// deprecatedMetricPrefix begins the second name of each metric, which existing dashboards and alerts use.
const deprecatedMetricPrefix = "catena_gc_"

// Orphans is a former name.
//
// Deprecated: use RemoveOrphans.
func (w *Worker) Orphans(ctx context.Context) (removed int, err error) { return w.RemoveOrphans(ctx) }
