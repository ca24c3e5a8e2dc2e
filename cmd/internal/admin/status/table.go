package status

import (
	"slices"
	"strings"
)

// table maps conditions to advice. F has the facts. The order of the rows is their precedence.
type table[F any] []row[F]

type row[F any] struct {
	name string
	when func(F) bool
	// say may return "" if there is nothing to advise.
	say func(F) string
}

// otherwise is the condition of a last row.
func otherwise[F any](F) bool { return true }

func nothing[F any](F) string { return "" }

// match returns the first row that applies. The last row must always apply.
func (t table[F]) match(facts F) row[F] {
	return t[slices.IndexFunc(t, func(r row[F]) bool { return r.when(facts) })]
}

// first returns the advice of the first row that applies.
func (t table[F]) first(facts F) string { return t.match(facts).say(facts) }

// all returns the advice of all rows that apply.
func (t table[F]) all(facts F) string {
	var parts []string
	for _, r := range t {
		if r.when(facts) {
			parts = append(parts, r.say(facts))
		}
	}
	return joinAdvice(parts...)
}

// joinAdvice joins pieces of advice, the most urgent first. Any can be empty.
func joinAdvice(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "; ")
}
