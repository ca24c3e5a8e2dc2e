package sigv4

import (
	"strconv"
	"time"

	"catena/s3api/s3err"
)

func missingDate() error {
	return s3err.NewMessage(s3err.AccessDenied, "AWS authentication requires a valid Date or x-amz-date header")
}

// checkSkew checks that the time of a request is close to ours.
func (v *Verifier) checkSkew(t time.Time) error {
	now := v.cfg.Now()
	if now.Sub(t).Abs() <= v.cfg.MaxSkew {
		return nil
	}
	return s3err.New(s3err.RequestTimeTooSkewed).With("RequestTime", t.Format(dateLayout)).
		With("ServerTime", now.UTC().Format(time.RFC3339)).
		With("MaxAllowedSkewMilliseconds", strconv.FormatInt(v.cfg.MaxSkew.Milliseconds(), 10))
}

// requestTime returns the time in x-amz-date or, if there is none, in Date. timestamp is that time in dateLayout.
func requestTime(r *Request) (t time.Time, timestamp string, ok bool) {
	if v, found := r.Headers.Lookup("x-amz-date"); found {
		t, ok = parseTimestamp(v)
		return t, v, ok
	}
	t, ok = parseDate(r.Headers.Get("date"))
	return t, t.Format(dateLayout), ok
}

// parseDate parses a time in one of the formats of HTTP or in dateLayout. Java writes the day without a leading zero.
func parseDate(s string) (time.Time, bool) {
	for _, layout := range []string{"Mon, 2 Jan 2006 15:04:05 -0700", "Mon, 2 Jan 2006 15:04:05 MST", dateLayout, time.RFC850, time.ANSIC} {
		if t, err := time.Parse(layout, s); err == nil {
			return t.UTC(), true
		}
	}
	return time.Time{}, false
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
