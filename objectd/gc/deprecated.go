package gc

import "context"

// deprecatedMetricPrefix gives each metric a second name, which existing dashboards and alerts use.
const deprecatedMetricPrefix = "catena_gc_"

// Orphans is a former name.
//
// Deprecated: use RemoveOrphans.
func (w *Worker) Orphans(ctx context.Context) (removed int, err error) { return w.RemoveOrphans(ctx) }
