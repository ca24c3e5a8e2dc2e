package query

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"catena/s3api/iam"
)

const (
	defaultPageSize = 100
	maxPageSize     = 1000
	// fullPageBytes ends a page early, as IAM may. A single role can take 50 KiB.
	fullPageBytes = 256 << 10
)

func (r *request) marker() string { return r.params.Get("Marker") }

// paginate calls add for each item of the requested page, and writes whether more follow. add returns the size of
// the item's XML. Items come with their markers, in ascending order. A marker stays valid if its item is deleted.
func paginate[T any](r *request, items iter.Seq2[string, T], add func(T) int) error {
	maxItems, err := r.params.number("MaxItems", defaultPageSize, 1, maxPageSize)
	if err != nil {
		return err
	}
	last, count, size := r.marker(), 0, 0
	for marker, item := range items {
		if marker <= last {
			continue
		}
		if count == maxItems || size >= fullPageBytes {
			r.out += text("IsTruncated", true) + text("Marker", last)
			return nil
		}
		size += add(item)
		last, count = marker, count+1
	}
	r.out += text("IsTruncated", false)
	return nil
}

// writePage writes the requested page of items as a list.
func writePage[T any](r *request, name string, items iter.Seq2[string, T], render func(T) fragment) error {
	var members []fragment
	err := paginate(r, items, func(item T) int {
		m := render(item)
		members = append(members, m)
		return len(m)
	})
	r.out += element(name, members...)
	return err
}

// sortedBy returns items in the order of their markers, which must be distinct.
func sortedBy[T any](items iter.Seq[T], marker func(T) string) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for _, item := range slices.SortedFunc(items, func(a, b T) int { return strings.Compare(marker(a), marker(b)) }) {
			if !yield(marker(item), item) {
				return
			}
		}
	}
}

// entityMarker orders entities by name. A built-in policy can have the same name as another.
func entityMarker(e *iam.Entity) string { return strings.ToLower(e.Name) + "!" + e.Account }

// entitiesWithIDs returns the groups or policies that the target refers to, in order of name. It includes lost ones.
func (r *request) entitiesWithIDs(kind iam.Kind, ids []string) iter.Seq2[string, *iam.Entity] {
	var entities []*iam.Entity
	for _, id := range ids {
		if e := cmp.Or(r.snapshot.ByID(id), r.snapshot.Lost(kind, r.account(), id)); e != nil {
			entities = append(entities, e)
		}
	}
	return sortedBy(slices.Values(entities), entityMarker)
}

// filtered applies the parameters that select entities.
func (r *request) filtered(entities iter.Seq2[string, *iam.Entity]) iter.Seq2[string, *iam.Entity] {
	prefix, noun, onlyAttached := r.params.Get("PathPrefix"), r.params.Get("EntityFilter"), r.params.isTrue("OnlyAttached")
	return func(yield func(string, *iam.Entity) bool) {
		for marker, e := range entities {
			selected := strings.HasPrefix(e.Path, prefix) && (noun == "" || noun == nouns[e.Kind]) &&
				(!onlyAttached || r.snapshot.CountReferrers(e.ID, r.account()) > 0)
			if selected && !yield(marker, e) {
				return
			}
		}
	}
}

// emptyList returns the handler that lists something that cannot be created here.
func emptyList(name string) step {
	return func(r *request) error {
		r.out = element(name) + text("IsTruncated", false)
		return nil
	}
}
