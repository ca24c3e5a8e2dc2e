package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/input/inputtest"
	"catena/cmd/internal/base/input/yamlfile"
)

func TestExcessIsRefusedInLittleMemory(t *testing.T) {
	all := append(inputtest.ExcessiveYAML(),
		inputtest.Excess{Name: "list of ranges", Text: "dirs:\n" + inputtest.Numbered("- d%d-{1...1000}\n", 2000), Cause: "at most 10000 items", MiB: 16},
		inputtest.Excess{Name: "value with ranges", Text: "dirs: " + inputtest.Numbered("d%d-{1...1000},", 2000), Cause: "at most 10000 items", MiB: 16},
		inputtest.Excess{Name: "long name", Text: strings.Repeat("k", 100_000) + ": 1", Cause: "unknown key", MiB: 16},
	)
	inputtest.RequireRefused(t, all, func(path string) error {
		_, err := Load(Input{File: path})
		return err
	})
}

func TestManyMistakesGiveAShortError(t *testing.T) {
	for text, most := range map[string]int{
		"{" + inputtest.Numbered("k%d: 1,", 10_000) + "}":    yamlfile.MaxErrors,
		"dirs: [" + strings.Repeat("none, ", 5000) + "]":     yamlfile.MaxErrors,
		"buckets: [" + strings.Repeat("twice, ", 5000) + "]": maxProblems,
	} {
		var err error
		allocated := inputtest.AllocatedMiB(t, func() { _, err = Load(Input{File: "f", ReadFile: files(map[string]string{"f": text})}) })
		require.Error(t, err, text[:20])
		require.Less(t, strings.Count(err.Error(), "\n"), most, text[:20])
		require.Less(t, allocated, 64, text[:20])
	}
}
