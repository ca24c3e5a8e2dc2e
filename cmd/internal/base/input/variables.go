package input

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Env has the environment variables, as os.Environ returns them.
type Env []string

// Get returns the value of a variable, or "".
func (e Env) Get(name string) (value string) {
	for _, kv := range e {
		if v, ok := strings.CutPrefix(kv, name+"="); ok {
			value = v
		}
	}
	return value
}

// variable matches ${NAME...}, also if a second $ escapes it. No other $ is special, because secrets may contain one.
var variable = regexp.MustCompile(`\$?\$\{([A-Za-z_]\w*)([^}]*)\}`)

// maxInserted limits what the variables add to one text, which could name a large one many times.
const maxInserted = 1 << 20

// HasVariable reports whether Expand would change or refuse a text.
func HasVariable(text string) bool { return variable.MatchString(text) }

// Escape returns the text that Expand turns into the given one.
func Escape(text string) string { return variable.ReplaceAllString(text, "$$$0") }

// Expand replaces ${NAME} and ${NAME:-DEFAULT}, and $${NAME} by ${NAME}. A variable that is unset or empty needs a default.
func (e Env) Expand(text string) (expanded string, err error) {
	inserted := 0
	expanded = variable.ReplaceAllStringFunc(text, func(match string) string {
		if match[1] == '$' {
			return match[1:]
		}
		m := variable.FindStringSubmatch(match)
		fallback, hasFallback := strings.CutPrefix(m[2], ":-")
		value := e.Get(m[1])
		inserted += len(value)
		switch {
		case inserted > maxInserted:
			err = fmt.Errorf("the variables have more than %s together", Size(maxInserted))
			return ""
		case m[2] != "" && !hasFallback, strings.Contains(fallback, "${"):
			err = errors.New("want ${NAME} or ${NAME:-DEFAULT}, or $${ for a literal ${")
		case value == "" && !hasFallback:
			err = fmt.Errorf("environment variable %s is not set; set it, or write $${ for a literal ${", m[1])
		}
		return cmp.Or(value, fallback)
	})
	return expanded, err
}
