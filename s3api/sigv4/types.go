package sigv4

import (
	"cmp"
	"errors"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// Principal is the sender of a request.
type Principal struct {
	// Anonymous is set for a request without credentials. All other fields are then empty.
	Anonymous bool
	AccessKey string
	// Token is the session token of temporary credentials. It is secret.
	Token string
	// Origin is the same for a long-term key and all sessions obtained with it. Limits for fairness count
	// by it, because anybody can get more sessions.
	Origin string
	// Serial tells apart the keys that have had this AccessKey, so a request never gets the rights of a later one. It may be zero.
	Serial int
	// ID is the canonical id of the account, and DisplayName its name. Both occur in the Owner
	// element in XML.
	ID          string
	DisplayName string
}

// Credential is the secret and principal of an access key.
type Credential struct {
	SecretKey string
	Principal Principal
	// Cache is optional. It must never be used with another secret.
	Cache *KeyCache
}

// CredentialStore looks up credentials. Lookup is called for every signed request. It must be
// safe for concurrent use and must not block on the network.
type CredentialStore interface {
	// Lookup returns the credential of an access key. token is the request's session token, or "". Errors are *s3err.Error.
	Lookup(accessKey, token string) (Credential, error)
}

// Static is a CredentialStore with fixed, permanent keys.
type Static map[string]Credential

// Lookup implements CredentialStore.
func (s Static) Lookup(accessKey, token string) (Credential, error) {
	c, ok := s[accessKey]
	switch {
	case !ok:
		return Credential{}, s3err.New(s3err.InvalidAccessKeyId).With("AWSAccessKeyId", accessKey)
	case token != "":
		return Credential{}, s3err.New(s3err.InvalidToken)
	}
	return c, nil
}

// AuthKind is how a request was authenticated.
type AuthKind uint8

// The kinds of authentication.
const (
	AuthAnonymous AuthKind = iota
	AuthHeader
	AuthPresigned
	AuthPresignedV2
	AuthForm
	AuthFormV2
	AuthHeaderV2
)

// InHeader reports whether the signature, of either version, is in the Authorization header.
func (k AuthKind) InHeader() bool { return k == AuthHeader || k == AuthHeaderV2 }

// String returns the name for logs and metrics.
func (k AuthKind) String() string {
	switch k {
	case AuthHeader:
		return "header"
	case AuthPresigned:
		return "presigned"
	case AuthPresignedV2:
		return "presigned-v2"
	case AuthForm:
		return "form"
	case AuthFormV2:
		return "form-v2"
	case AuthHeaderV2:
		return "header-v2"
	}
	return "anonymous"
}

// PayloadKind is the kind of x-amz-content-sha256.
type PayloadKind uint8

// The kinds of payload.
const (
	// PayloadUnsigned is UNSIGNED-PAYLOAD. It is also used for presigned and anonymous requests.
	PayloadUnsigned PayloadKind = iota
	// PayloadHash is the SHA-256 of the complete body.
	PayloadHash
	// PayloadStreaming is STREAMING-AWS4-HMAC-SHA256-PAYLOAD.
	PayloadStreaming
	// PayloadStreamingTrailer is STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER.
	PayloadStreamingTrailer
	// PayloadUnsignedTrailer is STREAMING-UNSIGNED-PAYLOAD-TRAILER.
	PayloadUnsignedTrailer
)

// Streaming reports whether the body is aws-chunked.
func (k PayloadKind) Streaming() bool { return k >= PayloadStreaming }

// SignedChunks reports whether every chunk has a signature.
func (k PayloadKind) SignedChunks() bool {
	return k == PayloadStreaming || k == PayloadStreamingTrailer
}

// Payload is the parsed x-amz-content-sha256.
type Payload struct {
	Kind   PayloadKind
	SHA256 [32]byte // if Kind is PayloadHash
}

// Request is the input of Verify.
type Request struct {
	Route   *route.Request // method, raw path, decoded path, query
	Headers head.Fields
	// Host is the host name that the client signed: the Host header, or the original one as
	// reported by a trusted proxy.
	Host string
	// ContentLength is the length of the body if it is positive.
	ContentLength int64
	// BodySHA256 is the hash of the body in hex. It is set for calls (route.Operation.IsCall), whose clients send no x-amz-content-sha256.
	BodySHA256 string
}

// Result describes a verified request.
type Result struct {
	Principal Principal
	Kind      AuthKind
	Payload   Payload
	// Service and SignedAt are those of a signature of version 4.
	Service  string
	SignedAt time.Time
	// Signature is the signature of version 4 in a header or URL, in hex of either case. It is secret.
	Signature string
	// SignsLength reports whether the signature covers Content-Length. If the header is missing, the client signed 0.
	SignsLength bool
	// Chunks verifies the chunk signatures of a streaming body. It is nil unless
	// Payload.Kind.SignedChunks() is true.
	Chunks *ChunkVerifier
	// FromQuery has the signed headers that a presigned URL has in its query. They must be
	// treated like the headers of the request.
	FromQuery head.Fields
	// URLSignature identifies a presigned URL or form, however a request spells it. It is empty for other requests, and
	// secret.
	URLSignature string
}

// Config configures a Verifier.
type Config struct {
	Store CredentialStore
	Now   func() time.Time
	// MaxSkew is the maximum difference between the client's clock and ours. Default 15 min.
	MaxSkew time.Duration
	// RefuseSigV2 refuses Signature Version 2 with 400 InvalidRequest.
	RefuseSigV2 bool
	// Service is the service that the scope of a signature must have. Default s3. For route.QueryAPI it is iam or sts, and for route.QueueAPI sqs.
	Service string
}

// WithDefaults returns the configuration with defaults for its zero fields.
func (c Config) WithDefaults() Config {
	c.MaxSkew = cmp.Or(c.MaxSkew, 15*time.Minute)
	c.Service = cmp.Or(c.Service, service)
	return c
}

// Validate returns all errors in the configuration, joined.
func (c Config) Validate() error {
	var errs []error
	if c.Store == nil {
		errs = append(errs, errors.New("sigv4: Store is missing"))
	}
	if c.Now == nil {
		errs = append(errs, errors.New("sigv4: Now is missing"))
	}
	if c.MaxSkew < 0 {
		errs = append(errs, errors.New("sigv4: MaxSkew must not be negative"))
	}
	return errors.Join(errs...)
}
