// Package history records the operations of concurrent clients on small groups of keys, and checks
// with porcupine that they are linearizable. Each key is a register. A listing reads all registers of
// its group at one instant, as a page does for the keys of one tablet.
package history
