package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/fixture"
)

func TestResolveStore(t *testing.T) {
	t.Chdir("/")
	for name, want := range map[string]string{"aaaa1": "aaaa1", fixture.FullID("d1bb"): "d1bb", "h2:/d1": "d1bb", "/d2": "aaaa2", "d2/": "aaaa2", "cccc": "cccc"} {
		s, err := ResolveStore(fixture.TwoHosts(), name)
		require.NoError(t, err, name)
		require.Equal(t, fixture.FullID(want), s.ID, name)
	}
	for name, want := range map[string]string{
		"aaaa": "matches several", "/d1": "aaaa1000 (h1:/d1), d1bb0000 (h2:/d1)", "d1b": "no disk", "h2:/d2": "no disk", "": "no disk", "h1:": "no disk",
	} {
		_, err := ResolveStore(fixture.TwoHosts(), name)
		require.ErrorContains(t, err, want, name)
	}
}

// A host that was lost and has joined again has two nodes.
func TestResolveNodeRefusesAHostWithTwoNodes(t *testing.T) {
	st := fixture.TwoHosts()
	st.Nodes[0].Host, st.Nodes[0].Alive = "h2", false
	_, err := ResolveNode(st, "h2")
	require.ErrorContains(t, err, "11110000 (objectd,s3api at h1:9002, absent: no response), 22220000")
}

// Any node that forwards a join chooses the text of the refusal.
func TestErrorsHaveNoControlCharacters(t *testing.T) {
	var out strings.Builder
	printError(&out, errors.Join(errors.New(fixture.Hostile), errors.New("\tsecond")))
	require.Equal(t, "catena: ?]52;c;cm0=??2J?\n\tsecond\n", out.String())
}
