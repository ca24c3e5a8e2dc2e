package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestEachUnfinishedMigrationGetsOneLine(t *testing.T) {
	var b strings.Builder
	printMigrations(&b, adminapi.Status{Migrations: []adminapi.Migration{
		{Bucket: "done", State: "finished"},
		{Bucket: "killed", Source: "http://old", State: "migrating", Progress: &adminapi.Progress{Phase: adminapi.PhaseCopying, Error: "two\nlines"}},
		{Bucket: "left", State: "abandoned"},
	}})
	require.Regexp(t, "^migration: 2 buckets are read-only.*\n  killed from http://old: stopped.*\n  left .*abandon`\n$", b.String())
}
