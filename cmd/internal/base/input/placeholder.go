package input

import "regexp"

var foreignPlaceholder = regexp.MustCompile(`^(?:\$[A-Z_][A-Z0-9_]*|\$\(\w+\)|%[A-Z_][A-Z0-9_]*%|\$?\{\{.*\}\})$`)

// IsForeignPlaceholder reports whether a text is one variable in the syntax of a shell, Kubernetes, Windows or a template.
// NAME must be in upper case, because people choose secrets like $ecret.
func IsForeignPlaceholder(text string) bool { return foreignPlaceholder.MatchString(text) }
