// Package recovery plans how a server goes on with the disks and hosts that are left. [Choose] selects the way.
//
// [Inspect] reads a stopped node's disks, asks the other nodes, and changes nothing. It builds the state that the masters would
// have after the recovery, to learn what would be lost. The resulting [Plan] takes the place of a backup: the next start
// runs a restore of the masters with it, which asks all stores again and applies the operator's orders.
//
// Package backup stores a plan, and package datadir records the new history. master/DESIGN.md has the rules.
package recovery
