package web

import (
	"fmt"
	"html/template"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dustin/go-humanize"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// formats has the template functions that do not depend on the request.
var formats = template.FuncMap{
	"url": URL, "icon": icon, "message": Message, "when": when, "dict": dict, "visible": Visible,
	"size":   func(n any) string { return Size(toInt(n)) },
	"count":  func(n any) string { return humanize.Comma(toInt(n)) },
	"plural": func(n any, noun string) string { return Plural(toInt(n), noun) },
}

func toInt(n any) int64 {
	return reflect.Indirect(reflect.ValueOf(n)).Convert(reflect.TypeFor[int64]()).Int()
}

// Size formats a number of bytes like the commands, with a space before the unit.
func Size(n int64) string {
	s := phrase.FormatSize(n)
	unit := strings.IndexFunc(s, unicode.IsLetter)
	return s[:unit] + " " + s[unit:]
}

// Tone returns the class for the colour of a level.
func Tone(l adminapi.Level) string { return [...]string{"ok", "info", "warn", "bad"}[l] }

// Plural returns a number with a regular noun.
func Plural(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return humanize.Comma(n) + " " + noun
}

// Visible spells out the control characters in a name. They would be invisible, or reverse the text around them.
func Visible(name string) string {
	var b strings.Builder
	for _, r := range name {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// timeLayout is for a browser that runs no scripts.
const timeLayout = "Jan 2, 2006, 15:04 UTC"

// when returns an element that the frame's script converts to the browser's time zone.
func when(t time.Time) template.HTML {
	if t = t.UTC(); t.IsZero() {
		return "–"
	}
	return template.HTML(fmt.Sprintf(`<time datetime="%s" data-local>%s</time>`, t.Format(time.RFC3339), t.Format(timeLayout)))
}

func dict(pairs ...any) map[string]any {
	m := map[string]any{}
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i].(string)] = pairs[i+1]
	}
	return m
}
