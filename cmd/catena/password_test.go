package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/node/config"
)

func TestUserPassword(t *testing.T) {
	c := config.Default()
	c.Dirs, c.StateDir = []string{filepath.Join(t.TempDir(), "a")}, t.TempDir()
	c.S3, c.Admin = []string{freeAddr(t)}, freeAddr(t)
	_, stop := startServerAt(t, c)
	defer stop()
	run := func(want int, input, args string) string {
		t.Helper()
		code, out := commandWithInput(t, []string{"CATENA_ADMIN=" + c.Admin}, strings.NewReader(input), args+" --dir "+c.Dirs[0])
		require.Equal(t, want, code, out)
		return out
	}
	works := func(password string) bool {
		client, err := minio.New(c.S3[0], &minio.Options{Creds: credentials.NewStaticV4("Kowalczyk", password, ""), Region: c.Region})
		require.NoError(t, err)
		_, err = client.ListBuckets(t.Context())
		return err == nil
	}
	const first, second = " plum kettle orbit", "wren saddle quartz"
	run(cli.ExitOK, "", "user add Kowalczyk --policy readonly --bucket *")
	require.Contains(t, run(cli.ExitFailed, first, "user password nobody"), "NoSuchEntity")
	require.NotContains(t, run(cli.ExitUsage, "", "user password Kowalczyk tR7-kq2v"), "tR7")
	require.Contains(t, run(cli.ExitUsage, "", "user password Kowalczyk"), "8 to 128")
	require.Contains(t, run(cli.ExitUsage, "kowalczyk2027\n", "user password Kowalczyk"), "easy to guess")
	require.False(t, works("kowalczyk2027"))

	require.NotContains(t, run(cli.ExitOK, first+"\r\nmore", "user password kowalczyk"), "kettle")
	require.True(t, works(first))
	shown := run(cli.ExitOK, "", "user show Kowalczyk")
	require.Contains(t, shown, "own-password")
	require.Regexp(t, `\npassword +set \(Active`, shown)
	require.NotRegexp(t, `\nkey +Kowalczyk`, shown)
	require.Regexp(t, `\nKowalczyk +Active .*password\n`, run(cli.ExitOK, "", "key list kowalczyk"))

	run(cli.ExitOK, "", "key disable Kowalczyk")
	run(cli.ExitOK, "", "policy detach own-password --user Kowalczyk")
	run(cli.ExitOK, second, "user password Kowalczyk")
	require.True(t, works(second))
	require.False(t, works(first))
	require.NotContains(t, run(cli.ExitOK, "", "user show Kowalczyk"), "own-password", "a reset gives no right back")
}
