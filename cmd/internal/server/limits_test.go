package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/node/datadir"
	"catena/objectd/store"
)

func TestFileBudget(t *testing.T) {
	for _, tt := range []struct {
		limit, dirs, asked int
		want               fileBudget
	}{
		{1 << 20, 3, 4096, fileBudget{storeFiles: 1000, connections: 4096}},
		{4096, 3, 4096, fileBudget{storeFiles: 326, connections: 2938}},
		{1024, 3, 4096, fileBudget{storeFiles: 128, connections: 460}},
		{1024, 3, 100, fileBudget{storeFiles: 128, connections: 100}},
		{1024, 1, 4096, fileBudget{storeFiles: 225, connections: 675}},
	} {
		got, err := newFileBudget(tt.limit, tt.dirs, tt.asked, 0)
		require.NoError(t, err)
		require.Equal(t, tt.want, got, "%+v", tt)
		sum := reservedFiles + listener.MaxConnections + tt.dirs*(dirFiles+got.storeFiles) + got.connections
		require.LessOrEqual(t, sum, tt.limit)
	}
	_, err := newFileBudget(256, 3, 4096, 0)
	require.EqualError(t, err, "this process may open 256 files, but 3 directories need at least 580: "+
		"raise the limit with `ulimit -n`, or with LimitNOFILE= in the systemd unit")
	least := 580
	got, err := newFileBudget(least, 3, 4096, 0)
	require.NoError(t, err)
	require.Equal(t, fileBudget{storeFiles: store.MinOpenFiles, connections: minConnections}, got)
}

func TestNewNodesUseTheDefaultSegmentSize(t *testing.T) {
	require.EqualValues(t, store.DefaultSegmentSize, datadir.DefaultSegmentSize)
}
