// Package retry sleeps until a context ends, computes exponential backoff, repeats attempts that fail temporarily, and paces work.
//
// It uses only the timers of package time, so it follows the fake clock of package synctest.
package retry
