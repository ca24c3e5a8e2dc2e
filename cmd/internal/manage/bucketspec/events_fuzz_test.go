package bucketspec

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzEventWordsReadBack(f *testing.F) {
	for _, list := range []string{"Created, s3:ObjectCreated:*", "read,s3:ObjectRemoved:Delete ", "removed,", "put"} {
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, list string) {
		names, err := ParseEvents(strings.Split(list, ","))
		if err != nil {
			return
		}
		again, err := ParseEvents(strings.Split(EventWords(names), ","))
		require.NoError(t, err)
		require.Equal(t, names, again)
	})
}
