package input

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/xhit/go-str2duration/v2"
)

// unitWord matches a unit of time with the spaces around it. M is none, because it may mean months.
var unitWord = regexp.MustCompile(`[\s\pZ]*(?i:(?P<unit>[nuµμm]s)|(?P<unit>w)(?:eeks?)?|(?P<unit>d)(?:ays?)?|(?P<unit>h)(?:ours?|rs?)?|` +
	`(?P<unit>m)in(?:ute)?s?|(?P<unit>(?-i:m))|(?P<unit>s)(?:ec(?:ond)?s?)?)[\s\pZ]*`)

// ParseDuration is like time.ParseDuration, but also accepts days of 24 hours, weeks, spaces, and the names of units.
func ParseDuration(text string) (time.Duration, error) {
	short := unitWord.ReplaceAllStringFunc(strings.TrimSpace(text), func(word string) string {
		return strings.ToLower(unitWord.ReplaceAllString(word, "$unit"))
	})
	d, err := str2duration.ParseDuration(short)
	if err != nil {
		return 0, errors.New("want a time with its unit, like 25s, 1m30s, 12h, 14d or 2w")
	}
	return d, nil
}

// ParseTime parses a point in time in the forms of ISO 8601, HTTP and date(1). It needs a zone, because the user, the
// server and their logs may each have another one. Names of zones are ambiguous, except for UTC and GMT.
func ParseTime(text string) (time.Time, error) {
	layouts := []string{http.TimeFormat, time.RFC1123Z, "Mon Jan 2 15:04:05 UTC 2006", "20060102T150405Z0700", "2006-01-02 15:04:05 -0700 MST"}
	for _, clock := range []string{"T15:04:05", "T15:04", " 15:04:05", " 15:04"} {
		for _, zone := range []string{"Z07:00", "Z0700", "Z07", "UTC", "GMT"} {
			layouts = append(layouts, time.DateOnly+clock+zone, time.DateOnly+clock+" "+zone)
		}
	}
	text = strings.ToUpper(strings.Join(strings.Fields(text), " "))
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC(), nil
		}
	}
	return time.Time{}, errors.New("want a time with its zone, such as 2026-03-01T12:00:00Z or \"2026-03-01 13:00 +01:00\"")
}
