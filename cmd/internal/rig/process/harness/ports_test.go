package harness

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnotherProcessDoesNotGetAReservedPort(t *testing.T) {
	const variable = "HARNESS_RESERVED_ADDR"
	if taken := os.Getenv(variable); taken != "" {
		// Try the reserved port first.
		portOffset = uint32(netip.MustParseAddrPort(taken).Port()) - firstPort + portCount - 1
		addr, err := FreeAddr()
		require.NoError(t, err)
		require.NotEqual(t, taken, addr)
		return
	}
	addr, err := FreeAddr()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", fmt.Sprintf("-test.run=^%s$", t.Name()))
	cmd.Env = append(os.Environ(), variable+"="+addr)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
}
