package state

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// readGoldens returns the files in testdata that match a pattern.
func readGoldens(f *testing.F, pattern string) (files [][]byte) {
	paths, err := filepath.Glob(filepath.Join("testdata", pattern))
	require.NoError(f, err)
	require.NotEmpty(f, paths)
	for _, path := range paths {
		file, err := os.ReadFile(path)
		require.NoError(f, err)
		files = append(files, file)
	}
	return files
}

// The cluster of FuzzDecode has the first feature level, so it refuses all later commands. These states have codes, layouts and losses.
func FuzzCommandsKeepALaterStateValid(f *testing.F) {
	snapshots := readGoldens(f, "state-*.golden")
	for _, entry := range readGoldens(f, "entry-*.golden") {
		for i := range snapshots {
			f.Add(uint8(i), entry)
		}
	}
	f.Fuzz(func(t *testing.T, i uint8, entry []byte) {
		cmds, err := Decode(entry)
		if err != nil {
			return
		}
		st, err := DecodeSnapshot(snapshots[int(i)%len(snapshots)])
		require.NoError(t, err)
		for _, c := range cmds {
			st.Ops = nil // the samples use the same ids, and a repeated command has no effect
			st.Apply(st.Version+1, c)
			require.NoError(t, st.Check())
		}
	})
}

func FuzzALaterSnapshotReadsBack(f *testing.F) {
	for _, snapshot := range readGoldens(f, "state-*.golden") {
		_, body, _ := bytes.Cut(snapshot, []byte("\n"))
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		st, err := DecodeSnapshot(fmt.Appendf(nil, "%s crc32c=%08x len=%d\n%s", snapshotMagic, checksum(body), len(body), body))
		if err != nil {
			return
		}
		want, err := st.EncodeSnapshot()
		require.NoError(t, err)
		st, err = DecodeSnapshot(want)
		require.NoError(t, err)
		got, err := st.EncodeSnapshot()
		require.NoError(t, err)
		require.Equal(t, string(want), string(got))
	})
}
