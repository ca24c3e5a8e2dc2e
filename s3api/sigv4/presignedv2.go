package sigv4

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// This file verifies URLs that were presigned with Signature Version 2. Their query has the
// parameters AWSAccessKeyId, Expires and Signature. The reference is "Signing and Authenticating
// REST Requests", section "Query string request authentication alternative", in the S3 user
// guide. doc.go explains why they are accepted.

// v2Parts are the components of a signature of Version 2, from a URL or from the Authorization header.
type v2Parts struct {
	accessKey string
	signature string
	// times are the values that the client may have signed in the line for Expires or Date.
	times []string
	// fields are all signed headers, from header lines and the query: content-md5, content-type
	// and all x-amz-*. Since all of them are signed, none can be added or removed. They are sorted,
	// and each name occurs once.
	fields head.Fields
	// fromQuery are the fields that came only from the query and must be treated as headers.
	fromQuery head.Fields
}

func refusedV2() error {
	return s3err.NewMessage(s3err.InvalidRequest,
		"The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.")
}

func severalMechanisms() error {
	return s3err.NewMessage(s3err.InvalidArgument,
		"Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string parameter or the Authorization header should be specified")
}

func hasV2(q route.Query) bool { return q.Has("AWSAccessKeyId") || q.Has("Signature") }

// verifyPresignedV2 verifies a URL that was presigned with Version 2.
func (v *Verifier) verifyPresignedV2(r *Request) (*Result, error) {
	p, err := parseV2(r.Route.Query)
	if err != nil {
		return nil, err
	}
	if err := v.checkV2Expiry(p.times[0]); err != nil {
		return nil, err
	}
	return v.verifyV2(r, p, AuthPresignedV2, tokenOf(r.Headers, r.Route.Query))
}

// verifyV2 looks up the access key and verifies the signature. token is the session token, or "".
func (v *Verifier) verifyV2(r *Request, p *v2Parts, kind AuthKind, token string) (*Result, error) {
	if len(p.accessKey) > 128 || head.HasControl(p.accessKey) {
		return nil, s3err.New(s3err.InvalidAccessKeyId)
	}
	cred, err := v.credential(p.accessKey, token)
	if err != nil {
		return nil, err
	}
	p.addHeaders(r.Headers)
	if kind == AuthPresignedV2 {
		if err := p.addQuery(r.Route.Query); err != nil {
			return nil, err
		}
	}
	if err := checkUnambiguous(r.Route.Query); err != nil {
		return nil, err
	}
	payload := Payload{Kind: PayloadUnsigned}
	if text, ok := p.fields.Lookup("x-amz-content-sha256"); ok {
		if payload, err = ParsePayload(text); err != nil {
			return nil, err
		}
	}
	if payload.Kind.SignedChunks() {
		return nil, s3err.NewMessage(s3err.InvalidRequest, "A signed streaming payload needs Signature Version 4 in the Authorization header.")
	}
	resources := signedResources(r.Route)
	signature, err := base64.StdEncoding.DecodeString(p.signature)
	matches := func(time string) bool {
		return matchV2(signature, p.signedHeader(r.Route.Method, time), resources, cred.SecretKey)
	}
	if !slices.ContainsFunc(p.times, matches) || err != nil {
		return nil, s3err.New(s3err.SignatureDoesNotMatch).
			With("AWSAccessKeyId", p.accessKey).
			With("StringToSign", shown(string(p.signedHeader(r.Route.Method, p.times[0]))+string(resources[0]))).
			With("SignatureProvided", p.signature[:min(len(p.signature), 128)])
	}
	res := &Result{Principal: cred.Principal, Kind: kind, Payload: payload, FromQuery: p.fromQuery}
	if kind == AuthPresignedV2 {
		res.URLSignature = string(signature)
	}
	return res, nil
}

// parseV2 parses the parameters of the signature.
func parseV2(q route.Query) (*v2Parts, error) {
	for _, name := range [...]string{"AWSAccessKeyId", "Signature", "Expires"} {
		switch n := q.Count(name); {
		case n > 1:
			return nil, s3err.NewMessage(s3err.InvalidArgument, "The parameter "+name+" was given more than once.").With("ArgumentName", name)
		case n == 0 || q.Get(name) == "":
			return nil, s3err.NewMessage(s3err.AccessDenied, "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters")
		}
	}
	return &v2Parts{accessKey: q.Get("AWSAccessKeyId"), signature: q.Get("Signature"), times: []string{q.Get("Expires")}}, nil
}

// addHeaders adds the signed header lines. Repeated ones are joined by commas, without
// surrounding white space.
func (p *v2Parts) addHeaders(lines head.Fields) {
	lines = lines.SortedInto(nil)
	for len(lines) > 0 {
		name := lines[0].Name
		same := lines.Named(name)
		if signedByV2(name) {
			p.fields = append(p.fields, head.Field{Name: name, Value: same.Joined(name)})
		}
		lines = lines[len(same):]
	}
}

func signedByV2(name string) bool {
	return strings.HasPrefix(name, "x-amz-") || name == "content-md5" || name == "content-type"
}

// addQuery adds the headers in the query. botocore puts everything that it signs there.
func (p *v2Parts) addQuery(q route.Query) error {
	for i := range q {
		if isV4Parameter(strings.ToLower(q[i].Name)) {
			return severalMechanisms()
		}
	}
	found, err := headersInQuery(q, p.fields, signedByV2)
	if err != nil {
		return err
	}
	p.fields = append(p.fields, found...).SortedInto(nil)
	for _, f := range found {
		// A client could move a signed checksum into the query. It must still bind the body.
		if countsAsHeader(f.Name) || strings.HasPrefix(f.Name, "x-amz-checksum-") {
			p.fromQuery = append(p.fromQuery, f)
		}
	}
	return nil
}

func isV4Parameter(lower string) bool {
	switch lower {
	case "x-amz-algorithm", "x-amz-credential", "x-amz-signature", "x-amz-signedheaders", "x-amz-expires":
		return true
	}
	return false
}

// signedParameter reports whether a query parameter is part of the signed resource. These are the
// ones listed by the reference and by botocore, and all others that have a meaning here. The
// exceptions are the parameters of a listing (prefix, max-keys and so on), which Version 2 never
// signs.
func signedParameter(name string) bool {
	switch name {
	case "defaultObjectAcl", "storageClass", "select-type": // listed by botocore; no meaning here
		return true
	case "prefix", "delimiter", "marker", "max-keys", "encoding-type", "list-type", "start-after",
		"continuation-token", "fetch-owner", "key-marker", "version-id-marker", "upload-id-marker",
		"max-uploads", "max-parts", "part-number-marker", "max-buckets", "bucket-region":
		return false
	}
	return route.Meaningful(name)
}

// checkUnambiguous refuses a query whose signed text could also be that of another query. Version
// 2 signs decoded names and values, so the value "a&acl" looks like the value "a" followed by the
// parameter "acl".
func checkUnambiguous(q route.Query) error {
	for i := range q {
		if strings.ContainsAny(q[i].Name, "=&") {
			return s3err.NewMessage(s3err.InvalidArgument, "With Signature Version 2, the name of a parameter must not contain '=' or '&'.")
		}
		if !signedParameter(q[i].Name) {
			continue
		}
		if q.Count(q[i].Name) > 1 {
			return s3err.NewMessage(s3err.InvalidArgument, "The parameter "+q[i].Name+" was given more than once.").With("ArgumentName", q[i].Name)
		}
		_, rest, _ := strings.Cut(q[i].Value, "&")
		for piece := range strings.SplitSeq(rest, "&") {
			if name, _, _ := strings.Cut(piece, "="); signedParameter(name) {
				return s3err.NewMessage(s3err.InvalidArgument, "The value of "+q[i].Name+" cannot be signed unambiguously.").With("ArgumentName", q[i].Name)
			}
		}
	}
	return nil
}

func (v *Verifier) checkV2Expiry(expires string) error {
	secs, err := strconv.ParseUint(expires, 10, 63)
	if err != nil {
		return s3err.NewMessage(s3err.AccessDenied, "Invalid date (should be seconds since epoch)")
	}
	if now := v.cfg.Now(); now.Unix() > int64(secs) {
		return s3err.NewMessage(s3err.AccessDenied, "Request has expired").
			With("Expires", time.Unix(int64(secs), 0).UTC().Format(time.RFC3339)).
			With("ServerTime", now.UTC().Format(time.RFC3339))
	}
	return nil
}

// v2Form describes how clients differ in what they sign for the same resource.
type v2Form struct {
	slash    bool // "/bucket" is signed as "/bucket/" (botocore)
	bareName bool // "acl=" is signed as "acl" (minio-go)
}

// matchV2 compares a signature with those of the signed header followed by each resource. The time
// that it takes does not depend on secrets.
func matchV2(given, header []byte, resources [][]byte, secret string) bool {
	found := false
	for _, resource := range resources {
		m := hmac.New(sha1.New, []byte(secret))
		m.Write(header)
		m.Write(resource)
		if hmac.Equal(m.Sum(nil), given) {
			found = true
		}
	}
	return found
}

// signedHeader returns the first part of the string to sign: the method, Content-MD5, Content-Type,
// the time and the x-amz-* headers, each on its own line.
func (p *v2Parts) signedHeader(method, time string) []byte {
	dst := make([]byte, 0, 512)
	for _, line := range [...]string{method, p.fields.Get("content-md5"), p.fields.Get("content-type"), time} {
		dst = append(append(dst, line...), '\n')
	}
	p.fields.WithPrefix("x-amz-", func(name, value string) {
		dst = append(append(append(append(dst, name...), ':'), value...), '\n')
	})
	return dst
}

// signedResources returns the second part of the string to sign in all forms that differ. The
// documented one is the first, and usually the only one.
func signedResources(r *route.Request) (resources [][]byte) {
	for _, f := range [...]v2Form{{}, {slash: true}, {bareName: true}, {slash: true, bareName: true}} {
		text := appendV2Resource(nil, r, f)
		if !slices.ContainsFunc(resources, func(other []byte) bool { return bytes.Equal(other, text) }) {
			resources = append(resources, text)
		}
	}
	return resources
}

// appendV2Resource appends "/bucket" for virtual-host style, the path as sent, and the signed
// parameters. These are sorted, and their values decoded.
func appendV2Resource(dst []byte, r *route.Request, f v2Form) []byte {
	if r.Style == route.VirtualHostStyle {
		dst = append(append(dst, '/'), r.Bucket...)
	}
	dst = append(dst, r.RawPath...)
	if f.slash && r.Bucket != "" && r.Key == "" && !strings.HasSuffix(r.RawPath, "/") {
		dst = append(dst, '/')
	}
	var signed route.Query
	for _, q := range r.Query {
		if signedParameter(q.Name) {
			signed = append(signed, q)
		}
	}
	slices.SortStableFunc(signed, func(a, b route.Param) int { return strings.Compare(a.Name, b.Name) })
	for i, q := range signed {
		sep := byte('&')
		if i == 0 {
			sep = '?'
		}
		dst = append(append(dst, sep), q.Name...)
		if q.HasValue && (q.Value != "" || !f.bareName) {
			dst = append(append(dst, '='), q.Value...)
		}
	}
	return dst
}
