package policy

import (
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	digits  = "0123456789"
	letters = "abcdefghijklmnopqrstuvwxyz"
)

// consistsOf reports whether s is not empty and has only characters of the set.
func consistsOf(s, set string) bool { return s != "" && strings.TrimLeft(s, set) == "" }

func isASCII(s string) bool { return utf8.RuneCountInString(s) == len(s) }

// parseNumber parses a decimal number. It refuses the other forms of ParseFloat, such as NaN.
func parseNumber(s string) (float64, bool) {
	if !consistsOf(s, digits+"+-.") {
		return 0, false
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil
}

// parseBool returns 1 for true and 0 for false.
func parseBool(s string) (float64, bool) {
	if strings.EqualFold(s, "true") {
		return 1, true
	}
	return 0, strings.EqualFold(s, "false")
}

// parseNetwork parses a CIDR range or a single address. IPv4-mapped addresses count as IPv4, so
// that a dual-stack listener does not let a client escape a Deny.
func parseNetwork(s string) (netip.Prefix, bool) {
	if !strings.Contains(s, "/") {
		addr, err := netip.ParseAddr(s)
		addr = addr.Unmap()
		return netip.PrefixFrom(addr, addr.BitLen()), err == nil
	}
	network, err := netip.ParsePrefix(s)
	if network = network.Masked(); network.Addr().Is4In6() {
		network = netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-96)
	}
	return network, err == nil
}

// parseDate returns the Unix time of an epoch value or a date in the W3C profile of ISO 8601.
// A pure package cannot import time.
func parseDate(s string) (float64, bool) {
	if len(s) != len("2006") && consistsOf(s, digits+".") {
		return parseNumber(s)
	}
	d := dateScanner{rest: s}
	year, month, day, seconds, fraction := d.field(4, 1, 9999), 1, 1, 0, 0.0
	if d.skip("-") {
		month = d.field(2, 1, 12)
	}
	if d.skip("-") {
		day = d.field(2, 1, daysBefore(year, month+1)-daysBefore(year, month))
		if d.skip("T") {
			seconds, fraction = d.clock()
			seconds -= d.zone()
		}
	}
	days := daysBefore(year, month) + day - 1 - daysBefore(1970, 1)
	return float64(days)*86400 + float64(seconds) + fraction, !d.failed && d.rest == ""
}

// daysBefore returns the days from March of year 0 to the first of the month, which may be 13.
// Years that start in March end with their leap day.
func daysBefore(year, month int) int {
	if month < 3 {
		year, month = year-1, month+12
	}
	return 365*year + year/4 - year/100 + year/400 + (153*(month-3)+2)/5
}

type dateScanner struct {
	rest   string
	failed bool
}

func (d *dateScanner) skip(prefix string) (found bool) {
	d.rest, found = strings.CutPrefix(d.rest, prefix)
	return found
}

// field reads a number of the given width and range.
func (d *dateScanner) field(width, low, high int) int {
	if len(d.rest) < width || !consistsOf(d.rest[:width], digits) {
		d.failed = true
		return low
	}
	n, _ := strconv.Atoi(d.rest[:width])
	d.rest = d.rest[width:]
	d.failed = d.failed || n < low || n > high
	return n
}

// hoursAndMinutes reads hh:mm or hhmm, and returns seconds.
func (d *dateScanner) hoursAndMinutes() int {
	hours := d.field(2, 0, 23)
	d.skip(":")
	return 3600*hours + 60*d.field(2, 0, 59)
}

func (d *dateScanner) clock() (seconds int, fraction float64) {
	seconds = d.hoursAndMinutes()
	if !d.skip(":") {
		return seconds, 0
	}
	seconds += d.field(2, 0, 59)
	start := d.rest
	if !d.skip(".") {
		return seconds, 0
	}
	d.rest = strings.TrimLeft(d.rest, digits)
	fraction, ok := parseNumber(start[:len(start)-len(d.rest)])
	d.failed = d.failed || !ok
	return seconds, fraction
}

// zone returns the offset from UTC in seconds. A time without a zone is in UTC.
func (d *dateScanner) zone() int {
	switch {
	case d.skip("+"):
		return d.hoursAndMinutes()
	case d.skip("-"):
		return -d.hoursAndMinutes()
	}
	d.skip("Z")
	return 0
}
