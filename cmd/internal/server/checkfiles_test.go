package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAuditLogMayBeInADirectoryThatTheStartCreates(t *testing.T) {
	t.Chdir(t.TempDir())
	for file, ok := range map[string]bool{"log": true, "/dev/null": true, "new/log": true, "new/d1/log": true, "new/d/log": false, "/dev/null/log": false, ".": false} {
		require.Equal(t, ok, checkWritable(file, []string{"new/d1"}) == nil, file)
	}
}
