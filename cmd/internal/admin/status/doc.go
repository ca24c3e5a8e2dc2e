// Package status computes the status of a cluster, advises the operator, and prints both. It has no I/O of its own.
//
// Each node reports a NodeView. Merge combines the views with the masters' status into the facts of an adminapi.Status.
// Diagnose draws one Finding for each cause from these facts, in the files findings*.go and advice*.go. No other code gives advice in a status:
// the plain text, the full report, the console and the exit code of `catena status --wait` all begin with FindingsOf.
package status
