package s3err

import (
	"regexp"
	"strings"
)

var customerKey = regexp.MustCompile(`(?i)(-customer-key[:=])[^&\n]*`)

// HideKeys removes the keys of SSE-C from header lines or a query that an error repeats. Clients log their errors.
func HideKeys(text string) string {
	if !strings.Contains(strings.ToLower(text), "-customer-key") { // much faster, and anybody can cause errors
		return text
	}
	return customerKey.ReplaceAllString(text, "$1(hidden)")
}
