package sse

import (
	"crypto/md5"
	"encoding/base64"

	"catena/s3api/edge/head"
	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// The headers of SSE-C, for the object itself and for the source of a copy.
const (
	CustomerAlgorithmHeader = Header + "-customer-algorithm"
	CustomerKeyHeader       = Header + "-customer-key"
	CustomerMD5Header       = Header + "-customer-key-md5"
	SourceAlgorithmHeader   = "x-amz-copy-source-server-side-encryption-customer-algorithm"
	SourceKeyHeader         = "x-amz-copy-source-server-side-encryption-customer-key"
	SourceMD5Header         = "x-amz-copy-source-server-side-encryption-customer-key-md5"
)

// CustomerRequests begins Amazon's messages about SSE-C.
const CustomerRequests = "Requests specifying Server Side Encryption with Customer provided keys "

// CustomerKey returns the key for the object or upload that a request names, or nil.
func CustomerKey(h head.Fields) (*objects.CustomerKey, error) {
	return parseCustomerKey(h, CustomerAlgorithmHeader, CustomerKeyHeader, CustomerMD5Header)
}

// SourceKey returns the key for the source of a copy, or nil.
func SourceKey(h head.Fields) (*objects.CustomerKey, error) {
	return parseCustomerKey(h, SourceAlgorithmHeader, SourceKeyHeader, SourceMD5Header)
}

func parseCustomerKey(h head.Fields, algorithm, key, digest string) (*objects.CustomerKey, error) {
	switch {
	case !h.Has(algorithm) && !h.Has(key) && !h.Has(digest):
		return nil, nil
	case h.Get(algorithm) == "":
		return nil, invalid(algorithm, CustomerRequests+"must provide a valid encryption algorithm.")
	case h.Get(key) == "":
		return nil, invalid(key, CustomerRequests+"must provide an appropriate secret key.")
	case h.Get(algorithm) != AES256:
		return nil, s3err.New(s3err.InvalidEncryptionAlgorithmError).With("ArgumentName", algorithm)
	case h.Get(digest) == "":
		return nil, invalid(digest, CustomerRequests+"must provide the client calculated MD5 of the secret key.")
	}
	secret, err := base64.StdEncoding.DecodeString(h.Get(key))
	if err != nil || len(secret) != len(objects.CustomerKey{}) {
		return nil, invalid(key, "The secret key was invalid for the specified algorithm. It must be 32 bytes, in base64.")
	}
	if sum := md5.Sum(secret); h.Get(digest) != base64.StdEncoding.EncodeToString(sum[:]) {
		return nil, invalid(digest, "The calculated MD5 hash of the key did not match the hash that was provided.")
	}
	return (*objects.CustomerKey)(secret), nil
}
