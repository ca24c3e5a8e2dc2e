package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"
	"sync"
)

type signingKey [32]byte

func hmacSHA256(key []byte, data string) (out signingKey) {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(data))
	m.Sum(out[:0])
	return out
}

func deriveKey(secret, date, region, service string) signingKey {
	k := hmacSHA256([]byte("AWS4"+secret), date)
	k = hmacSHA256(k[:], region)
	k = hmacSHA256(k[:], service)
	return hmacSHA256(k[:], terminal)
}

// derivedKey is a signing key with HMACs to reuse. Creating one costs more than computing a signature.
type derivedKey struct {
	key  signingKey
	macs sync.Pool // of *keyedMAC
}

// keyedMAC is an HMAC with the memory for its input and output, which would otherwise be allocated for each call.
type keyedMAC struct {
	hash hash.Hash
	buf  []byte
}

// sign returns the signature of a string to sign.
func (k *derivedKey) sign(toSign []byte) (sum [sha256.Size]byte) {
	m, _ := k.macs.Get().(*keyedMAC)
	if m == nil {
		m = &keyedMAC{hash: hmac.New(sha256.New, k.key[:])}
	}
	defer k.macs.Put(m)
	m.hash.Reset()
	m.buf = append(m.buf[:0], toSign...)
	m.hash.Write(m.buf)
	m.buf = m.hash.Sum(m.buf[:0])
	return [sha256.Size]byte(m.buf)
}

// cacheKey includes the secret, so that keys derived from a replaced secret are never found.
type cacheKey struct{ accessKey, secret, date, region, service string }

// keyCache caches derived keys. It contains only keys that have verified a signature, so that
// unauthenticated clients cannot evict others. It consists of two halves. When young is full, it
// becomes old, and the previous old half is dropped. So the size is bounded, and keys in use
// remain.
type keyCache struct {
	mu    sync.Mutex
	half  int
	young map[cacheKey]*derivedKey
	old   map[cacheKey]*derivedKey
}

func newKeyCache(size int) *keyCache {
	return &keyCache{half: max(1, size/2), young: map[cacheKey]*derivedKey{}}
}

func (c *keyCache) get(k cacheKey) (*derivedKey, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if v, ok := c.young[k]; ok {
		return v, true
	}
	v, ok := c.old[k]
	if ok {
		c.add(k, v)
	}
	return v, ok
}

func (c *keyCache) put(k cacheKey, v *derivedKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(k, v)
}

func (c *keyCache) add(k cacheKey, v *derivedKey) {
	if len(c.young) >= c.half {
		c.old, c.young = c.young, make(map[cacheKey]*derivedKey, c.half)
	}
	c.young[k] = v
}
