package webid

import (
	"context"
	"crypto"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"catena/s3api/stage"
)

const (
	fetchTimeout     = 5 * time.Second
	minFetchInterval = 10 * time.Second
	// Keys are fetched again after refreshAge. If that fails, they remain valid until maxAge.
	refreshAge = 5 * time.Minute
	maxAge     = 15 * time.Minute

	// maxIssuers limits the cache of an account that keeps replacing its providers.
	maxIssuers = 200
	maxKeys    = 100
	// maxWaiters limits the requests that wait for an account's providers. They need no signature, and hold the server's slots.
	maxWaiters = 64
	// maxCandidates and maxRSABits limit the CPU time for one token.
	maxCandidates = 4
	minRSABits    = 2048
	maxRSABits    = 8192
	maxURLLength  = 2048
)

// keySet is the cached keys of one issuer. Verifier.mu guards it.
type keySet struct {
	keys      []jose.JSONWebKey
	fetched   time.Time     // start of the last successful fetch
	attempted time.Time     // start of the last fetch
	done      chan struct{} // closed when the last fetch has ended
}

// cachedKeys returns the keys that may have signed a token with this key id. It reports whether
// the issuer's keys are younger than age.
func (v *Verifier) cachedKeys(issuer Issuer, keyID string, age time.Duration) (keys []crypto.PublicKey, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	set := v.sets[issuer.Account][issuer.URL]
	if set == nil || v.now().Sub(set.fetched) >= age {
		return nil, false
	}
	for _, key := range set.keys {
		if (keyID == "" || key.KeyID == keyID) && len(keys) < maxCandidates {
			keys = append(keys, key.Key)
		}
	}
	return keys, true
}

// refresh fetches an issuer's keys, or waits for a fetch that began recently.
func (v *Verifier) refresh(ctx context.Context, issuer Issuer) {
	done := v.startFetch(issuer)
	waiters := v.addWaiters(issuer.Account, +1)
	defer v.addWaiters(issuer.Account, -1)
	if done == nil || waiters > maxWaiters {
		return
	}
	defer stage.BeginWait(ctx)()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (v *Verifier) addWaiters(account string, n int) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.waiters[account] += n
	return v.waiters[account]
}

// startFetch returns the channel of a new or recent fetch, or nil if the account's cache is full.
func (v *Verifier) startFetch(issuer Issuer) <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	now, sets := v.now(), v.sets[issuer.Account]
	if sets == nil {
		sets = map[string]*keySet{}
		v.sets[issuer.Account] = sets
	}
	set := sets[issuer.URL]
	if set == nil {
		maps.DeleteFunc(sets, func(_ string, s *keySet) bool { return now.Sub(s.attempted) > maxAge })
		if len(sets) >= maxIssuers {
			return nil
		}
		set = &keySet{}
		sets[issuer.URL] = set
	}
	if now.Sub(set.attempted) >= minFetchInterval {
		set.attempted, set.done = now, make(chan struct{})
		go v.fetch(issuer, set, now, set.done)
	}
	return set.done
}

// fetch has its own context. Otherwise a client could cancel the only fetch of each interval.
func (v *Verifier) fetch(issuer Issuer, set *keySet, began time.Time, done chan<- struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	keys, err := v.download(ctx, issuer)
	if err != nil {
		v.log.Warn("cannot fetch keys of identity provider", "account", issuer.Account, "issuer", issuer.URL, "err", err)
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	set.keys, set.fetched = keys, began
}

// download reads an issuer's keys with the client that its account may use.
func (v *Verifier) download(ctx context.Context, issuer Issuer) ([]jose.JSONWebKey, error) {
	client := v.publicClient
	switch {
	case issuer.Trusted && issuer.URL == v.access.Issuer:
		return v.access.download(ctx)
	case issuer.Trusted:
		client = v.trustedClient
	}
	location, err := discover(ctx, client, issuer.URL)
	if err != nil {
		return nil, err
	}
	return getKeys(ctx, client, location)
}

// discover returns the jwks_uri in an issuer's discovery document.
func discover(ctx context.Context, client *http.Client, issuer string) (string, error) {
	var discovery struct {
		Issuer  string `json:"issuer"`
		KeysURL string `json:"jwks_uri"`
	}
	if err := getJSON(ctx, client, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration", &discovery); err != nil {
		return "", err
	}
	if discovery.Issuer != issuer {
		return "", fmt.Errorf("discovery document names issuer %.255q", discovery.Issuer)
	}
	if isHTTPS(issuer) && !isHTTPS(discovery.KeysURL) || len(discovery.KeysURL) > maxURLLength {
		return "", fmt.Errorf("jwks_uri %.255q is too long or lacks TLS", discovery.KeysURL)
	}
	return discovery.KeysURL, nil
}

func getKeys(ctx context.Context, client *http.Client, location string) ([]jose.JSONWebKey, error) {
	var document struct{ Keys []json.RawMessage }
	if err := getJSON(ctx, client, location, &document); err != nil {
		return nil, err
	}
	var keys []jose.JSONWebKey
	for _, raw := range document.Keys[:min(len(document.Keys), maxKeys)] {
		if key, ok := parseSigningKey(raw); ok {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// parseSigningKey reports whether raw is a public key for signatures. Issuers also publish other keys.
func parseSigningKey(raw []byte) (key jose.JSONWebKey, ok bool) {
	// The parser validates private keys, which can take very long.
	var private struct {
		D json.RawMessage `json:"d"`
	}
	if json.Unmarshal(raw, &private) != nil || private.D != nil || key.UnmarshalJSON(raw) != nil {
		return key, false
	}
	if k, isRSA := key.Key.(*rsa.PublicKey); isRSA && (k.N.BitLen() < minRSABits || k.N.BitLen() > maxRSABits) {
		return key, false
	}
	return jose.JSONWebKey{KeyID: key.KeyID, Key: key.Key}, key.IsPublic() && key.Use != "enc"
}
