package plan

import (
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// listing parses "key:id ...". The word "!" is a failure.
func listing(text string) Listing {
	return func(yield func(Version, error) bool) {
		for word := range strings.FieldsSeq(text) {
			var err error
			if word == "!" {
				err = io.ErrUnexpectedEOF
			}
			key, id, _ := strings.Cut(word, ":")
			if !yield(Version{Key: key, ID: id}, err) {
				return
			}
		}
	}
}

func ids(versions []Version) (text string) {
	for _, v := range versions {
		text += v.ID
	}
	return text
}

func TestMerge(t *testing.T) {
	for _, c := range []struct {
		source, target, want string
		err                  error
	}{
		{"", "", "", nil},
		{"a:2 a:1 c:1", "a:1 b:1 d:2 d:1", "a=12/1 b=/1 c=1/ d=/12", nil},
		{"!", "a:1", "", io.ErrUnexpectedEOF},
		{"a:1 b:2 !", "a:1 b:2 b:1 c:1", "a=1/1", io.ErrUnexpectedEOF},
		{"a:1 b:1", "a:1 !", "", io.ErrUnexpectedEOF},
		{"b:1 a:1", "a:1 b:1", "", ErrOrder},
		{"a:2 a:1 a:2", "", "", ErrOrder},
	} {
		var got []string
		var last error
		for p, err := range Merge(listing(c.source), listing(c.target)) {
			if last = err; err == nil {
				got = append(got, p.Key+"="+ids(p.Source)+"/"+ids(p.Target))
			}
		}
		require.ErrorIs(t, last, c.err, c)
		require.Equal(t, c.want, strings.Join(got, " "), c)
	}
}

// From any state, which a crash may have left, one pass yields the source's order, and a second one changes nothing.
func TestHistoryConverges(t *testing.T) {
	versions := rapid.SliceOfDistinct(rapid.Custom(func(t *rapid.T) Version {
		return Version{ID: strconv.Itoa(rapid.IntRange(0, 6).Draw(t, "id")), Size: rapid.Int64Range(0, 1).Draw(t, "size")}
	}), func(v Version) string { return v.ID })
	without := func(all []Version, id string) []Version {
		return slices.DeleteFunc(append([]Version{}, all...), func(v Version) bool { return v.ID == id })
	}
	const unmovable = "3"
	rapid.Check(t, func(t *rapid.T) {
		source, target := versions.Draw(t, "source"), without(versions.Draw(t, "target"), unmovable)
		pass := func() (changes int) {
			h := NewHistory(Pair{Source: source, Target: target})
			for _, v := range source {
				if action, _ := h.Offer(v); action != Keep && v.ID != unmovable {
					if action == Move {
						v = *h.Copy(v.ID)
					}
					target, changes = append(without(target, v.ID), v), changes+1
					h.Placed()
				}
			}
			for _, v := range h.Unlisted() {
				target, changes = without(target, v.ID), changes+1
			}
			return changes
		}
		pass()
		require.Equal(t, without(source, unmovable), target)
		require.Zero(t, pass())
	})
}
