package iam

import (
	"context"
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// maxCachedBytes limits the estimated size of a snapshot's logins, because sessions have no quota.
const maxCachedBytes = 64 << 20

// login is what a valid access key, with its token if any, resolves to in one snapshot. With thousands of
// users, each pointer that a request follows is a cache miss. So one allocation holds all that a request reads.
type login struct {
	// accessKey backs the strings that name the key.
	accessKey  [20]byte
	keys       *configuredKeys // a cached login is valid only with these
	credential sigv4.Credential
	signingKey sigv4.KeyCache
	identity   Identity
	// isUsed is set by each request of a person. It is nil for other callers.
	isUsed *atomic.Bool
}

// Lookup implements sigv4.CredentialStore. It fails with InvalidAccessKeyId, InvalidToken,
// ExpiredToken or ServiceUnavailable. It never waits; after a failure, call Reload and try again.
func (d *Directory) Lookup(accessKey, token string) (sigv4.Credential, error) {
	s, err := d.snapshotFor(accessKey)
	if err != nil {
		return sigv4.Credential{}, err
	}
	l, err := s.login(accessKey, token)
	if err != nil {
		return sigv4.Credential{}, err
	}
	return l.credential, nil
}

// Identify returns the current rights of an authenticated or anonymous principal. It fails like
// Lookup, but waits like Current. If it returns the same pointer twice, the rights have not changed.
func (d *Directory) Identify(ctx context.Context, p sigv4.Principal) (*Identity, error) {
	if p.Anonymous {
		return anonymous, nil
	}
	s, err := d.snapshotFor(p.AccessKey)
	if err != nil {
		s, err = d.Current(ctx)
	}
	if err != nil {
		return nil, err
	}
	return s.Identify(p)
}

// snapshotFor is like cached, but never fails for the configured key.
func (d *Directory) snapshotFor(accessKey string) (*Snapshot, error) {
	if s := d.state.Load().snapshot; s.IsConfiguredKey(accessKey) {
		return s, nil
	}
	return d.cached()
}

// Identify returns the rights of an authenticated principal in this snapshot.
func (s *Snapshot) Identify(p sigv4.Principal) (*Identity, error) {
	l, err := s.login(p.AccessKey, p.Token)
	if err != nil {
		return nil, err
	}
	if p.Serial != 0 && p.Serial != l.credential.Principal.Serial {
		return nil, s3err.New(s3err.InvalidAccessKeyId)
	}
	if l.isUsed != nil && !l.isUsed.Load() {
		l.isUsed.Store(true)
	}
	return &l.identity, nil
}

func (s *Snapshot) login(accessKey, token string) (l *login, err error) {
	keys := s.dir.keys.Load()
	if token == "" && accessKey == keys.accessKey() {
		return &keys.root, nil
	}
	if l = s.logins.get(accessKey, token); l == nil || l.keys != keys {
		if token == "" {
			l, err = s.resolveKey(accessKey)
		} else {
			l, err = s.resolveSession(accessKey, token)
		}
		if err != nil {
			return nil, err
		}
		l.keys = keys
		if id := &l.identity; id.person != nil {
			l.isUsed = s.dir.uses.flag(usedKey{id.owner, id.origin.Key})
		}
		l = s.logins.add(l)
	}
	if session := l.identity.Session; session != nil && !s.dir.cfg.Now().Before(session.Expires) {
		return nil, s3err.New(s3err.ExpiredToken)
	}
	if expires := l.identity.KeyExpires; !expires.IsZero() && !s.dir.cfg.Now().Before(expires) {
		return nil, s3err.New(s3err.InvalidAccessKeyId)
	}
	if p := l.identity.person; p != nil && !p.Lapses.IsZero() && p.HasLapsed(s.dir.cfg.Now()) {
		return nil, s3err.NewMessage(s3err.InvalidAccessKeyId, "This key has lapsed. It works again once its owner has signed in at the console.")
	}
	return l, nil
}

func (s *Snapshot) resolveKey(accessKey string) (*login, error) {
	owner := s.ByKey(accessKey)
	account := s.accountOf(owner)
	if account == nil {
		return nil, s3err.New(s3err.InvalidAccessKeyId)
	}
	key := owner.Keys[owner.KeyIndex(accessKey)]
	if owner.isSuspended() || !key.IsActive(account.Generation) {
		return nil, s3err.New(s3err.InvalidAccessKeyId)
	}
	secret, _, err := s.dir.openSecret(owner, &key)
	if err != nil {
		return nil, storeError(fmt.Errorf("decrypt secret of %s: %w", key.ID, err))
	}
	l := new(login)
	s.initIdentity(&l.identity, account, owner, nil, KeyLimits{owner.keyPolicies[key.ID], key.Expires, owner.ID, key.documents(), owner.Person})
	l.identity.origin = newOrigin(key.ID, string(secret), key.Epoch)
	l.setCredential(account, Key{ID: key.ID, Secret: string(secret)}, "")
	l.credential.Principal.Serial = key.Epoch + 1
	return l, nil
}

// setCredential completes a login that has its identity. It copies the key's id and the token, which may point into a request.
func (l *login) setCredential(account *Entity, key Key, token string) {
	id := unsafe.String(unsafe.SliceData(append(l.accessKey[:0], key.ID...)), len(key.ID))
	p := sigv4.Principal{AccessKey: id, Token: strings.Clone(token), Origin: l.identity.originName(), ID: account.Canonical, DisplayName: account.Name}
	if p.Origin == id && l.identity.summary == nil {
		p.Origin = id // the same text, but in this allocation, which the request then retains
	}
	l.credential = sigv4.Credential{SecretKey: key.Secret, Principal: p, Cache: &l.signingKey}
}

// size estimates the memory that the login does not share with its snapshot.
func (l *login) size() int {
	id := &l.identity
	size := 1024 + 128*len(id.keys) + 32*len(id.Policies) + 8*len(l.credential.Principal.Token)
	if id.Session != nil && len(id.Session.Policy) > 0 {
		size += id.SessionPolicies[0].Policy.Size() // the others are managed policies
	}
	return size
}

// loginCache holds only valid logins, so an unauthenticated client cannot fill it.
type loginCache struct {
	mu sync.RWMutex
	// logins is indexed by a hash of the access key, which keeps the table small. If two collide, the later one stays.
	logins map[uint64]*login
	bytes  int
}

var loginSeed = maphash.MakeSeed()

// matches reports whether l is the login of this key and token. l may be nil.
func (l *login) matches(accessKey, token string) bool {
	return l != nil && l.credential.Principal.AccessKey == accessKey && l.credential.Principal.Token == token
}

func (c *loginCache) get(accessKey, token string) *login {
	c.mu.RLock()
	l := c.logins[maphash.String(loginSeed, accessKey)]
	c.mu.RUnlock()
	if !l.matches(accessKey, token) {
		return nil
	}
	return l
}

// add caches and returns l, or returns the login that a concurrent call has cached.
func (c *loginCache) add(l *login) *login {
	p := &l.credential.Principal
	key := maphash.String(loginSeed, p.AccessKey)
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached := c.logins[key]; cached.matches(p.AccessKey, p.Token) && cached.keys == l.keys {
		return cached
	}
	if c.logins == nil || c.bytes > maxCachedBytes {
		c.logins, c.bytes = map[uint64]*login{}, 0
	}
	c.logins[key] = l
	c.bytes += l.size()
	return l
}
