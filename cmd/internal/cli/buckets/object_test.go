package buckets

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

func TestObjectListsShards(t *testing.T) {
	var b strings.Builder
	piece := adminapi.Piece{Kind: "chunk", Size: 100, Chain: 10, Code: chain.Code{K: 2, M: 1}, Factor: 3, Copies: []adminapi.PieceCopy{
		{Store: "00000000", Shard: new(0), State: adminapi.CopyDamaged},
		{Store: "01000000", Shard: new(1), State: adminapi.CopyMissing, Error: "its store is absent"},
		{Store: "02000000", Shard: new(2), State: adminapi.CopyMissing, Error: "its position is being rebuilt"},
	}}
	require.NoError(t, printObject(&b, &adminapi.Object{Pieces: []adminapi.Piece{piece}}, nil))
	require.Regexp(t, `chunk 0-99, 2\+1 shard 0 \(data\) +10 +00000000 .* damaged\n`+
		`chunk 0-99, 2\+1 shard 1 \(data\) +11 +01000000 .* missing: its store is absent\n`+
		`chunk 0-99, 2\+1 shard 2 \(parity\) +12 +02000000 .* missing: its position is being rebuilt\n$`, b.String())
}

func TestObjectExplainsACopyThatIsNewerThanTheScrub(t *testing.T) {
	var b strings.Builder
	copies := []adminapi.PieceCopy{{Store: "0123456789", Host: "h", State: adminapi.CopyPresent}}
	require.NoError(t, printObject(&b, &adminapi.Object{Pieces: []adminapi.Piece{{Copies: copies}}}, map[string]string{"0123456789": "/d1"}))
	require.Regexp(t, `01234567 +h +/d1 +new +present\nnew: .* repaired`, b.String())
}
