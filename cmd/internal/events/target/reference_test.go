package target_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/target"
)

const referencePage = "../../../../docs/reference/event-targets.md"

var updateReference = flag.Bool("update", false, "rewrite the tables of options in the reference")

func TestReferenceListsAllOptions(t *testing.T) {
	stored, err := os.ReadFile(referencePage)
	require.NoError(t, err)
	page := string(stored)
	for _, kind := range target.Kinds {
		begin, end := fmt.Sprintf("<!-- options of %s -->\n", kind), "<!-- end -->\n"
		before, rest, ok := strings.Cut(page, begin)
		require.True(t, ok, "the page lacks the line %s", begin)
		_, after, ok := strings.Cut(rest, end)
		require.True(t, ok, "the page lacks the line %s", end)
		page = before + begin + optionTable(kind) + end + after
	}
	if *updateReference {
		require.NoError(t, os.WriteFile(referencePage, []byte(page), 0o644))
		return
	}
	require.Equal(t, page, string(stored), "run: go test ./cmd/internal/events/target -run TestReference -update")
}

func optionTable(kind target.Kind) string {
	table := "\n| option | value | default | meaning |\n|---|---|---|---|\n"
	var ignored []string
	for _, o := range target.Options(kind) {
		if o.IsIgnored {
			ignored = append(ignored, o.Name)
			continue
		}
		table += fmt.Sprintf("| `%s` | %s | %s | %s |\n", o.Name, describeValue(o), describeDefault(o), o.Usage)
	}
	return table + "\nAccepted without effect: `" + strings.Join(ignored, "`, `") + "`.\n\n"
}

func describeValue(o target.Option) string {
	switch {
	case o.IsSecret:
		return "secret"
	case o.Type == target.Bool:
		return "`on`, `off`"
	case o.Type == target.Choice:
		return "`" + strings.Join(o.Choices, "`, `") + "`"
	case o.Type == target.URL:
		return "`" + strings.Join(o.Choices, "://…`, `") + "://…`"
	}
	return string(o.Type)
}

func describeDefault(o target.Option) string {
	switch {
	case o.IsRequired:
		return "required"
	case o.Default != "":
		return "`" + o.Default + "`"
	case o.Type == target.Bool:
		return "`off`"
	}
	return ""
}
