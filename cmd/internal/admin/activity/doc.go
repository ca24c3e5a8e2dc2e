// Package activity records what a gateway serves: a History of the last day for graphs, and single requests for those who
// watch a Tracer. Both are in memory. Package operator merges those of all gateways.
package activity
