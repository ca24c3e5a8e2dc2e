package input

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/input/inputtest"
)

func TestLargeFilesTakeLittleMemory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	var err error
	read := func() { _, err = ReadText(path) }

	require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte("\n"), maxFile), 0o600))
	require.Less(t, inputtest.AllocatedMiB(t, read), 64)
	require.NoError(t, err)

	require.NoError(t, os.Truncate(path, 1<<30))
	require.Zero(t, inputtest.AllocatedMiB(t, read))
	require.EqualError(t, err, path+" is larger than 8MiB")

	path = "/dev/zero"
	require.Less(t, inputtest.AllocatedMiB(t, read), 48)
	require.EqualError(t, err, "/dev/zero is larger than 8MiB")
}

func TestInflateCountsFirst(t *testing.T) {
	want := bytes.Repeat([]byte("a"), 8<<20)
	var file bytes.Buffer
	z := gzip.NewWriter(&file)
	_, err := z.Write(want)
	require.NoError(t, err)
	require.NoError(t, z.Close())
	open := func() (io.ReadCloser, error) { return gzip.NewReader(bytes.NewReader(file.Bytes())) }

	got, err := Inflate(open, 8<<20)
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, got))

	require.Zero(t, inputtest.AllocatedMiB(t, func() { _, err = Inflate(open, 7<<20) }))
	require.EqualError(t, err, "larger than 7MiB after decompression")

	file.Bytes()[file.Len()-5]++ // the checksum
	_, err = Inflate(open, 8<<20)
	require.ErrorIs(t, err, gzip.ErrChecksum)
}

func TestRangesAndVariablesCannotMultiplyAText(t *testing.T) {
	env := Env{"LONG=" + strings.Repeat("x", 100_000)}
	for text, want := range map[string]string{
		strings.Repeat("{0...65535}/", 300): "at most 1024 paths",
		strings.Repeat("{1...1}", 100_000):  "at most 4096 bytes",
		strings.Repeat("${LONG}/", 500):     "more than 1MiB together",
		"${LONG}":                           "at most 4096 bytes",
	} {
		var err error
		require.Less(t, inputtest.AllocatedMiB(t, func() { _, err = env.Paths(text, nil) }), 16, want)
		require.ErrorContains(t, err, want)
	}
}
