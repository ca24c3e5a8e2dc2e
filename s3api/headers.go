package s3api

import (
	"slices"
	"strings"

	"catena/s3api/edge"
	"catena/s3api/internal/sse"
	"catena/s3api/s3err"
)

// checkHeaders refuses headers that ask for something that is not implemented. All other headers
// are either read by their operation or have no effect.
func checkHeaders(req *edge.Request) (err error) {
	req.Header.WithPrefix("x-amz-", func(name, value string) {
		if err == nil && !strings.HasPrefix(name, "x-amz-meta-") {
			err = checkHeader(req, name, value)
		}
	})
	return err
}

func checkHeader(req *edge.Request, name, value string) error {
	switch name {
	case classHeader:
		return checkStorageClass(value)
	case "x-amz-confirm-remove-self-bucket-access":
		return checkValue(name, strings.ToLower(value), []string{"false"}, []string{"true"})
	case "x-amz-bucket-namespace":
		return checkValue(name, value, []string{"global"}, []string{"account-regional"})
	case "x-amz-tagging-directive":
		if req.Method == "GET" || req.Method == "HEAD" { // mc mirror sends ACCESS, with which MinIO adds the tags to its response
			return nil
		}
		return checkValue(name, value, []string{"COPY", "REPLACE"}, nil)
	case lockModeHeader, retainUntilHeader, legalHoldHeader:
		return nil
	case sse.Header, sse.KeyIDHeader, sse.ContextHeader, sse.CustomerAlgorithmHeader, sse.CustomerMD5Header, sse.SourceAlgorithmHeader, sse.SourceMD5Header:
		return nil
	case sse.CustomerKeyHeader, sse.SourceKeyHeader:
		return requireSecureConnection(req)
	case sse.BucketKeyHeader:
		return checkValue(name, strings.ToLower(value), []string{"true", "false"}, nil)
	case "x-amz-write-offset-bytes", "x-amz-snowball-auto-extract":
		return unimplementedHeader(name)
	}
	for _, prefix := range []string{"x-amz-server-side-encryption-",
		"x-amz-copy-source-server-side-encryption-", "x-amz-object-lock-"} {
		if strings.HasPrefix(name, prefix) {
			return unimplementedHeader(name)
		}
	}
	return nil
}

func unimplementedHeader(name string) error {
	return s3err.NewMessage(s3err.NotImplemented, "The header "+name+" asks for something that is not implemented. Send the request without it.").
		With("Header", name)
}

// checkValue accepts an empty value and those in defaults, which ask for what this store does anyway. It returns
// 501 for the values in unimplemented, which Amazon supports, and 400 for all others.
func checkValue(name, value string, defaults, unimplemented []string) error {
	switch {
	case value == "" || slices.Contains(defaults, value):
		return nil
	case slices.Contains(unimplemented, value):
		return unimplementedHeader(name)
	}
	return s3err.InvalidArg(name, value, "The value of "+name+" must be "+strings.Join(defaults, " or ")+".")
}

const classHeader = "x-amz-storage-class"

// checkStorageClass accepts the classes whose objects can be read at once. Clients of an archive class would call RestoreObject.
func checkStorageClass(value string) error {
	const remedy = " Use STANDARD or STANDARD_IA, or send no class."
	switch value {
	case "", "STANDARD", "STANDARD_IA", "REDUCED_REDUNDANCY", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR":
		return nil
	case "GLACIER", "DEEP_ARCHIVE", "OUTPOSTS", "SNOW", "EXPRESS_ONEZONE", "FSX_OPENZFS", "FSX_ONTAP":
		return s3err.NewMessage(s3err.NotImplemented, "The storage class "+value+" is not implemented."+remedy).With("Header", classHeader)
	}
	return s3err.NewMessage(s3err.InvalidStorageClass, "The storage class you specified is not valid."+remedy).With("StorageClassRequested", value)
}

// storageClassOf returns the class for a new object. Classes that only Amazon has become "", the bucket's default.
func storageClassOf(req *edge.Request) string {
	if class := req.Header.Get(classHeader); class == "STANDARD" || class == "STANDARD_IA" {
		return class
	}
	return ""
}
