// Package gauge derives Prometheus gauges from a report when they are scraped.
package gauge
