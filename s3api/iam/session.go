package iam

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/s3api/s3err"
)

// MaxTokenLength leaves room for the rest of a request in 8 KiB of headers or URL, a common limit in proxies.
const MaxTokenLength = 5 << 10

var tokenEncoding = base64.RawURLEncoding.Strict()

// Session describes temporary credentials. It grants nothing itself: the rights are those of its
// subject at the time of use, limited by the session policies.
type Session struct {
	Subject string    `json:"subject"` // id of the role, user or account
	Name    string    `json:"name,omitempty"`
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires"`
	// Requires lists the ids of the provider and the roles through which the session was obtained.
	// Deleting one of them ends the session. It may also have results of Entity.Requirement.
	Requires []string `json:"requires,omitempty"`
	// Generation is that of the role, if the subject is one.
	Generation string `json:"generation,omitempty"`

	// OwnRights is set for an AssumeRole without a role. The subject is the user or account that called it.
	OwnRights bool `json:"own,omitempty"`

	Policy          json.RawMessage `json:"policy,omitempty"`
	ManagedPolicies []string        `json:"managed,omitempty"` // ids

	Tags           map[string]string   `json:"tags,omitempty"`
	TransitiveTags []string            `json:"transitive,omitempty"` // keys in Tags
	SourceIdentity string              `json:"source,omitempty"`
	Claims         map[string][]string `json:"claims,omitempty"` // condition keys of a web identity
}

// ownRightsFormat is the format of a token with OwnRights. A release that does not know that field would grant more than
// the session policies, so it must refuse the token.
const ownRightsFormat = 2

func (s *Session) format() int {
	if s.OwnRights {
		return ownRightsFormat
	}
	return formatVersion
}

// origin identifies the long-term key that a chain of sessions began with. It is zero for a web identity that has assumed a role.
type origin struct {
	Key string `json:"key"`
	// Person replaces Key if the chain began with a person's sign-in. It is the id of the user.
	Person string `json:"person,omitempty"`
	// Stamp changes when the key is deactivated, when the configured key gets another secret, or when the person's sign-ins end.
	Stamp string `json:"stamp"`
	// Generation is that of the first account for a person, and for the configured key. Both outlive DisableAccountKeys.
	Generation string `json:"generation,omitempty"`
}

// signInOrigin returns the origin of a session that a person obtains from the provider in this snapshot.
func (s *Snapshot) signInOrigin(user *Entity) origin {
	return origin{Person: user.ID, Stamp: strconv.Itoa(user.Person.Epoch), Generation: s.Generation(user.Account)}
}

func newOrigin(accessKey, secret string, epoch int) origin {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s", epoch, secret))
	return origin{Key: accessKey, Stamp: tokenEncoding.EncodeToString(sum[:12])}
}

// originOf returns the origin of a session that a caller obtains in this snapshot.
func (s *Snapshot) originOf(caller *Identity) origin {
	o := caller.origin
	if caller.Session == nil && s.IsConfiguredKey(o.Key) {
		o.Generation = s.Generation(s.dir.first.ID)
	}
	return o
}

// originName returns the long-term key behind a caller. For a web identity it returns the id of the role.
func (id *Identity) originName() string { return cmp.Or(id.origin.Key, id.Entity.ID) }

// tokenContent is the plaintext of a session token.
type tokenContent struct {
	Format int    `json:"format"`
	Secret string `json:"secret"`
	Origin origin `json:"origin,omitzero"`
	Session
}

// Issue returns the key and token of a new session, which ends when the caller's credential is
// revoked. The caller must already be authorized.
func (d *Directory) Issue(caller *Identity, session Session) (Key, string, error) {
	if parent := caller.Session; parent != nil {
		session.Requires = slices.Concat(session.Requires, parent.Requires, []string{parent.Subject})
		slices.Sort(session.Requires)
		session.Requires = slices.Compact(session.Requires)
	}
	key, from := newKey("ASIA"), d.state.Load().snapshot.originOf(caller)
	plaintext, err := json.Marshal(tokenContent{Format: session.format(), Secret: key.Secret, Origin: from, Session: session})
	if err != nil {
		return Key{}, "", err
	}
	token := tokenEncoding.EncodeToString(d.tokenCipher(key.ID).Seal(nil, nil, plaintext, nil))
	if len(token) > MaxTokenLength {
		return Key{}, "", Errorf(PackedPolicyTooLarge, "The session's policies and tags need a token of %d bytes. The limit is %d.", len(token), MaxTokenLength)
	}
	return key, token, nil
}

// openToken returns the content of a token, or nil if it was not issued with this access key.
func (d *Directory) openToken(accessKey, token string) *tokenContent {
	if len(token) > MaxTokenLength {
		return nil
	}
	sealed, err := tokenEncoding.DecodeString(token)
	// The decoder skips line breaks, which would give a token many spellings.
	if err != nil || tokenEncoding.EncodedLen(len(sealed)) != len(token) {
		return nil
	}
	plaintext, err := d.tokenCipher(accessKey).Open(nil, nil, sealed, nil)
	var content tokenContent
	if err != nil || json.Unmarshal(plaintext, &content) != nil || content.Format != content.format() {
		return nil
	}
	return &content
}

func (s *Snapshot) resolveSession(accessKey, token string) (*login, error) {
	content := s.dir.openToken(accessKey, token)
	if content == nil || s.isRevoked(content) {
		return nil, s3err.New(s3err.InvalidToken)
	}
	limits, ok := s.limitsOf(content.Origin)
	if !ok {
		return nil, s3err.New(s3err.InvalidToken)
	}
	subject := s.ByID(content.Subject)
	account := s.accountOf(subject)
	l := new(login)
	s.initIdentity(&l.identity, account, subject, &content.Session, limits)
	l.identity.origin = content.Origin
	if l.identity.IsSignIn() {
		l.identity.Policies = append(l.identity.Policies, ownKeys)
	}
	l.setCredential(account, Key{ID: accessKey, Secret: content.Secret}, token)
	return l, nil
}

func (s *Snapshot) isRevoked(content *tokenContent) bool {
	isGone := func(required string) bool {
		id, _, isPerson := strings.Cut(required, "/")
		e := s.ByID(id)
		return s.accountOf(e) == nil || isPerson && (e.Person == nil || e.Requirement() != required)
	}
	if isGone(content.Subject) || slices.ContainsFunc(content.Requires, isGone) {
		return true
	}
	e := s.ByID(content.Subject)
	return e.Kind == KindRole && content.Generation != s.Generation(e.Account)
}

// limitsOf returns the current limits of the key or the sign-in behind a session, or false if that has been revoked.
func (s *Snapshot) limitsOf(o origin) (KeyLimits, bool) {
	if o.Person != "" {
		user := s.ByID(o.Person)
		if user == nil || user.Person == nil || user.isSuspended() || s.signInOrigin(user) != o {
			return KeyLimits{}, false
		}
		return KeyLimits{owner: user.ID, person: user.Person}, true
	}
	if o.Key == "" {
		return KeyLimits{}, true
	}
	l, err := s.login(o.Key, "")
	if err != nil || s.originOf(&l.identity) != o {
		return KeyLimits{}, false
	}
	return l.identity.KeyLimits, true
}
