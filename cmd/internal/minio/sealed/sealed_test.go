package sealed

import (
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The samples are requests of `mc admin user add`, with and without AES instructions.
func TestOpensRequestsOfMC(t *testing.T) {
	samples, err := os.ReadFile("testdata/add-user.hex")
	require.NoError(t, err)
	for _, algorithm := range []byte{argon2AES, argon2ChaCha} {
		body, err := hex.DecodeString(strings.Fields(string(samples))[algorithm])
		require.NoError(t, err)
		require.Equal(t, algorithm, body[saltSize])
		text, err := Open("root-secret", body)
		require.NoError(t, err)
		require.JSONEq(t, `{"secretKey": "alice-secret", "status": "enabled"}`, string(text))
	}
}

func FuzzOpen(f *testing.F) {
	const fragment = 16 << 10
	f.Add(uint16(0), uint16(0))
	f.Add(uint16(10), uint16(saltSize))
	f.Add(uint16(fragment), uint16(headerSize+1))
	f.Add(uint16(2*fragment+1), uint16(headerSize+fragment+16))
	f.Fuzz(func(t *testing.T, size, position uint16) {
		text := strings.Repeat("x", int(size))
		body, err := Seal("secret", []byte(text))
		require.NoError(t, err)
		opened, err := Open("secret", body)
		require.NoError(t, err)
		require.Equal(t, text, string(opened))

		i, changed := int(position)%len(body), slices.Clone(body)
		changed[i] ^= 0x80
		for _, bad := range [][]byte{changed, body[:i], append(body, 0)} {
			_, err := Open("secret", bad)
			require.Error(t, err)
		}
	})
}
