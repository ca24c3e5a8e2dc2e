// Package scrub reads everything on a store again on a schedule, so that damage is found while other copies are intact.
//
// A Scrubber decides only when to read. The store verifies (store.Store.Verify), and damage takes the same repair paths as
// damage that a client's read finds. docs/reference/recovery.md#the-scrub describes the schedule.
package scrub
