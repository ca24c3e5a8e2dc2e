package s3api

import (
	"context"
	"crypto/sha256"
	"encoding/hex"

	"catena/s3api/checksum"
	"catena/s3api/edge"
	"catena/s3api/internal/verdict"
	"catena/s3api/objects"
)

// putObject passes headers and body to the backend, which reads and verifies the body. Nothing is
// visible before the command is committed (cluster/put.go).
func (a *API) putObject(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	meta, err := a.metaOf(req)
	if err != nil {
		return nil, err
	}
	if err := checkLockedBody(req, meta.Lock); err != nil {
		return nil, err
	}
	if err := checkContentRange(req); err != nil {
		return nil, err
	}
	cond, err := writeCondition(req)
	if err != nil {
		return nil, err
	}
	want := checksum.None
	if req.Body.Announced() == checksum.None { // minio-go names an algorithm, and leaves the computation to the server
		if want, err = namedAlgorithm(req); err != nil {
			return nil, err
		}
	}
	body := newUpload(req.Body, want)
	info, err := a.backend.Put(ctx, objects.Put{Bucket: req.Bucket, Key: req.Key, Meta: meta, If: cond, Token: retryToken(req)}, body)
	if err != nil {
		return nil, backendError(req, err)
	}
	r := (&edge.Response{}).Set("ETag", quoteETag(info.ETag))
	setChecksum(r, info.Checksum, info.Checksum.Type.String())
	a.lifecycle.setExpiration(r, req, &info)
	a.setEncryption(r, req, info.Meta.Encryption)
	return setWrittenVersion(r, &info), nil
}

// checkContentRange refuses a body that is only a piece of its object, because it would replace the whole.
func checkContentRange(req *edge.Request) error {
	sent, size := req.Header.Get("content-range"), req.Body.Length()
	if sent == "" || sent == "bytes 0-"+itoa(size-1)+"/"+itoa(size) {
		return nil
	}
	return notImplemented(verdict.Header, "content-range", "A write replaces the whole object. Use a multipart upload to send it in pieces.")
}

// retryToken returns a token that is the same for all attempts of one client request. Amazon's
// SDKs send the same amz-sdk-invocation-id with every attempt. The token also covers the
// requester and the target, so that no request can get the response to another one.
func retryToken(req *edge.Request) string {
	id := req.Header.Get("amz-sdk-invocation-id")
	if id == "" || len(id) > 128 {
		return ""
	}
	h := sha256.New()
	for _, s := range []string{req.Principal.AccessKey, id, req.Op.String(), req.Bucket, req.Key} {
		h.Write([]byte(itoa(int64(len(s)))))
		h.Write([]byte{':'})
		h.Write([]byte(s))
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
