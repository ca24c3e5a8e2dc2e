//go:build compat

package compat

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// document is a Go type that reaches encoding/json.
type document struct {
	Name            string
	Input, Streamed bool
	Fields          map[string]string
}

// Documents are paired by their fields, because their Go names may change. Each needs a successor of its own.
// Otherwise, a large document would hide the loss of a field from a small one.
func TestJSONDocuments(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *tree) {
		var wanted []document
		for _, d := range old.Documents {
			isRepeated := slices.ContainsFunc(wanted, func(w document) bool { return w.Input == d.Input && maps.Equal(w.Fields, d.Fields) })
			if d.Streamed && len(d.Fields) > 0 && !isRepeated {
				wanted = append(wanted, d)
			}
		}
		require.NotEmpty(t, wanted)
		t.Logf("%d documents", len(wanted))
		// The large ones come first, so that a failure names the document that has changed.
		slices.SortStableFunc(wanted, func(a, b document) int { return len(b.Fields) - len(a.Fields) })
		pairs := map[int]document{}
		for _, d := range wanted {
			if !pair(d, pairs, map[int]bool{}) {
				t.Errorf("JSON of %s: %s", d.Name, d.closest(pairs))
			}
		}
	})
}

// pair finds a successor for d among today's documents, and moves earlier pairs if necessary (bipartite matching).
func pair(d document, pairs map[int]document, tried map[int]bool) bool {
	for i, next := range today.Documents {
		if tried[i] || next.Input != d.Input || len(d.losses(next)) > 0 {
			continue
		}
		tried[i] = true
		if other, taken := pairs[i]; !taken || pair(other, pairs, tried) {
			pairs[i] = d
			return true
		}
	}
	return false
}

// losses describes the fields of d that next lacks or has changed.
func (d document) losses(next document) (losses []string) {
	for path, was := range d.Fields {
		is, ok := next.Fields[path]
		if d.Input || strings.HasPrefix(was, "optional ") {
			was, is = strings.TrimPrefix(was, "optional "), strings.TrimPrefix(is, "optional ")
		}
		if !ok {
			losses = append(losses, path+" is gone")
		} else if is != was {
			losses = append(losses, fmt.Sprintf("%s changed from %s to %s", path, was, is))
		}
	}
	slices.Sort(losses)
	return losses
}

// closest describes how the most similar document without a pair differs from d.
func (d document) closest(pairs map[int]document) string {
	text, least := "nothing like it is left", len(d.Fields)
	for i, next := range today.Documents {
		_, taken := pairs[i]
		if losses := d.losses(next); !taken && next.Input == d.Input && len(losses) < least {
			text, least = fmt.Sprintf("in %s, %s", next.Name, strings.Join(losses, ", ")), len(losses)
		}
	}
	return text
}

// isOptional reports whether a field of an object that the tree has printed may be omitted. That takes a struct
// in which the field is optional, and which may have produced the object.
func (t *tree) isOptional(object map[string]any, name string) bool {
	for _, d := range t.Documents {
		for path, kind := range d.Fields {
			if parent, ok := strings.CutSuffix(path, "."+name); ok && strings.HasPrefix(kind, "optional ") && d.mayProduce(parent, object) {
				return true
			}
		}
	}
	return false
}

// mayProduce reports whether an object has all required fields of the struct at a path, and no others than its fields.
func (d document) mayProduce(parent string, object map[string]any) bool {
	matched := 0
	for path, kind := range d.Fields {
		name, ok := strings.CutPrefix(path, parent+".")
		if !ok || strings.ContainsAny(name, ".[") {
			continue
		}
		if _, ok := object[name]; ok {
			matched++
		} else if !strings.HasPrefix(kind, "optional ") {
			return false
		}
	}
	return matched == len(object)
}
