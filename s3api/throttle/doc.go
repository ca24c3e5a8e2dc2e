// Package throttle limits the rate of writes separately for each of many keys or callers. It only computes waits, and never blocks.
package throttle
