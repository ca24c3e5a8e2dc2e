package gc

// deprecatedMetricPrefix gives each metric a second name, which existing dashboards and alerts use.
const deprecatedMetricPrefix = "catena_gc_"
