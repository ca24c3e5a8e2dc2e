package counts

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/space"
)

func FuzzRow(f *testing.F) {
	f.Add(sharedKey(space.ExtentID{FileNum: 1, UseNum: 2, Off: 3}).encode(), value{1, 1 << 63}.encode())
	f.Fuzz(func(t *testing.T, rawKey, rawValue []byte) {
		if k, err := decodeKey(rawKey); err == nil {
			require.Equal(t, rawKey[1:], k.encode()[1:])
		}
		if v, err := decodeValue(rawValue); err == nil {
			again, err := decodeValue(v.encode())
			require.NoError(t, err)
			require.Equal(t, v, again)
		}
	})
}
