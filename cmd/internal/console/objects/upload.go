package objects

import (
	"io"
	"net/http"
	"strconv"

	"github.com/minio/minio-go/v7"

	"catena/cmd/internal/console/web"
)

// These handlers serve static/transfer.js. They keep no state, so each part can go to another gateway.

// maxDiscarded exceeds the parts of all but the largest files.
const maxDiscarded = 64 << 20

func core(r *web.Request) minio.Core { return minio.Core{Client: r.S3()} }

// putOptions refuses to replace an object until the user has agreed.
func putOptions(r *web.Request) minio.PutObjectOptions {
	options := minio.PutObjectOptions{ContentType: r.FormValue("type")}
	if r.FormValue("replace") == "" {
		options.SetMatchETagExcept("*")
	}
	return options
}

// upload stores the body as an object, or as a part if the query names an upload.
func upload(r *web.Request, o object) error {
	if r.ContentLength < 0 {
		return web.Errorf(http.StatusLengthRequired, "The upload has no Content-Length. A proxy may have removed it.")
	}
	etag, err := put(r, o, io.LimitReader(r.Body, r.ContentLength))
	if err != nil {
		_, _ = io.CopyN(io.Discard, r.Body, maxDiscarded) // a browser reads the reason only after it has sent everything
		return err
	}
	return r.JSON(etag)
}

func put(r *web.Request, o object, body io.Reader) (etag string, err error) {
	id := r.FormValue("upload")
	if id == "" {
		info, err := core(r).PutObject(r.Context(), o.Bucket, o.Key, body, r.ContentLength, "", "", putOptions(r))
		return info.ETag, err
	}
	number, err := strconv.Atoi(r.FormValue("part"))
	if err != nil {
		return "", web.Errorf(http.StatusBadRequest, "The part has no number.")
	}
	part, err := core(r).PutObjectPart(r.Context(), o.Bucket, o.Key, id, number, body, r.ContentLength, minio.PutObjectPartOptions{})
	return part.ETag, err
}

func beginUpload(r *web.Request, o object) error {
	if r.FormValue("replace") == "" && o.allows(r, "s3:GetObject") && o.exists(r) { // otherwise the user learns it only after the last part
		return web.Errorf(http.StatusPreconditionFailed, "The object exists.")
	}
	id, err := core(r).NewMultipartUpload(r.Context(), o.Bucket, o.Key, minio.PutObjectOptions{ContentType: r.FormValue("type")})
	if err != nil {
		return err
	}
	return r.JSON(id)
}

func numberParts(etags []string) (parts []minio.CompletePart) {
	for i, etag := range etags {
		parts = append(parts, minio.CompletePart{PartNumber: i + 1, ETag: etag})
	}
	return parts
}

func completeUpload(r *web.Request, o object) error {
	parts := numberParts(r.PostForm["etag"])
	info, err := core(r).CompleteMultipartUpload(r.Context(), o.Bucket, o.Key, r.FormValue("upload"), parts, putOptions(r))
	if err != nil {
		return err
	}
	return r.JSON(info.ETag)
}

func abortUpload(r *web.Request, o object) error {
	if err := core(r).AbortMultipartUpload(r.Context(), o.Bucket, o.Key, r.FormValue("upload")); err != nil {
		return err
	}
	return r.JSON("")
}
