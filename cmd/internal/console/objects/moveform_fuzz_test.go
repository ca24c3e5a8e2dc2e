package objects

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/web"
)

// A move whose new keys are among the selected ones would move them again, or delete its own result.
func FuzzAMoveLeavesItsSelection(f *testing.F) {
	f.Add("to=/b//&name=c/", "a/", "a/", "x")
	f.Add("to=a", "a/", "b", "x")
	f.Add("open=&name=a", "a/a/", "a/a/", "a/x")
	f.Add("open=a", "a/", "aa/", "x")
	f.Add("to-bucket=other&open=%25zz", "k", "k", "")
	f.Fuzz(func(t *testing.T, form, first, second, below string) {
		values, err := url.ParseQuery(form)
		if err != nil || first == "" || second == "" {
			t.Skip("it is refused earlier")
		}
		s := selection{folder: folder{Bucket: "data"}}
		for _, key := range []string{first, second} {
			s.items = append(s.items, entry{object: object{Bucket: s.Bucket, Key: key}, IsFolder: strings.HasSuffix(key, "/")})
		}
		s.items = outermost(s.items)
		m, err := moving.readForm(&web.Request{Request: &http.Request{PostForm: values}}, s).plan()
		if err != nil {
			return
		}
		for _, item := range s.items {
			key := item.Key
			if item.IsFolder {
				key += below
			}
			to := m.destination(key)
			isSelected := slices.ContainsFunc(s.items, func(e entry) bool { return e.Bucket == to.Bucket && e.contains(to.Key) })
			require.False(t, isSelected, "%q becomes %q", key, to.Key)
		}
	})
}
