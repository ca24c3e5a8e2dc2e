package plan

import (
	"errors"
	"fmt"
	"iter"
	"slices"
)

// Listing yields versions in the order of their keys, and those of one key newest first. An error is its last element.
type Listing = iter.Seq2[Version, error]

// ErrOrder is returned for a listing that is out of order, or has a version twice.
var ErrOrder = errors.New("the listing is out of order")

// Pair has the versions of one key on both sides, oldest first.
type Pair struct {
	Key            string
	Source, Target []Version
}

// Merge yields each key that either listing has. It yields a key only when both listings have passed it or have ended without an error.
func Merge(source, target Listing) iter.Seq2[Pair, error] {
	return func(yield func(Pair, error) bool) {
		nextSource, stopSource := iter.Pull2(byKey(source))
		defer stopSource()
		nextTarget, stopTarget := iter.Pull2(byKey(target))
		defer stopTarget()
		var s, t []Version
		for {
			var err error
			if s == nil {
				s, err, _ = nextSource()
			}
			if t == nil && err == nil {
				t, err, _ = nextTarget()
			}
			var p Pair
			switch {
			case err != nil:
				yield(p, err)
				return
			case s == nil && t == nil:
				return
			case t == nil || s != nil && s[0].Key < t[0].Key:
				p, s = Pair{s[0].Key, s, nil}, nil
			case s == nil || t[0].Key < s[0].Key:
				p, t = Pair{t[0].Key, nil, t}, nil
			default:
				p, s, t = Pair{s[0].Key, s, t}, nil, nil
			}
			if !yield(p, nil) {
				return
			}
		}
	}
}

// byKey yields the versions of each key, oldest first.
func byKey(listing Listing) iter.Seq2[[]Version, error] {
	return func(yield func([]Version, error) bool) {
		var group []Version
		ids := map[string]bool{}
		flush := func() bool {
			versions := group
			group, ids = nil, map[string]bool{}
			slices.Reverse(versions)
			return versions == nil || yield(versions, nil)
		}
		for v, err := range listing {
			if err == nil && group != nil && (v.Key < group[0].Key || v.Key == group[0].Key && ids[v.ID]) {
				err = fmt.Errorf("%w: %q follows %q", ErrOrder, v.Key, group[0].Key)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if group != nil && v.Key != group[0].Key && !flush() {
				return
			}
			group, ids[v.ID] = append(group, v), true
		}
		flush()
	}
}
