package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Regression: after a restore, a removed store kept the file recovery. The runbook waited for its directory to become empty.
func TestOtherFilesIncludeThoseOfARestore(t *testing.T) {
	require.Subset(t, otherFiles(), []string{"keys", "credentials", "gossip", "map", "recovery", "restore"})
}
