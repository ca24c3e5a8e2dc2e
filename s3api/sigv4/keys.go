package sigv4

import (
	"crypto/sha256"
	"crypto/subtle"
	"strings"
)

type signingKey [sha256.Size]byte

var (
	innerPad = []byte(strings.Repeat("\x36", sha256.BlockSize))
	outerPad = []byte(strings.Repeat("\x5c", sha256.BlockSize))
)

// hmacSHA256 computes the HMAC of RFC 2104. Unlike crypto/hmac, it does not allocate for short data. That makes deriving a key
// cheap enough to do for each request, whatever the number of users.
func hmacSHA256[T string | []byte](key []byte, data T) signingKey {
	var padded [sha256.BlockSize]byte
	if len(key) > len(padded) {
		sum := sha256.Sum256(key)
		key = sum[:]
	}
	copy(padded[:], key)
	block := make([]byte, sha256.BlockSize, 6*sha256.BlockSize)
	subtle.XORBytes(block, padded[:], innerPad)
	inner := sha256.Sum256(append(block, data...))
	subtle.XORBytes(block, padded[:], outerPad)
	return sha256.Sum256(append(block, inner[:]...))
}

func deriveKey(secret, date, region, service string) signingKey {
	prefix := append(make([]byte, 0, sha256.BlockSize), "AWS4"...)
	k := hmacSHA256(append(prefix, secret...), date)
	k = hmacSHA256(k[:], region)
	k = hmacSHA256(k[:], service)
	return hmacSHA256(k[:], terminal)
}
