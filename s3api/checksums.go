package s3api

import (
	"strings"

	"catena/s3api/checksum"
	"catena/s3api/edge"
	"catena/s3api/s3err"
)

// defaultAlgorithm is used when the client did not name an algorithm, as at Amazon.
const defaultAlgorithm = checksum.CRC64NVME

// setChecksum sets the two checksum headers. typ is the type of the object's checksum, even if v is
// that of a part.
func setChecksum(r *edge.Response, v checksum.Value, typ string) {
	if v.IsZero() {
		return
	}
	r.Set(v.Algorithm.Header(), v.Text())
	if typ != "" {
		r.Set("x-amz-checksum-type", typ)
	}
}

// namedAlgorithm parses x-amz-checksum-algorithm.
func namedAlgorithm(req *edge.Request) (checksum.Algorithm, error) {
	name := req.Header.Get("x-amz-checksum-algorithm")
	if name == "" {
		return checksum.None, nil
	}
	a, ok := checksum.ParseAlgorithm(name)
	if !ok {
		return a, s3err.NewMessage(s3err.InvalidRequest, "Checksum algorithm provided is unsupported. "+
			"Please try again with any of the valid types: [CRC32, CRC32C, CRC64NVME, MD5, SHA1, SHA256, SHA512, XXHASH128, XXHASH3, XXHASH64]")
	}
	return a, nil
}

// namedType parses x-amz-checksum-type.
func namedType(req *edge.Request) (checksum.Type, error) {
	name := req.Header.Get("x-amz-checksum-type")
	if name == "" {
		return checksum.Unset, nil
	}
	t, ok := checksum.ParseType(name)
	if !ok {
		return t, s3err.NewMessage(s3err.InvalidRequest, "Value for x-amz-checksum-type header is invalid. It must be COMPOSITE or FULL_OBJECT.")
	}
	return t, nil
}

// uploadChecksum returns the checksum algorithm and type of a new upload.
func uploadChecksum(req *edge.Request) (checksum.Algorithm, checksum.Type, error) {
	a, err := namedAlgorithm(req)
	if err != nil {
		return a, checksum.Unset, err
	}
	t, err := namedType(req)
	if err != nil {
		return a, t, err
	}
	switch {
	case a == checksum.None && t != checksum.Unset:
		return a, t, s3err.NewMessage(s3err.InvalidRequest,
			"The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.")
	case t == checksum.Unset:
		return a, a.DefaultType(), nil
	case !a.Allows(t):
		return a, t, s3err.NewMessage(s3err.InvalidRequest, "The "+t.String()+
			" checksum type cannot be used with the "+strings.ToLower(a.String())+" checksum algorithm.")
	}
	return a, t, nil
}

// typeMismatch returns Amazon's error for a part whose checksum algorithm differs from that of its
// upload.
func typeMismatch(want, got checksum.Algorithm) error {
	sent := "null"
	if got != checksum.None {
		sent = strings.ToLower(got.String())
	}
	return s3err.NewMessage(s3err.InvalidRequest, "Checksum Type mismatch occurred, expected checksum Type: "+
		strings.ToLower(want.String())+", actual checksum Type: "+sent)
}
