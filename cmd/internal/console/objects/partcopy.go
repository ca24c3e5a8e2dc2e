package objects

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"catena/cmd/internal/console/web"
)

// maxCopy is the most that S3 copies in one request.
var maxCopy int64 = 5 << 30

// partCopy is the progress of copying a larger object. Its parts are those of the source, because the gateway shares the bytes only of
// whole chunks, and of whole encrypted parts. It still reads each part for its digest, so the copy can take several rounds.
type partCopy struct {
	Key string
	// Source is the fingerprint of the object that the parts are from.
	Source       string
	Upload       string
	ETags        []string
	Copied, Size int64
}

// advance is a copier that returns errEnough when isLate, after at least one part.
func (c *partCopy) advance(r *web.Request, source *snapshot, to object, isLate func() bool) error {
	if c.Upload == "" {
		if err := c.begin(r, source, to); err != nil {
			return err
		}
	}
	if c.Source != source.fingerprint() {
		return errChanged
	}
	for c.Copied < source.Size {
		if err := c.copyPart(r, source, to); err != nil {
			return err
		}
		if isLate() {
			return errEnough
		}
	}
	var options minio.PutObjectOptions
	options.SetMatchETagExcept("*")
	_, err := core(r).CompleteMultipartUpload(r.Context(), to.Bucket, to.Key, c.Upload, numberParts(c.ETags), options)
	if err == nil {
		c.Upload = ""
	}
	return err
}

func (c *partCopy) begin(r *web.Request, source *snapshot, to object) error {
	if to.exists(r) { // otherwise only the last step would find out
		return web.Errorf(http.StatusPreconditionFailed, "The object exists.")
	}
	header, tags := source.uninheritedHeaders(), url.Values{}
	for _, p := range source.Metadata() {
		header.Set(headerOf(p.Key), p.Value)
	}
	for _, p := range source.tags {
		tags.Set(p.Key, p.Value)
	}
	if len(tags) > 0 {
		header.Set("X-Amz-Tagging", s3utils.QueryEncode(tags))
	}
	var doc struct {
		ID string `xml:"UploadId"`
	}
	err := call(r, http.MethodPost, to.target("uploads"), header, nil, &doc)
	c.Upload, c.Source, c.Size = doc.ID, source.fingerprint(), source.Size
	return err
}

func (c *partCopy) copyPart(r *web.Request, source *snapshot, to object) error {
	number := len(c.ETags) + 1
	length, err := partLength(r, source.object, number)
	if err != nil {
		return err
	}
	end := min(c.Copied+length, source.Size)
	target := fmt.Sprintf("%s?partNumber=%d&uploadId=%s", to.target(""), number, url.QueryEscape(c.Upload))
	etag, err := source.copyTo(r, target, http.Header{
		"X-Amz-Copy-Source-If-Match": {source.ETag()},
		"X-Amz-Copy-Source-Range":    {fmt.Sprintf("bytes=%d-%d", c.Copied, end-1)},
	})
	if err != nil {
		return err
	}
	c.ETags, c.Copied = append(c.ETags, etag), end
	return nil
}

// partLength returns the length of a part of o, or maxCopy if that is longer or absent. A migrated object can be one part of any size.
func partLength(r *web.Request, o object, number int) (int64, error) {
	res, err := r.Send(r.Context(), "s3", http.MethodHead, fmt.Sprintf("%s?partNumber=%d", o.target(""), number), nil, nil)
	if status := web.Status(err); status == http.StatusRequestedRangeNotSatisfiable || status == http.StatusBadRequest {
		return maxCopy, nil
	}
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	return min(res.ContentLength, maxCopy), nil
}

// discard frees the parts of a copy that has failed, also if the browser has left.
func (c *partCopy) discard(r *web.Request, to object) {
	if c.Upload == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), 10*time.Second)
	defer cancel()
	_ = core(r).AbortMultipartUpload(ctx, to.Bucket, to.Key, c.Upload) // what remains is listed on the page Space
}
