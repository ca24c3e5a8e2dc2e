package sigv4

import "time"

// requestTime returns the time in x-amz-date or, if there is none, in Date. timestamp is that time in dateLayout.
func requestTime(r *Request) (t time.Time, timestamp string, ok bool) {
	if v, found := r.Headers.Lookup("x-amz-date"); found {
		t, ok = parseTimestamp(v)
		return t, v, ok
	}
	date := r.Headers.Get("date")
	for _, layout := range []string{time.RFC1123, dateLayout, time.RFC1123Z, time.RFC850, time.ANSIC} {
		if t, err := time.Parse(layout, date); err == nil {
			return t.UTC(), t.UTC().Format(dateLayout), true
		}
	}
	return time.Time{}, "", false
}

// parseTimestamp parses a time in dateLayout, without fractions of a second. It converts the text to RFC 3339, which package time parses several times
// faster than any other layout.
func parseTimestamp(s string) (time.Time, bool) {
	if len(s) != len(dateLayout) {
		return time.Time{}, false
	}
	t, err := time.Parse(time.RFC3339, s[:4]+"-"+s[4:6]+"-"+s[6:11]+":"+s[11:13]+":"+s[13:])
	return t, err == nil
}

// validDate reports whether s is a date of the form YYYYMMDD.
func validDate(s string) bool {
	_, ok := parseTimestamp(s + "T000000Z")
	return ok
}
