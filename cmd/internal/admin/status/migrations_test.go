package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestEachUnfinishedMigrationGetsOneLine(t *testing.T) {
	lines := migrationLines(adminapi.Status{Migrations: []adminapi.Migration{
		{Bucket: "done", State: "finished"},
		{Bucket: "killed", Source: "http://old", State: "migrating", Progress: &adminapi.Progress{Phase: adminapi.PhaseCopying, Error: "two\nlines"}},
		{Bucket: "left", State: "abandoned"},
	}})
	require.Regexp(t, "(?s)^killed from http://old: stopped.*\nleft .*abandon`$", strings.Join(lines, "\n"))
}
