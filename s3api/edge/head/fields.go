package head

import (
	"slices"
	"strings"
)

// Field is a header line. The name is in lower case. The value has no surrounding white space and
// is otherwise unchanged.
type Field struct {
	Name  string
	Value string
}

// Fields are the header lines of a request in their original order. Repeated names have separate
// entries. All methods expect names in lower case.
type Fields []Field

// Get returns the first value of name, or "".
func (f Fields) Get(name string) string {
	v, _ := f.Lookup(name)
	return v
}

// Lookup returns the first value of name, and whether there is one.
func (f Fields) Lookup(name string) (string, bool) {
	for i := range f {
		if f[i].Name == name {
			return f[i].Value, true
		}
	}
	return "", false
}

// Has reports whether there is a line with this name, even an empty one.
func (f Fields) Has(name string) bool {
	_, ok := f.Lookup(name)
	return ok
}

// Count returns the number of lines with this name.
func (f Fields) Count(name string) int {
	n := 0
	for i := range f {
		if f[i].Name == name {
			n++
		}
	}
	return n
}

// Joined returns all values of name separated by commas, as defined in RFC 9110 section 5.3 and
// used in the canonical form for signatures.
func (f Fields) Joined(name string) string {
	first, n := "", 0
	for i := range f {
		if f[i].Name == name {
			if n == 0 {
				first = f[i].Value
			}
			n++
		}
	}
	if n < 2 {
		return first
	}
	vals := make([]string, 0, n)
	for i := range f {
		if f[i].Name == name {
			vals = append(vals, f[i].Value)
		}
	}
	return strings.Join(vals, ",")
}

// SortedInto returns a copy that is sorted by name. Lines with the same name keep their order. The
// copy is in buf if there is enough room.
func (f Fields) SortedInto(buf Fields) Fields {
	sorted := append(buf[:0], f...)
	slices.SortStableFunc(sorted, func(a, b Field) int { return strings.Compare(a.Name, b.Name) })
	return sorted
}

// Named returns the lines with this name. The fields must be sorted. Callers that look up many names
// need it to avoid quadratic time.
func (f Fields) Named(name string) Fields {
	first, _ := slices.BinarySearchFunc(f, name, func(x Field, name string) int { return strings.Compare(x.Name, name) })
	last := first
	for last < len(f) && f[last].Name == name {
		last++
	}
	return f[first:last]
}

// WithPrefix calls fn for each line whose name starts with prefix, in order.
func (f Fields) WithPrefix(prefix string, fn func(name, value string)) {
	for i := range f {
		if strings.HasPrefix(f[i].Name, prefix) {
			fn(f[i].Name, f[i].Value)
		}
	}
}

// ValidName reports whether name can be the name of a header.
func ValidName(name string) bool {
	for i := range len(name) {
		if !isToken(name[i]) {
			return false
		}
	}
	return name != ""
}
