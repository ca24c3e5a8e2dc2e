package phrase

import (
	"strconv"
	"time"
)

// Latency formats a duration in milliseconds or seconds, with at most three significant digits.
func Latency(d time.Duration) string {
	value, unit := float64(d.Round(10*time.Microsecond))/float64(time.Millisecond), " ms"
	if d >= time.Second {
		value, unit = d.Seconds(), " s"
	}
	return Rounded(value) + unit
}

// Rounded formats a number with at most three significant digits, and without an exponent.
func Rounded(v float64) string {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64) // a formatted number parses
	return strconv.FormatFloat(v, 'f', -1, 64)
}
