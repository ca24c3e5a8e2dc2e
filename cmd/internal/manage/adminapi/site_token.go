package adminapi

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"regexp"
	"strings"
	"time"
)

// OpSiteToken makes a token with which another site pairs with this one, or switches roles. It revokes the earlier one.
var OpSiteToken = declare[SiteTokenRequest, SiteToken](Route{Path: "/v1/site/token"})

// OpWithToken is the only request that a token can sign.
var OpWithToken = declare[TokenCall, TokenReply](Route{Path: "/v1/site/with-token", Parallel: 2, Replay: ReplayTokens, IsForTokens: true})

// OpRememberSite stores the addresses of the other site. It refuses an S3 address that does not answer.
var OpRememberSite = declare[OtherSite, Site](Route{Path: "/v1/site/other"})

// OpWithholdAdmin stops the copying of the admin credentials for good. If a standby has them, they also become an ordinary key for S3.
var OpWithholdAdmin = declare[SiteRequest, Site](Route{Path: "/v1/site/withhold"})

// Values of TokenCall.Action, besides HandOver and CancelHandover.
const (
	DescribeSite = "describe"
	PairSite     = "pair"
	AcceptSite   = "accept"
)

// CauseAdminIsCopied means that the admin credentials must be replaced first.
const CauseAdminIsCopied = "AdminIsCopied"

// DefaultKeep is the time for which a standby keeps versions, unless its operator has chosen one.
const DefaultKeep = 30 * 24 * time.Hour

// SiteTokenRequest describes a token. It needs feature level 27, as do the requests that prepare a switch.
type SiteTokenRequest struct {
	IsForSwitch bool  `json:"switch,omitempty"`       // for a switch instead of a pairing
	KeepSeconds int64 `json:"keep_seconds,omitempty"` // how long this site keeps versions after the switch. The default is its earlier time, or 30 days
	// Endpoint is the URL of the other site's S3 API, which is the only one to which a token for a switch can have this site copied.
	// The default is the one that this site remembers.
	Endpoint string `json:"endpoint,omitempty"`
}

// Validate returns an error if a field is out of range.
func (r SiteTokenRequest) Validate() error {
	if r.KeepSeconds < 0 || r.KeepSeconds > int64(MaxKeep/time.Second) {
		return errors.New("the time to keep must be between 1s and 100 years")
	}
	return nil
}

// SiteToken is a secret for the operator of another site.
type SiteToken struct {
	Token   string    `json:"token"`   // the token
	Expires time.Time `json:"expires"` // when it ends, unless its use has begun
	// Endpoint is the only address to which a token for a switch can have this site copied. Without it, the holder chooses one.
	Endpoint string `json:"endpoint,omitempty"`
}

// TokenCall is a step of a pairing or a switch, at the site that has made the token.
type TokenCall struct {
	Action      string       `json:"action"`           // `describe` or `pair`, and in a switch also `handover`, `cancel` or `accept`
	IsForSwitch bool         `json:"switch,omitempty"` // whether it is a step of a switch. The token must be of that kind
	Caller      SiteIdentity `json:"caller"`           // the SiteIdentity of the other site
	Pairing     Pairing      `json:"pairing,omitzero"` // the Pairing for `pair`
}

// TokenReply is the response to a TokenCall.
type TokenReply struct {
	Site Site        `json:"site"`          // the Site after the step
	Keys StandbyKeys `json:"keys,omitzero"` // the StandbyKeys after `accept`
	// SecretDigest lets a pairing notice that both sites have the same secret key.
	SecretDigest string `json:"secret_digest,omitempty"`
}

// OtherSite has what operators have told a site about the other one, so that a switch needs no flags for it.
type OtherSite struct {
	ID        string `json:"id"`                  // the id of that cluster
	Admin     string `json:"admin,omitempty"`     // the URL of its admin listener
	Endpoint  string `json:"endpoint,omitempty"`  // the URL of its S3 API
	CA        string `json:"ca,omitempty"`        // certificates in PEM to trust for both
	Bandwidth int64  `json:"bandwidth,omitempty"` // the most bytes to send to it in a second
	Switch    string `json:"switch,omitempty"`    // the id of the token with which this site has last taken over from it
}

// Token signs requests like a pair of keys. So its secret never crosses the network.
type Token struct{ ID, Secret string }

// tokenKeyPrefix has a character that no access key can have.
const tokenKeyPrefix = "token:"

var tokenForm = regexp.MustCompile(`^catena-site-([A-Z2-7]{26})-([0-9a-f]{40})$`)

// DeriveToken returns the token with an id, so a site stores no more than that. New admin credentials or a new cluster secret revoke it.
func DeriveToken(id string, clusterSecret [32]byte, adminAccess, adminSecret string) Token {
	return Token{ID: id, Secret: digest(clusterSecret[:], "catena site token", id, adminAccess, adminSecret)}
}

// DigestOf returns a digest of a secret key that is good only for this token.
func (t Token) DigestOf(secretKey string) string {
	return digest([]byte(t.Secret), "catena secret key", secretKey)
}

func digest(key []byte, parts ...string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(mac.Sum(nil)[:20])
}

// Text returns the form that ParseToken accepts.
func (t Token) Text() string { return "catena-site-" + t.ID + "-" + t.Secret }

// AccessKey returns the access key with which the token signs.
func (t Token) AccessKey() string { return tokenKeyPrefix + t.ID }

// TokenID reverses Token.AccessKey. It reports false for any other access key.
func TokenID(accessKey string) (string, bool) { return strings.CutPrefix(accessKey, tokenKeyPrefix) }

// ParseToken ignores white space around a token. Its error does not quote the text, which may be a secret.
func ParseToken(text string) (Token, error) {
	found := tokenForm.FindStringSubmatch(strings.TrimSpace(text))
	if found == nil {
		return Token{}, errors.New("the token is malformed: want the line that `catena replicate token` has printed at the other site")
	}
	return Token{ID: found[1], Secret: found[2]}, nil
}
