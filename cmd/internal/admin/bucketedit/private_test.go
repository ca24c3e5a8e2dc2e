package bucketedit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/access"
	"catena/s3api/s3xml"
)

func TestPrivateOverridesACLsAndKeepsTheRestOfTheBlock(t *testing.T) {
	cached := &s3xml.PublicAccessBlock{BlockPublicPolicy: true}
	s := access.Settings{Ownership: access.ObjectWriter, Block: cached}
	for _, want := range [][]string{{"ignore public ACLs"}, nil} {
		changes, err := endPublicAccess("site", &s)
		require.NoError(t, err)
		require.Equal(t, want, changes)
		require.Equal(t, s3xml.PublicAccessBlock{BlockPublicPolicy: true, IgnorePublicACLs: true}, s.Blocks())
	}
	require.False(t, cached.IgnorePublicACLs, "a dry run shares this value with the gateway")
}
