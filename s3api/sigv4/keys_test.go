package sigv4

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHMACAgreesWithTheStandardLibrary(t *testing.T) {
	random := make([]byte, 600)
	rand.Read(random)
	for keySize := range 130 {
		for size := 0; size < 450; size += 8 {
			key, data := random[:keySize], random[keySize:][:size]
			want := hmac.New(sha256.New, key)
			want.Write(data)
			require.Equal(t, signingKey(want.Sum(nil)), hmacSHA256(key, data))
		}
	}
}
