package copies

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Facts has the properties of a store by name. Each is the result of one request, so it was true at one moment.
type Facts map[string]string

// maxShown bounds the findings in an error.
const maxShown = 12

// namesOf returns the sorted names that occur in any of the facts.
func namesOf(all ...Facts) []string {
	union := Facts{}
	for _, f := range all {
		maps.Copy(union, f)
	}
	return slices.Sorted(maps.Keys(union))
}

// Diff returns an error that lists how a copy differs from f, or nil.
func (f Facts) Diff(copied Facts) error {
	var found []string
	for _, name := range namesOf(f, copied) {
		if f[name] != copied[name] {
			found = append(found, fmt.Sprintf("%s is %q, want %q", name, copied[name], f[name]))
		}
	}
	return summarize("differences", found)
}

func summarize(what string, found []string) error {
	if len(found) == 0 {
		return nil
	}
	return fmt.Errorf("copies: %d %s:\n%s", len(found), what, strings.Join(found[:min(len(found), maxShown)], "\n"))
}

// Compare returns an error unless an account is equal at two stores. It returns the number of facts at the source.
func Compare(ctx context.Context, source, target Reader) (int, error) {
	want, sourceErr := source.All(ctx)
	got, targetErr := target.All(ctx)
	err := errors.Join(sourceErr, targetErr)
	if err != nil {
		return 0, err
	}
	return len(want), want.Diff(got)
}
