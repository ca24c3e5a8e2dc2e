// Package redundancy counts what is below the replication factor, and estimates when the planned copies end.
//
// It only computes. The masters say which replicas belong to each chain, and the nodes say what each replica holds.
// Stores keep these counts up to date with every record, so nothing is scanned for a request. The section "Copies" of
// docs/reference/admin-api.md defines the results.
package redundancy
