package notifyconf

import (
	"fmt"
	"regexp"
	"strings"

	"catena/cmd/internal/events/target"
)

var (
	entryKey = regexp.MustCompile(`^([a-z_]{1,40})(?::([^\s=]{1,200}))?$`)
	// nextKey matches the start of a pair within a line.
	nextKey = regexp.MustCompile(`(?:^|\s+)([a-z_]{1,40})=`)
	quoted  = regexp.MustCompile(`^(?:"(.*?)"|'(.*?)')(?:\s|$)`)
)

// ParseKey parses the first word of a line, such as notify_webhook:primary.
func ParseKey(word string) (Entry, error) {
	m := entryKey.FindStringSubmatch(word)
	if m == nil {
		return Entry{}, fmt.Errorf("want SUBSYSTEM or SUBSYSTEM:NAME first, such as %swebhook:primary", subsystemPrefix)
	}
	e := Entry{Subsystem: m[1], Name: m[2], Values: map[string]string{}}
	if e.Name == "" {
		e.Name = DefaultName
	}
	return e, nil
}

// Lines returns the lines of a configuration that are neither empty nor comments.
func Lines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}

// ParseLine parses a line such as `notify_webhook:primary endpoint=URL comment="two words"`.
func ParseLine(line string) (Entry, error) {
	first, rest, _ := strings.Cut(line, " ")
	e, err := ParseKey(first)
	if err != nil {
		return Entry{}, err
	}
	for rest = strings.TrimSpace(rest); rest != ""; rest = strings.TrimSpace(rest) {
		m := nextKey.FindStringSubmatchIndex(rest)
		if m == nil || m[0] != 0 {
			return Entry{}, fmt.Errorf("%s: want KEY=VALUE after it", e)
		}
		key := rest[m[2]:m[3]]
		e.Values[key], rest = e.cutValue(key, rest[m[1]:])
	}
	return e, nil
}

// cutValue returns the value at the start of a text. mc joins its arguments without quotes, so a value can have spaces, and
// ends where the next pair begins.
func (e Entry) cutValue(key, text string) (value, rest string) {
	if m := quoted.FindStringSubmatch(text); m != nil {
		return m[1] + m[2], text[len(m[0]):]
	}
	kind, _ := e.Kind() // an unknown kind has no options
	for _, m := range nextKey.FindAllStringSubmatchIndex(text, -1) {
		next := text[m[2]:m[3]]
		_, isKnown := findOption(kind, next)
		// The second word of a token, as in "Basic abc=", can look like a pair.
		isToken := key == "auth_token" && !isKnown && next != EnableKey && isPadding(text[m[1]:])
		if m[0] != m[2] && !isToken {
			return text[:m[0]], text[m[0]:]
		}
	}
	return text, ""
}

// isPadding reports whether the first word of a text has only the padding of base64.
func isPadding(text string) bool {
	word, _, _ := strings.Cut(text, " ")
	return strings.Trim(word, "=") == ""
}

// Format returns the line for a target, with all options that have an effect. It omits secrets, and hides most of a URL.
func Format(t target.Target) string {
	words := []string{Entry{Subsystem: Subsystem(t.Kind), Name: t.Name}.String()}
	if len(t.Options) == 0 {
		words = append(words, EnableKey+"=off")
	}
	shown := t.Redacted()
	for _, o := range target.Options(t.Kind) {
		if o.IsSecret || o.IsIgnored {
			continue
		}
		value := shown.Text(o.Name)
		if strings.Contains(value, " ") {
			value = `"` + value + `"`
		}
		words = append(words, o.Name+"="+value)
	}
	return strings.Join(words, " ")
}
