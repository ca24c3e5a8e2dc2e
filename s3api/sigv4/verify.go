package sigv4

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// Verifier verifies requests. It is safe for concurrent use.
type Verifier struct {
	cfg Config
}

// New returns a Verifier.
func New(cfg Config) (*Verifier, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return &Verifier{cfg: cfg}, nil
}

// WithStore returns a copy of v that looks up credentials in another store.
func (v *Verifier) WithStore(store CredentialStore) *Verifier {
	other := *v
	other.cfg.Store = store
	return &other
}

// Verify authenticates a request. Errors are *s3err.Error.
func (v *Verifier) Verify(r *Request) (*Result, error) {
	for _, name := range [...]string{"authorization", "x-amz-date", "date", "x-amz-content-sha256", "x-amz-security-token"} {
		if r.Headers.Count(name) > 1 {
			return nil, s3err.NewMessage(s3err.InvalidArgument, "The header "+name+" was given more than once.").With("ArgumentName", name)
		}
	}
	q := r.Route.Query
	header := r.Headers.Has("authorization")
	presigned := q.Has("X-Amz-Signature") || q.Has("X-Amz-Algorithm")
	presignedV2 := hasV2(q)
	headerV2 := strings.HasPrefix(r.Headers.Get("authorization"), schemeV2)
	isV2 := presignedV2 || headerV2
	switch {
	case isV2 && v.cfg.RefuseSigV2:
		return nil, refusedV2()
	case header && (presigned || presignedV2), presigned && presignedV2:
		return nil, severalMechanisms()
	case isV2 && (r.Route.Op.IsControl() || r.Route.Op.IsCall() || r.Route.Op == route.Extension): // Version 2 does not sign their parameters
		return nil, refusedV2()
	case headerV2:
		return v.verifyHeaderV2(r)
	case header:
		return v.verifyHeader(r)
	case presigned:
		return v.verifyPresigned(r)
	case presignedV2:
		return v.verifyPresignedV2(r)
	}
	return anonymous(r)
}

// anonymous returns the Result for a request without credentials. It refuses incomplete
// credentials.
func anonymous(r *Request) (*Result, error) {
	q := r.Route.Query
	for i := range q {
		switch q[i].Name {
		case "X-Amz-Credential", "X-Amz-SignedHeaders", "X-Amz-Security-Token", "X-Amz-Expires":
			return nil, s3err.New(s3err.AccessDenied)
		}
		if strings.HasPrefix(q[i].Name, "response-") {
			return nil, s3err.NewMessage(s3err.InvalidRequest, "Request specific response headers cannot be used for anonymous GET requests.")
		}
	}
	if r.Headers.Has("x-amz-security-token") {
		return nil, s3err.New(s3err.AccessDenied)
	}
	res := &Result{Principal: Principal{Anonymous: true}, Kind: AuthAnonymous}
	if text, ok := r.Headers.Lookup("x-amz-content-sha256"); ok {
		var err error
		if res.Payload, err = ParsePayload(text); err != nil {
			return nil, err
		}
		if res.Payload.Kind.SignedChunks() {
			return nil, s3err.NewMessage(s3err.InvalidRequest, "Anonymous requests cannot have a signed streaming payload.")
		}
	}
	return res, nil
}

// checkService refuses signatures for other services. A signature for S3 must not be valid for
// the cluster's administration, and vice versa.
func (v *Verifier) checkService(r *Request, p *signedParts) error {
	switch op := r.Route.Op; {
	case op == route.QueryAPI && p.service != "iam" && p.service != "sts":
		return malformed(p.presigned, `incorrect service. This request belongs to "iam" or "sts".`)
	case op == route.QueueAPI && p.service != "sqs":
		return malformed(p.presigned, `incorrect service. This request belongs to "sqs".`)
	case op.IsCall(), p.service == v.cfg.Service:
		return nil
	}
	return malformed(p.presigned, "incorrect service. This endpoint belongs to \""+v.cfg.Service+"\".")
}

func (v *Verifier) verifyHeader(r *Request) (*Result, error) {
	p, err := parseAuthorization(r.Headers.Get("authorization"))
	if err == nil {
		err = v.checkService(r, p)
	}
	if err != nil {
		return nil, err
	}
	t, timestamp, ok := requestTime(r)
	if !ok {
		return nil, missingDate()
	}
	p.timestamp, p.signedAt = timestamp, t
	if p.date != p.timestamp[:8] {
		return nil, malformed(false, "Invalid credential date. This date is not the same as X-Amz-Date.")
	}
	if err := v.checkSkew(t); err != nil {
		return nil, err
	}
	p.payloadHash = cmp.Or(r.BodySHA256, r.Headers.Get("x-amz-content-sha256"))
	if p.payloadHash == "" && !r.Headers.Has("x-amz-content-sha256") {
		// Generic signers, such as that of curl 7, sign the hash without sending it. It is known only if there is no body.
		if r.ContentLength > 0 || r.Headers.Has("transfer-encoding") || p.signs("x-amz-content-sha256") {
			return nil, s3err.NewMessage(s3err.InvalidRequest, "Missing required header for this request: x-amz-content-sha256. "+
				"It must be the SHA-256 of the body, or UNSIGNED-PAYLOAD.")
		}
		p.payloadHash = emptySHA256
	}
	payload, err := ParsePayload(p.payloadHash)
	if err != nil {
		return nil, err
	}
	return v.verifySignature(r, p, payload, AuthHeader, r.Headers.Get("x-amz-security-token"))
}

func (v *Verifier) verifyPresigned(r *Request) (*Result, error) {
	p, expires, err := parsePresigned(r)
	if err == nil {
		err = v.checkService(r, p)
	}
	if err != nil {
		return nil, err
	}
	q := r.Route.Query
	p.timestamp = q.Get("X-Amz-Date")
	if err := v.checkPresignedTime(p, expires, q.Get("X-Amz-Expires")); err != nil {
		return nil, err
	}
	p.payloadHash = "UNSIGNED-PAYLOAD"
	if r.BodySHA256 != "" {
		p.payloadHash = r.BodySHA256
	} else if text, ok := r.Headers.Lookup("x-amz-content-sha256"); ok {
		p.payloadHash = text
	} else if text, ok := q.Lookup("X-Amz-Content-Sha256"); ok {
		p.payloadHash = text
	} else if text, ok := q.LookupHeader("x-amz-content-sha256"); ok && p.signs("x-amz-content-sha256") {
		p.payloadHash = text // it becomes a header, which policies trust
	}
	payload, err := ParsePayload(p.payloadHash)
	if err != nil {
		return nil, err
	}
	if payload.Kind.SignedChunks() {
		return nil, s3err.NewMessage(s3err.InvalidRequest, "A presigned request cannot have a signed streaming payload.")
	}
	return v.verifySignature(r, p, payload, AuthPresigned, tokenOf(r.Headers, q))
}

// checkPresignedTime checks that a presigned URL is valid now. expiresText is X-Amz-Expires as sent.
func (v *Verifier) checkPresignedTime(p *signedParts, expires time.Duration, expiresText string) error {
	t, ok := parseTimestamp(p.timestamp)
	if !ok {
		return malformed(true, "X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"")
	}
	if p.date != p.timestamp[:8] {
		return malformed(true, "Invalid credential date. This date is not the same as X-Amz-Date.")
	}
	p.signedAt = t
	now := v.cfg.Now()
	switch {
	case t.Sub(now) > v.cfg.MaxSkew:
		return s3err.NewMessage(s3err.AccessDenied, "Request is not valid yet").With("ServerTime", now.UTC().Format(time.RFC3339))
	case now.Sub(t) > expires:
		return s3err.NewMessage(s3err.AccessDenied, "Request has expired").
			With("X-Amz-Expires", expiresText).
			With("Expires", t.Add(expires).Format(time.RFC3339)).
			With("ServerTime", now.UTC().Format(time.RFC3339))
	}
	return nil
}

// credential returns the credential of an access key. An error reveals that
// the key is unknown, so it need not take as long as a signature.
func (v *Verifier) credential(accessKey, token string) (Credential, error) {
	cred, err := v.cfg.Store.Lookup(accessKey, token)
	if err != nil {
		return Credential{}, err
	}
	cred.Principal.AccessKey, cred.Principal.Token, cred.Principal.Anonymous = accessKey, token, false
	return cred, nil
}

// verifySignature looks up the access key and verifies the signature. token is the session token, or "".
func (v *Verifier) verifySignature(r *Request, p *signedParts, payload Payload, kind AuthKind, token string) (*Result, error) {
	cred, err := v.credential(p.accessKey, token)
	if err != nil {
		return nil, err
	}
	var buf [24]head.Field // enough for most requests; on the stack
	fields := r.Headers.SortedInto(buf[:])
	if names := p.unsignedHeaders(fields, r.Route.Query); len(names) > 0 {
		return nil, s3err.NewMessage(s3err.AccessDenied, "There were headers present in the request which were not signed").
			With("HeadersNotSigned", strings.Join(names, ", "))
	}
	var fromQuery head.Fields
	if p.presigned {
		if fromQuery, err = headersInQuery(r.Route.Query, fields, func(name string) bool { return p.isHoisted(name, fields) }); err != nil {
			return nil, err
		}
		fields = append(fields, fromQuery...).SortedInto(nil)
	}
	key, err := v.match(r, fields, p, &cred)
	if err != nil {
		return nil, err
	}
	res := &Result{
		Principal: cred.Principal, Kind: kind, Payload: payload, Service: p.service, SignedAt: p.signedAt, Signature: p.signature,
		SignsLength: p.signs("content-length"), FromQuery: fromQuery,
	}
	if kind == AuthPresigned {
		res.URLSignature = strings.ToLower(p.signature)
	}
	if payload.Kind.SignedChunks() {
		res.Chunks = &ChunkVerifier{key: key, timestamp: p.timestamp, scope: p.scope, previous: strings.ToLower(p.signature)}
	}
	return res, nil
}

// match computes the signature for each form of the request, and returns the signing key if one matches.
func (v *Verifier) match(r *Request, fields head.Fields, p *signedParts, cred *Credential) (signingKey, error) {
	key, cached := cred.Cache.get(p.scope)
	if !cached {
		key = deriveKey(cred.SecretKey, p.date, p.region, p.service)
	}
	var buf [1024]byte // enough for most requests; on the stack
	canonical, missing := p.appendCanonical(buf[:0], r, fields, encodedForm)
	if missing != "" {
		return signingKey{}, p.mismatch(canonical, "The signed header "+shown(missing)+" is missing. The client must send it, and a proxy must pass it on.")
	}
	matchesForm := func(f form) bool {
		other, _ := p.appendCanonical(nil, r, fields, f)
		return !bytes.Equal(other, canonical) && p.matches(key, other)
	}
	if !p.matches(key, canonical) && !matchesForm(rawForm) && !matchesForm(proxiedForm) && !(r.Route.Op.IsListen() && matchesForm(unsortedForm)) {
		return signingKey{}, p.mismatch(canonical, proxyHint(fields))
	}
	if !cached {
		cred.Cache.put(p.scope, key) // only now, so that a stranger cannot evict the key
	}
	return key, nil
}

// matches reports whether the client's signature is that of a canonical request.
func (p *signedParts) matches(key signingKey, canonical []byte) bool {
	var given [32]byte
	if len(p.signature) != hex.EncodedLen(len(given)) {
		return false
	}
	_, err := hex.Decode(given[:], []byte(p.signature))
	var buf [256]byte // on the stack
	sum := hmacSHA256(key[:], p.appendStringToSign(buf[:0], canonical))
	return hmac.Equal(sum[:], given[:]) && err == nil
}

// unsignedHeaders returns the headers that the signature must cover but does not: host, the x-amz-* headers, and one that
// turns a deletion into a purge. fields must be sorted.
func (p *signedParts) unsignedHeaders(fields head.Fields, q route.Query) (names []string) {
	if !p.signs("host") {
		names = append(names, "host")
	}
	fields.WithPrefix("x-amz-", func(name, _ string) {
		switch name {
		case "x-amz-content-sha256", "x-amz-date": // their values are signed in other places
		case "x-amz-cf-id", "x-amz-user-agent": // they have no effect; CloudFront adds the first
		case "x-amz-server-side-encryption-customer-key", "x-amz-server-side-encryption-customer-key-md5":
			if p.presigned { // as at Amazon, a URL need only sign the algorithm, without which the key is refused
				return
			}
			fallthrough
		default:
			if !p.signs(name) {
				names = append(names, name)
			}
		}
	})
	if name := "x-minio-force-delete"; fields.Has(name) && !p.signs(name) {
		names = append(names, name)
	}
	if names = slices.Compact(names); p.presigned && len(names) > 0 {
		return withoutParameters(names, fields, q)
	}
	return names
}

// proxyHint returns advice for a wrong signature if the request came through a proxy.
func proxyHint(fields head.Fields) string {
	if !slices.ContainsFunc([]string{"x-forwarded-for", "x-real-ip", "forwarded", "via"}, fields.Has) {
		return ""
	}
	return "A proxy must pass on the path and the Host header, including its port, unchanged."
}

// maxShown limits how much of the canonical request an error repeats. Escaping can make it six times longer.
const maxShown = 4 << 10

// mismatch returns an error with the string that was signed, as Amazon does. It contains only data
// of the client.
func (p *signedParts) mismatch(canonical []byte, hint string) error {
	err := s3err.New(s3err.SignatureDoesNotMatch)
	return err.WithMessage(strings.TrimSpace(err.Message+" "+hint)).
		With("AWSAccessKeyId", p.accessKey).
		With("StringToSign", string(p.appendStringToSign(nil, canonical))).
		With("SignatureProvided", p.signature[:min(len(p.signature), 128)]).
		With("CanonicalRequest", shown(string(canonical)))
}

// shown returns the part of a client's input that an error repeats.
func shown(input string) string {
	if len(input) > maxShown {
		input = input[:maxShown] + "... (too long)"
	}
	return s3err.HideKeys(input)
}
