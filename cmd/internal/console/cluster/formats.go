package cluster

import (
	"html/template"
	"regexp"
	"strings"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/web"
)

var formats = template.FuncMap{
	"join": strings.Join, "prose": prose, "lines": lines, "percent": percent, "latency": phrase.Latency, "aboutTime": phrase.AboutTime,
	"nodeState": status.HostCondition, "nodeLevel": status.NodeLevel, "encryptionText": status.EncryptionText,
	"tone": web.Tone, "buttonFor": buttonFor,
	"sign": func(l status.Level) string { return [...]string{"check", "info", "alert", "alert"}[l] },
	"sum":  func(a, b int64) int64 { return a + b },
}

var (
	// label is what a heading of the page already says.
	label = regexp.MustCompile(`^(data|copies|encryption|note): `)
	// opening matches a word, or words in capitals. It does not match a path, or a name with digits.
	opening   = regexp.MustCompile(`^([a-z]+[:,]?|[A-Z][A-Z ]+[:,]) `)
	command   = regexp.MustCompile("`([^`<]+)`")
	size      = regexp.MustCompile(`([ (][\d.]+)(([KMGTPE]i)?B)\b`)
	timestamp = regexp.MustCompile(` (\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)`)
	manual    = regexp.MustCompile(`docs/[-a-z/]+\.md(#[-a-z]+)?`)
)

func linkToManual(path string) string { return `<a href="` + web.ManualURL(path) + `">the manual</a>` }

// prose formats a line of the commands' output for a page. Commands keep their spelling, and so does a line that quotes a key.
func prose(line string) template.HTML {
	text := template.HTMLEscapeString(phrase.Printable(line, ""))
	if strings.Contains(line, `"`) {
		return template.HTML(text)
	}
	text = opening.ReplaceAllStringFunc(label.ReplaceAllString(text, ""), func(s string) string { return strings.ToUpper(s[:1]) + strings.ToLower(s[1:]) })
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = timestamp.ReplaceAllString(size.ReplaceAllString(parts[i], "$1 $2"), ` <time datetime="$1" data-local>$1</time>`)
		parts[i] = manual.ReplaceAllStringFunc(parts[i], linkToManual)
	}
	return template.HTML(command.ReplaceAllString(strings.Join(parts, "`"), "<code>$1</code>"))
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
