// Package fsck checks that the rows, chunks and counts of a running cluster agree with each other.
//
// A Checker runs on one node and asks the replicas for a page at a time. It adds no log entry and holds no snapshot between requests.
// It has four phases. Each has its own argument for why concurrent writes cause no finding:
//
//	compare.go     the members of each index chain have the same rows
//	references.go  the rows of each tablet agree with each other, and each member has the chunks that they name
//	shards.go      in the same phase, each coded chunk has all its shards, and they agree
//	chunks.go      the copies of each chunk are equal and intact, and a row refers to them
//	check.go       the counts of each store match its rows
//
// Before them, the stores read all bytes in the order of their disks (sweep.go, sweeper.go). The phases read only what that leaves in doubt.
// Rows and chunks are compared in the order of the chunk ids (extents.go), so that no object costs a seek.
//
// Reconcile is the first phase for the scrub. Only Reconcile modifies state: it replaces a member that all others contradict.
// verdict.go lets the stores of a chain share one comparison.
//
// protocol.go has the requests, and serve.go answers them from a store. Cluster.Examine carries a request to its replica, and
// tablet.Audit checks the rows of one snapshot. Checksums alone are the subject of store.Store.Verify, which package scrub
// drives, and of store.Check for a closed store.
package fsck
