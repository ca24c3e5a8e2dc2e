package sigv4

import (
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"
)

// malformed returns the error for an invalid component of a presigned URL or an Authorization
// header.
func malformed(presigned bool, message string) *s3err.Error {
	if presigned {
		return s3err.NewMessage(s3err.AuthorizationQueryParametersError, message)
	}
	return s3err.NewMessage(s3err.AuthorizationHeaderMalformed, "The authorization header is malformed; "+message)
}

// parseAuthorization parses "AWS4-HMAC-SHA256 Credential=..., SignedHeaders=..., Signature=...".
func parseAuthorization(value string) (*signedParts, error) {
	scheme, rest, _ := strings.Cut(value, " ")
	if scheme != algorithm {
		// The error does not contain the value, which may be a secret of another system.
		return nil, s3err.NewMessage(s3err.InvalidArgument, "Unsupported Authorization Type. Sign the request with "+algorithm+".").
			With("ArgumentName", "Authorization")
	}
	names := [...]string{"Credential", "SignedHeaders", "Signature"}
	var values [len(names)]string
	var found [len(names)]bool
	for part := range strings.SplitSeq(rest, ",") {
		name, value, ok := strings.Cut(strings.Trim(part, " \t"), "=")
		i := slices.Index(names[:], name)
		switch {
		case !ok:
			return nil, malformed(false, "a component has no value.")
		case i < 0:
			return nil, malformed(false, "it has an unknown component.")
		case found[i]:
			return nil, malformed(false, "a component is repeated.")
		}
		values[i], found[i] = value, true
	}
	if i := slices.Index(found[:], false); i >= 0 {
		return nil, malformed(false, "it is missing "+names[i]+".")
	}
	p := &signedParts{signature: values[2]}
	if err := p.parseCredential(values[0]); err != nil {
		return nil, err
	}
	return p, p.parseSignedHeaders(values[1])
}

// parseCredential parses ACCESSKEY/DATE/REGION/SERVICE/aws4_request. An access key may contain
// slashes, so the scope is taken from the right.
func (p *signedParts) parseCredential(credential string) error {
	s, end := credential, ""
	for _, part := range [...]*string{&end, &p.service, &p.region, &p.date} {
		i := strings.LastIndexByte(s, '/')
		if i < 0 {
			return malformed(p.presigned, "the Credential is malformed; expecting \"<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request\".")
		}
		*part, s = s[i+1:], s[:i]
	}
	p.accessKey, p.scope = s, credential[len(s)+1:]
	switch {
	case p.accessKey == "" || len(p.accessKey) > 128:
		return malformed(p.presigned, "the access key is malformed.")
	case !validDate(p.date):
		return malformed(p.presigned, "incorrect date format. This date in the credential must be in the format \"yyyyMMdd\".")
	case len(p.region) > 64:
		return malformed(p.presigned, "the region is too long.").With("Region", "us-east-1")
	case end != terminal:
		return malformed(p.presigned, "incorrect terminal. This endpoint uses \"aws4_request\".")
	}
	return nil
}

// parseSignedHeaders parses the list of signed headers. The SDK for PHP has sent it unsorted and with capitals, although
// it signs the canonical list.
func (p *signedParts) parseSignedHeaders(s string) error {
	if s == "" {
		return malformed(p.presigned, "SignedHeaders is empty.")
	}
	p.headers = strings.Split(strings.ToLower(s), ";")
	for i, name := range p.headers {
		if p.headers[i] = strings.Trim(name, " "); !head.ValidName(p.headers[i]) {
			return s3err.NewMessage(s3err.SignatureDoesNotMatch, "SignedHeaders must be names of headers, separated by semicolons.")
		}
	}
	slices.Sort(p.headers)
	p.headers = slices.Compact(p.headers)
	return nil
}

// presignParameters returns the required parameters. Each must occur exactly once.
func presignParameters() []string {
	return []string{"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders", "X-Amz-Signature"}
}

// parsePresigned parses the query of a presigned request.
func parsePresigned(r *Request) (p *signedParts, expires time.Duration, err error) {
	q := r.Route.Query
	for _, name := range presignParameters() {
		switch n := q.Count(name); {
		case n > 1:
			return nil, 0, malformed(true, name+" was given more than once.")
		case n == 0 || (q.Get(name) == "" && name != "X-Amz-Signature"):
			return nil, 0, malformed(true, "Query-string authentication version 4 requires the X-Amz-Algorithm, "+
				"X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.")
		}
	}
	if q.Count("X-Amz-Security-Token") > 1 || q.Count("X-Amz-Content-Sha256") > 1 {
		return nil, 0, malformed(true, "A parameter was given more than once.")
	}
	if q.Get("X-Amz-Algorithm") != algorithm {
		return nil, 0, malformed(true, "X-Amz-Algorithm only supports \"AWS4-HMAC-SHA256\"")
	}
	p = &signedParts{presigned: true, signature: q.Get("X-Amz-Signature")}
	if err := p.parseCredential(q.Get("X-Amz-Credential")); err != nil {
		return nil, 0, err
	}
	secs, convErr := strconv.ParseInt(q.Get("X-Amz-Expires"), 10, 64)
	switch {
	case convErr != nil:
		return nil, 0, malformed(true, "X-Amz-Expires should be a number")
	case secs < 0:
		return nil, 0, malformed(true, "X-Amz-Expires must be non-negative")
	case secs > 604800:
		return nil, 0, malformed(true, "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds")
	}
	return p, time.Duration(secs) * time.Second, p.parseSignedHeaders(q.Get("X-Amz-SignedHeaders"))
}

// ParsePayload parses the value of x-amz-content-sha256.
func ParsePayload(value string) (Payload, error) {
	switch value {
	case "UNSIGNED-PAYLOAD":
		return Payload{Kind: PayloadUnsigned}, nil
	case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD":
		return Payload{Kind: PayloadStreaming}, nil
	case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER":
		return Payload{Kind: PayloadStreamingTrailer}, nil
	case "STREAMING-UNSIGNED-PAYLOAD-TRAILER":
		return Payload{Kind: PayloadUnsignedTrailer}, nil
	}
	p := Payload{Kind: PayloadHash}
	if len(value) != 64 {
		return Payload{}, badPayload()
	}
	if _, err := hex.Decode(p.SHA256[:], []byte(value)); err != nil {
		return Payload{}, badPayload()
	}
	return p, nil
}

func badPayload() error {
	return s3err.NewMessage(s3err.InvalidArgument, "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, "+
		"STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, "+
		"STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a valid sha256 value.").With("ArgumentName", "x-amz-content-sha256")
}
