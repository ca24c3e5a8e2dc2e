package s3api

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"

	"catena/s3api/edge"
	"catena/s3api/s3err"
)

// The kinds of listings that have tokens.
const (
	tokenBuckets byte = 1
	tokenObjects byte = 2
)

const (
	tokenVersion = 1
	tokenTagLen  = 16
)

// tokenSealer makes and checks the continuation tokens of listings. Its MAC keeps clients from forging a position.
type tokenSealer struct {
	// key is Config.TokenKey, which may be empty.
	key []byte
}

// seal returns the token for a position in a listing. It consists of version, kind,
// position, and a MAC of these and the bucket, encoded in base64url.
func (s tokenSealer) seal(kind byte, bucket, place string) string {
	b := append([]byte{tokenVersion, kind}, place...)
	b = append(b, s.tag(b, bucket)...)
	return base64.RawURLEncoding.EncodeToString(b)
}

func (s tokenSealer) tag(content []byte, bucket string) []byte {
	key := s.key
	if len(key) == 0 {
		key = []byte("catena continuation token")
	}
	h := hmac.New(sha256.New, key)
	h.Write([]byte(bucket))
	h.Write([]byte{0}) // cannot occur in a bucket name
	h.Write(content)
	return h.Sum(nil)[:tokenTagLen]
}

var errToken = errors.New("token does not belong to this listing")

func (s tokenSealer) read(kind byte, bucket, token string) (string, error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil || len(b) < 2+tokenTagLen || b[0] != tokenVersion || b[1] != kind {
		return "", errToken
	}
	content, tag := b[:len(b)-tokenTagLen], b[len(b)-tokenTagLen:]
	if !hmac.Equal(tag, s.tag(content, bucket)) {
		return "", errToken
	}
	return string(content[2:]), nil
}

// open returns the position in a token parameter, or "" if there is no such parameter. An
// empty token is invalid, as at Amazon.
func (s tokenSealer) open(req *edge.Request, kind byte, param, bucket string) (string, error) {
	token, ok := req.Query.Lookup(param)
	if !ok {
		return "", nil
	}
	place, err := s.read(kind, bucket, token)
	if err != nil {
		return "", s3err.InvalidArg(param, token, "The continuation token provided is incorrect. Send one from the previous page, or none for the first page.")
	}
	return place, nil
}
