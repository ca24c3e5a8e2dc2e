//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// change is an incompatible change of an exported Go name.
type change struct {
	Package, Name, Message, Type string
	Released                     bool
}

func TestGoAPI(t *testing.T) {
	listed := listedNames(t)
	eachRelease(t, func(t *testing.T, old *tree) {
		for _, c := range old.Broken {
			name := strings.TrimSuffix(c.Package+"."+c.Name, ".")
			isListed := listed["gone "+name]
			if c.Message != "removed" {
				isListed = listed["changed "+name] || listed["changed "+c.Package+"."+c.Type]
			}
			if !c.Released {
				t.Errorf("%s: %s", name, c.Message)
			} else if !isListed {
				t.Errorf("%s: %s; restore it, or list it in docs/dev/go-names.md", name, c.Message)
			}
		}
	})
}

// listedNames returns the names in the table of docs/dev/go-names.md, such as "gone catena/chain/index.Size". A row has the
// package, "gone" or "changed", and the names. A changed type stands for its members and constants too.
func listedNames(t *testing.T) map[string]bool {
	page, err := os.ReadFile(filepath.Join(today.dir, "docs/dev/go-names.md"))
	require.NoError(t, err)
	listed := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([\\w/]+)` \\| (gone|changed) \\|([^|]*)").FindAllStringSubmatch(string(page), -1) {
		for _, name := range regexp.MustCompile("`([\\w.]+)`").FindAllStringSubmatch(row[3], -1) {
			listed[row[2]+" catena/"+row[1]+"."+name[1]] = true
		}
	}
	return listed
}
