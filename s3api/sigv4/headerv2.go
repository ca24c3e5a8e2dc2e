package sigv4

import (
	"strings"

	"catena/s3api/s3err"
)

// schemeV2 starts an Authorization header of Signature Version 2: "AWS ACCESSKEY:SIGNATURE".
const schemeV2 = "AWS "

// cutV2 splits an Authorization header of Version 2. An access key may contain colons.
func cutV2(authorization string) (accessKey, signature string, ok bool) {
	rest, isV2 := strings.CutPrefix(authorization, schemeV2)
	i := strings.LastIndexByte(rest, ':')
	if !isV2 || i < 1 {
		return "", "", false
	}
	return rest[:i], rest[i+1:], true
}

// verifyHeaderV2 verifies a request with Version 2 in its Authorization header.
func (v *Verifier) verifyHeaderV2(r *Request) (*Result, error) {
	accessKey, signature, ok := cutV2(r.Headers.Get("authorization"))
	if !ok {
		return nil, s3err.NewMessage(s3err.InvalidArgument, "AWS authorization header is invalid. Expected AwsAccessKeyId:signature").
			With("ArgumentName", "Authorization")
	}
	p := &v2Parts{accessKey: accessKey, signature: signature}
	// Only a valid date may be signed. Otherwise the Expires of a presigned URL could pass for one.
	date := r.Headers.Get("date")
	t, ok := parseDate(date)
	if ok {
		p.times = append(p.times, date)
	}
	// x-amz-date is signed like other headers. The reference then leaves the line for Date empty, but botocore does not.
	if amzDate, found := r.Headers.Lookup("x-amz-date"); found {
		t, ok = parseDate(amzDate)
		p.times = append(p.times, "")
	}
	if !ok {
		return nil, missingDate()
	}
	if err := v.checkSkew(t); err != nil {
		return nil, err
	}
	return v.verifyV2(r, p, AuthHeaderV2, r.Headers.Get("x-amz-security-token"))
}
