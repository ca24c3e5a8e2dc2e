package webid

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"catena/s3api/stage"
)

// The errors of Verify that do not mean a forged or malformed token.
var (
	ErrExpired     = errors.New("token has expired")
	ErrUnreachable = errors.New("keys of the issuer are unavailable")
)

const maxHeaderLength = 4 << 10

// algorithms lists the accepted signature algorithms. All are asymmetric: with HMAC, the public key
// would be enough to forge a token.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Issuer is an identity provider that an account has registered.
type Issuer struct {
	Account string
	URL     string
	// Trusted allows private addresses and plain HTTP. It is the same for all issuers of an account.
	Trusted bool
}

// Token is a well-formed token whose signature has not been verified.
type Token struct {
	// Issuer is the URL that the token claims to be from.
	Issuer string

	raw    string
	header jose.Header
}

// Parse parses a token and checks its algorithm.
func Parse(raw string) (Token, error) {
	// A header may embed a key, which is never used but can be very expensive to parse.
	if strings.IndexByte(raw, '.') > maxHeaderLength {
		return Token{}, errors.New("token header is too long")
	}
	signed, err := jose.ParseSignedCompact(raw, algorithms)
	if err != nil {
		return Token{}, err
	}
	var claims struct {
		Issuer string `json:"iss"`
	}
	err = json.Unmarshal(signed.UnsafePayloadWithoutVerification(), &claims)
	return Token{Issuer: claims.Issuer, raw: raw, header: signed.Signatures[0].Header}, err
}

// Verifier verifies tokens and caches the keys of their issuers. It is safe for concurrent use.
type Verifier struct {
	trustedClient, publicClient *http.Client
	access                      Access

	now func() time.Time
	log *slog.Logger

	mu      sync.Mutex
	sets    map[string]map[string]*keySet // by account and URL
	waiters map[string]int                // by account
}

// NewVerifier returns a verifier. It uses the client, which may be nil, only for trusted issuers.
func NewVerifier(client *http.Client, now func() time.Time, log *slog.Logger) *Verifier {
	return &Verifier{
		trustedClient: withoutRedirects(*cmp.Or(client, http.DefaultClient)), publicClient: newPublicClient(),
		now: now, log: log, sets: map[string]map[string]*keySet{}, waiters: map[string]int{},
	}
}

// Verify checks a token's signature, issuer and period of validity. The caller must check its audience.
// It takes a turn for each attempt, and has none while it fetches keys.
func (v *Verifier) Verify(ctx context.Context, issuer Issuer, token Token, turn stage.Turn) (verified *oidc.IDToken, err error) {
	attempt := func(age time.Duration) error {
		return turn.Do(ctx, func() (err error) {
			verified, err = v.verifyCached(ctx, issuer, token, age)
			return err
		})
	}
	if err = attempt(refreshAge); err == nil || errors.Is(err, ErrExpired) {
		return verified, err
	}
	v.refresh(ctx, issuer) // the issuer may have rotated its keys
	err = attempt(maxAge)
	return verified, err
}

func (v *Verifier) verifyCached(ctx context.Context, issuer Issuer, token Token, age time.Duration) (*oidc.IDToken, error) {
	keys, ok := v.cachedKeys(issuer, token.header.KeyID, age)
	if !ok {
		return nil, ErrUnreachable
	}
	// Parse has checked the algorithm.
	config := &oidc.Config{SkipClientIDCheck: true, SupportedSigningAlgs: []string{token.header.Algorithm}, Now: v.now}
	verified, err := oidc.NewVerifier(issuer.URL, &oidc.StaticKeySet{PublicKeys: keys}, config).Verify(ctx, token.raw)
	if _, expired := errors.AsType[*oidc.TokenExpiredError](err); expired {
		return nil, ErrExpired
	}
	return verified, err
}
