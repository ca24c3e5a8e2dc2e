package target_test

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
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
	shared := slices.DeleteFunc(slices.Clone(target.Options(target.Webhook)), func(o target.Option) bool { return !isShared(o) })
	page := fillSection(t, string(stored), "shared options", optionTable(shared))
	for _, kind := range target.Kinds {
		own := slices.DeleteFunc(slices.Clone(target.Options(kind)), isShared)
		page = fillSection(t, page, "options of "+string(kind), optionTable(own)+sharedLine(kind, shared))
	}
	if *updateReference {
		require.NoError(t, os.WriteFile(referencePage, []byte(page), 0o644))
		return
	}
	require.Equal(t, page, string(stored), "run: go test ./cmd/internal/events/target -run TestReference -update")
}

// fillSection replaces the generated text of a section.
func fillSection(t *testing.T, page, name, text string) string {
	begin, end := "<!-- "+name+" -->\n", "<!-- end -->\n"
	before, rest, ok := strings.Cut(page, begin)
	require.True(t, ok, "the page lacks the line %s", begin)
	_, after, ok := strings.Cut(rest, end)
	require.True(t, ok, "the page lacks the line %s", end)
	return before + begin + text + end + after
}

func hasOption(kind target.Kind, o target.Option) bool {
	return slices.ContainsFunc(target.Options(kind), func(own target.Option) bool { return reflect.DeepEqual(own, o) })
}

// isShared reports whether the page describes an option once for several kinds.
func isShared(o target.Option) bool {
	return hasOption(target.Webhook, o) && hasOption(target.Redis, o)
}

// sharedLine names the shared options that a kind lacks, if there are any.
func sharedLine(kind target.Kind, shared []target.Option) string {
	var lacking []string
	for _, o := range shared {
		if !hasOption(kind, o) {
			lacking = append(lacking, o.Name)
		}
	}
	if len(lacking) == 0 {
		return ""
	}
	return "These shared options do not apply: `" + strings.Join(lacking, "`, `") + "`.\n\n"
}

func optionTable(options []target.Option) string {
	table := "\n| option | value | default | meaning |\n|---|---|---|---|\n"
	var ignored []string
	for _, o := range options {
		if o.IsIgnored {
			ignored = append(ignored, o.Name)
			continue
		}
		table += fmt.Sprintf("| `%s` | %s | %s | %s |\n", o.Name, describeValue(o), describeDefault(o), o.Usage)
	}
	if len(ignored) == 0 {
		return table + "\n"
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
