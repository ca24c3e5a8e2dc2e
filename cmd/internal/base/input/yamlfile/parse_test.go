package yamlfile

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/input/inputtest"
)

// depthOf returns how many lists and mappings are nested in a tree.
func depthOf(n ast.Node) (depth int) {
	switch v := n.(type) {
	case *ast.SequenceNode:
		for _, item := range v.Values {
			depth = max(depth, depthOf(item))
		}
		return depth + 1
	case *ast.MappingNode:
		for _, entry := range v.Values {
			depth = max(depth, depthOf(entry.Value))
		}
		return depth + 1
	case *ast.AnchorNode:
		return depthOf(v.Value)
	case *ast.TagNode:
		return depthOf(v.Value)
	}
	return 0
}

// checkAgainstLibrary requires that the checks of the tokens see the nesting that the library builds, and that they change no result.
func checkAgainstLibrary(t *testing.T, text string) {
	file, err := Parse(text)
	refusal, isRefused := errors.AsType[*Error](err)
	require.Equal(t, err != nil, isRefused)
	if isRefused && refusal.IsExcess && refusal.Message != "too many aliases or levels" {
		return
	}
	want, err := parser.ParseBytes([]byte(text), 0)
	if err != nil {
		require.True(t, isRefused, text)
		return
	}
	require.True(t, !isRefused || refusal.IsExcess, text)
	for i, doc := range want.Docs {
		require.LessOrEqual(t, depthOf(doc.Body), 2*maxDepth, text)
		if !isRefused {
			require.Equal(t, depthOf(doc.Body), depthOf(file.Docs[i].Body), text)
		}
	}
}

// TestNoRepetitionHidesItsDepth repeats short random pieces, because any deep file that the checks miss has a piece that nests.
func TestNoRepetitionHidesItsDepth(t *testing.T) {
	longtest.Skip(t)
	words := []string{"\n", "\n", "\n ", "\n  ", "- ", "-", "a:", "a: ", "? ", ": ", "&a ", "&a", "*a ", "!t ", "!!map ", "!!seq", "[", "{", ",", "x", `"q"`, "|", "<<: ", " #"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		piece := ""
		for range 1 + random.IntN(6) {
			piece += words[random.IntN(len(words))]
		}
		closers := strings.Repeat("]", strings.Count(piece, "[")) + strings.Repeat("}", strings.Count(piece, "{"))
		checkAgainstLibrary(t, input.Decode([]byte(strings.Repeat(piece, 70)+" x"+strings.Repeat(closers, 70))))
	}
}

func TestSyntaxInValuesIsNoNesting(t *testing.T) {
	brackets := strings.Repeat("[{- ", 5000)
	for name, text := range map[string]string{
		"quotes":         `a: "` + brackets + brackets + `"`,
		"comment":        "# " + brackets + "\na: 1",
		"block":          "a: |\n  " + brackets + "\n",
		"lists":          inputtest.Numbered("k%d:\n- a:\n  - b\n  c:\n- [d, {e: f}]\n", 200),
		"unused anchors": inputtest.Numbered("- a: &x%d\n", 200) + "- b",
		"blank lines":    "a: |\n  x" + strings.Repeat("\n", 1000) + "b: 1",
	} {
		_, err := Parse(text)
		require.NoError(t, err, name)
	}
}

func FuzzParse(f *testing.F) {
	for _, piece := range []string{"[", "{a: ", "- ", "-\na:\n", "a: !t\n", "a:\n  &a\n", "- &a [*a]\n", "---\n", "a: |\n x\n\n"} {
		f.Add(piece, "]", uint8(100))
	}
	f.Fuzz(func(t *testing.T, piece, closer string, count uint8) {
		checkAgainstLibrary(t, input.Decode([]byte(strings.Repeat(piece, int(count))+strings.Repeat(closer, int(count)))))
	})
}
