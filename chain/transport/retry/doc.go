// Package retry sleeps until a context ends, computes exponential backoff, and repeats attempts that fail temporarily.
//
// It uses only the timers of package time, so it follows the fake clock of package synctest.
package retry
