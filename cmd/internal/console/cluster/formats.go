package cluster

import (
	"html/template"
	"regexp"
	"strings"

	"catena/cmd/internal/phrase"
	"catena/cmd/internal/status"
)

var formats = template.FuncMap{
	"prose": prose, "lines": lines, "percent": percent, "latency": phrase.Latency,
	"location": status.Location, "nodeState": status.NodeState, "nodeLevel": status.NodeLevel,
	"tone": func(l status.Level) string { return [...]string{"ok", "info", "warn", "bad"}[l] },
	"sign": func(l status.Level) string { return [...]string{"check", "info", "alert", "alert"}[l] },
	"sum":  func(a, b int64) int64 { return a + b },
}

var (
	command = regexp.MustCompile("`([^`]+)`")
	// firstWord does not match a path, or a name with digits.
	firstWord = regexp.MustCompile(`^[a-z]+[:,]? `)
)

// prose formats a line of the commands' output as a sentence, with its commands as code.
func prose(line string) template.HTML {
	if firstWord.MatchString(line) {
		line = strings.ToUpper(line[:1]) + line[1:]
	}
	return template.HTML(command.ReplaceAllString(template.HTMLEscapeString(phrase.Printable(line, "")), "<code>$1</code>"))
}

func lines(text string) (out []string) {
	for line := range strings.Lines(text) {
		out = append(out, strings.TrimSpace(line))
	}
	return out
}

// percent rounds down, so that only what is complete shows as 100.
func percent(part, whole int64) int {
	if whole <= 0 {
		return 0
	}
	return int(100 * float64(part) / float64(whole))
}
