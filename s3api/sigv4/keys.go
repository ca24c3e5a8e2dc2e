package sigv4

import (
	"crypto/sha256"
	"crypto/subtle"
	"strings"
	"sync"
)

type signingKey [sha256.Size]byte

var (
	innerPad = []byte(strings.Repeat("\x36", sha256.BlockSize))
	outerPad = []byte(strings.Repeat("\x5c", sha256.BlockSize))
)

// hmacSHA256 computes the HMAC of RFC 2104. Unlike crypto/hmac, it does not allocate for short data.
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

// KeyCache holds the signing key that last verified a request of one secret. It has no pointers, so a store can embed one for
// each of many users. The zero value is empty, and a nil KeyCache stays empty. It is safe for concurrent use.
type KeyCache struct {
	mu       sync.Mutex
	scopeLen uint8
	scope    [55]byte
	key      signingKey
}

func (c *KeyCache) get(scope string) (signingKey, bool) {
	if c == nil {
		return signingKey{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.key, c.scopeLen > 0 && string(c.scope[:c.scopeLen]) == scope
}

func (c *KeyCache) put(scope string, key signingKey) {
	if c == nil || len(scope) > len(c.scope) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.key, c.scopeLen = key, uint8(copy(c.scope[:], scope))
}
