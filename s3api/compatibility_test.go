package s3api

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/s3api/bucketsetting"
	"catena/s3api/iam"
	"catena/s3api/route"
)

// statusWords has the word for each kind of support in docs/reference/s3.md.
var statusWords = map[route.Support]string{route.Implemented: "yes", route.NotSet: "not set", route.Unimplemented: "501"}

// listedOperation is an operation in the table of docs/reference/s3.md.
type listedOperation struct {
	name, status string
	line         int
}

// listedOperations returns the operations in the table rows of the section "Operations".
func listedOperations(document string) (listed []listedOperation) {
	inSection := false
	for i, line := range strings.Split(document, "\n") {
		if strings.HasPrefix(line, "#") {
			inSection = line == "## Operations"
		}
		cells := strings.Split(line, "|")
		if !inSection || len(cells) < 4 || cells[0] != "" || cells[1] == " operation " || cells[1] == "---" {
			continue
		}
		for name := range strings.SplitSeq(cells[1], ",") {
			listed = append(listed, listedOperation{strings.TrimSpace(name), strings.TrimSpace(cells[2]), i + 1})
		}
	}
	return listed
}

// corrections returns the changes that the document needs. want has the status of each operation.
func corrections(document string, want map[string]string) (changes []string) {
	firstLine := map[string]int{}
	for _, op := range listedOperations(document) {
		status, known := want[op.name]
		first, repeated := firstLine[op.name]
		switch {
		case !known:
			changes = append(changes, fmt.Sprintf("line %d: remove %q from the first column, which has only names of route.Operations, separated by commas", op.line, op.name))
		case repeated:
			changes = append(changes, fmt.Sprintf("line %d: %s is also in line %d; keep it in one row with the status %q", op.line, op.name, first, status))
		case op.status != status:
			changes = append(changes, fmt.Sprintf("line %d: move %s from this row with the status %q to one with the status %q", op.line, op.name, op.status, status))
		}
		firstLine[op.name] = op.line
	}
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if _, ok := firstLine[name]; !ok {
			changes = append(changes, fmt.Sprintf("add %s to the first column of a row with the status %q", name, want[name]))
		}
	}
	return changes
}

func TestCompatibilityListsEveryOperation(t *testing.T) {
	document, err := os.ReadFile("../docs/reference/s3.md")
	require.NoError(t, err)
	want := map[string]string{}
	for _, op := range route.Operations() {
		want[op.String()] = statusWords[op.Support()]
	}
	if changes := corrections(string(document), want); len(changes) > 0 {
		t.Errorf("the table \"Operations\" in docs/reference/s3.md differs from s3api/route/operation.go:\n%s", strings.Join(changes, "\n"))
	}
}

// The router's status is only a declaration. It is true if the operation has a handler of that kind.
func TestStatusOfEachOperationMatchesItsHandler(t *testing.T) {
	a, err := New(Config{Backend: noBackend{}, Directory: &iam.Directory{}})
	require.NoError(t, err)
	own := a.operations()
	for _, op := range route.Operations() {
		s, _ := bucketsetting.Of(op)
		isImplemented := own[op] != nil || s != nil && s.Stored != "" || op == route.OptionsPreflight // package edge answers that
		assert.Equal(t, isImplemented, op.Support() == route.Implemented,
			"%s: change Operation.Support in s3api/route/operation.go, or API.operations, or the table of settings", op)
		if op.Support() == route.NotSet {
			assert.True(t, s != nil && (s.NotSet != "" || s.Default != nil), "the table of settings has no answer for %s", op)
		}
	}
}

func TestCorrections(t *testing.T) {
	const document = `## Operations
| operation | status | notes |
|---|---|---|
| Get, Put | yes | a note, with a comma |
| Get, all others | 501 | |
## Signatures
| Delete | 501 | |`
	require.Equal(t, []string{
		`line 4: move Put from this row with the status "yes" to one with the status "not set"`,
		`line 5: Get is also in line 4; keep it in one row with the status "yes"`,
		`line 5: remove "all others" from the first column, which has only names of route.Operations, separated by commas`,
		`add Delete to the first column of a row with the status "501"`,
	}, corrections(document, map[string]string{"Get": "yes", "Put": "not set", "Delete": "501"}))
}
