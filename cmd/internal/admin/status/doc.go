// Package status computes the status of a cluster, advises the operator, and prints both. It has no I/O of its own.
//
// Each node reports a NodeView. Merge combines the views with the masters' status into an adminapi.Status, and adds the advice
// from tables of conditions, which begin at storeAdvice. Print turns an adminapi.Status into the full report, with a file for each section.
// OverviewOf explains it in plain words, with one finding for each cause. A warning that can cost data must be in both.
// health.go and needed.go judge whether the cluster is healthy, and whether it still needs a store or a node.
package status
