package foreign

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/copying/transfer"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/objects"
)

// This file uploads one version to a foreign target. It keeps the sizes of the parts where it can, so that the copy gets the same
// ETag. Otherwise it adds the ETag from here to the copy's metadata (etagHeader), so that a comparison can still recognize it.

const (
	encryptionHeader = "X-Amz-Server-Side-Encryption"
	// The limits of S3.
	minPart, maxParts = 5 << 20, 10000
	// maxBody is the size of the largest body that all clouds accept. Some stay below the 5 GiB of S3.
	maxBody = 5_000_000_000
	// cutPart is the size of the parts for an object whose own ones the target does not allow.
	cutPart = 64 << 20
)

var (
	errNoEncryption = failure{
		cause: errors.New("it is encrypted here, and the target cannot encrypt; enable that there, and run `catena replicate resync`"),
		kind:  imports.ErrUnacceptable,
	}
	errPlaintext = failure{
		cause: errors.New("the target no longer encrypts, and has stored it as plaintext; enable that there, and run `catena replicate resync`"),
		kind:  imports.ErrUnacceptable,
	}
)

// upload is the sending of one version.
type upload struct {
	*Bucket
	object *local.Object
	v      plan.Version
	class  string
	// parts is nil for a single body.
	parts []plan.Part
}

func (s *Bucket) upload(ctx context.Context, listed plan.Version, class string) (remote.Work, error) {
	o, err := s.source.Open(ctx, listed)
	if err != nil {
		return remote.Work{}, err
	}
	defer o.Close()
	u := &upload{Bucket: s, object: o, v: protocol.ToPlan(o.Version), class: class}
	if u.v.Encryption != "" && (!s.target.Features.Encrypts() || s.hasStoredPlaintext.Load()) {
		return remote.Work{}, errNoEncryption
	}
	keepsParts, err := u.chooseParts(ctx)
	if err != nil {
		return remote.Work{}, err
	}
	keepsETag := keepsParts && s.target.Features.HasMD5 && u.v.Encryption == "" && !s.hasOtherETags.Load()
	etag, err := u.attempt(ctx, !keepsETag)
	if s3client.AsError(err).Code == "InvalidPart" && !areEqual(u.parts) {
		s.needsEqualParts.Store(true)
		u.cut()
		keepsETag = false
		_, err = u.attempt(ctx, true)
	}
	if err == nil && keepsETag && etag != u.v.ETag { // send it again with etagHeader, or it would never compare equal
		s.hasOtherETags.Store(true)
		_, err = u.attempt(ctx, true)
	}
	if err != nil {
		return remote.Work{HasWritten: true}, err
	}
	return remote.Work{HasWritten: true, Objects: 1, Bytes: u.v.Size}, nil
}

// chooseParts reports whether the copy has the parts from which the ETag was computed.
func (u *upload) chooseParts(ctx context.Context) (keepsParts bool, err error) {
	if u.parts, err = u.object.Parts(ctx); err != nil {
		return false, err
	}
	isTooLarge := u.parts == nil && u.v.Size > maxBody || slices.ContainsFunc(u.parts, func(p plan.Part) bool { return p.Size > maxBody })
	hasSmallParts := len(u.parts) > 1 && slices.ContainsFunc(u.parts[:len(u.parts)-1], func(p plan.Part) bool { return p.Size < minPart })
	if isTooLarge || hasSmallParts || u.needsEqualParts.Load() && !areEqual(u.parts) {
		u.cut()
		return false, nil
	}
	return len(u.parts) == u.v.PartCount(), nil
}

func (u *upload) cut() { u.parts = transfer.Cut(u.v.Size, max(cutPart, u.v.Size/maxParts+1)) }

// areEqual reports whether all parts have the size of the first, except for a smaller last one.
func areEqual(parts []plan.Part) bool {
	for i, p := range parts {
		if p.Size > parts[0].Size || p.Size < parts[0].Size && i < len(parts)-1 {
			return false
		}
	}
	return true
}

// attempt uploads the version, and returns the ETag of the copy.
func (u *upload) attempt(ctx context.Context, addsETagHeader bool) (etag string, err error) {
	header := u.header(addsETagHeader)
	var response http.Header
	if u.parts == nil {
		err = u.streams.Do(ctx, u.v.Size, func() (err error) {
			response, err = u.sendWhole(ctx, header)
			return err
		})
		etag = response.Get("Etag")
	} else {
		response, etag, err = u.sendParts(ctx, header)
	}
	if err == nil && u.v.Encryption != "" && response.Get(encryptionHeader) == "" && !u.target.Features.EncryptsSilently {
		err = u.requireEncrypted(ctx)
	}
	return strings.Trim(etag, `"`), err
}

// requireEncrypted asks for the copy, because some services confirm their encryption only then.
func (u *upload) requireEncrypted(ctx context.Context) error {
	there, _, err := u.reader.Head(ctx, u.v.Key)
	if err != nil || there.Encryption != "" {
		return classify(err)
	}
	u.hasStoredPlaintext.Store(true)
	return errPlaintext
}

func (u *upload) header(addsETagHeader bool) http.Header {
	v, f, h := u.v, &u.target.Features, http.Header{}
	metadata := metadataToSend(v, f.NeedsASCII)
	for name, value := range metadata {
		h.Set(name, value)
	}
	for _, name := range f.Headers {
		if value := v.Headers[name]; value != "" {
			h.Set(name, value)
		}
	}
	if _, err := http.ParseTime(h.Get("Expires")); err != nil {
		h.Del("Expires") // some services refuse what is no date
	}
	if addsETagHeader && hasRoom(metadata, etagHeader, v.ETag) {
		h.Set(etagHeader, v.ETag)
	}
	if f.HasTags && len(v.Tags) > 0 {
		tags := url.Values{}
		for name, value := range v.Tags {
			tags.Set(name, value)
		}
		h.Set("X-Amz-Tagging", s3utils.QueryEncode(tags))
	}
	if v.Encryption != "" && f.Encryption != rule.EncryptsByDefault && !f.EncryptsSilently {
		h.Set(encryptionHeader, f.Encryption)
	}
	if u.isRetained(v) {
		setRetention(h, v.LockMode, v.RetainUntil)
	}
	if v.Hold && u.HasLock() {
		h.Set("X-Amz-Object-Lock-Legal-Hold", objects.HoldOn.String())
	}
	if u.class != "" {
		h.Set("X-Amz-Storage-Class", u.class)
	}
	return h
}

func setRetention(h http.Header, mode string, until time.Time) {
	h.Set("X-Amz-Object-Lock-Mode", mode)
	h.Set("X-Amz-Object-Lock-Retain-Until-Date", formatRetention(until))
}

// sendWhole tries the ETag as the digest, which saves reading the bytes twice. That of an imported version may be something else.
func (u *upload) sendWhole(ctx context.Context, header http.Header) (http.Header, error) {
	r := s3client.Request{Method: http.MethodPut, Key: u.v.Key, Header: header}
	if sum, err := hex.DecodeString(u.v.ETag); err == nil && len(sum) == md5.Size && u.v.Encryption != "aws:kms" {
		response, err := u.sendRange(ctx, r, 0, u.v.Size, sum)
		if !errors.Is(err, imports.ErrMismatch) {
			return response, err
		}
	}
	return u.sendRange(ctx, r, 0, u.v.Size, nil)
}

// sendRange sends bytes with their MD5, which it computes if sum is nil. S3 requires it for a locked version.
func (u *upload) sendRange(ctx context.Context, r s3client.Request, offset, size int64, sum []byte) (_ http.Header, err error) {
	if sum == nil {
		if sum, err = u.object.MD5(ctx, offset, size); err != nil {
			return nil, err
		}
	}
	setMD5(r.Header, sum)
	if size > 0 {
		r.Open = func() (io.ReadCloser, int64, error) {
			body, err := u.object.Range(ctx, offset, size)
			return body, size, err
		}
	}
	return u.send(ctx, r, nil)
}

type completedPart struct {
	PartNumber int
	ETag       string
}

func (u *upload) sendParts(ctx context.Context, header http.Header) (response http.Header, etag string, err error) {
	u.abortEarlier(ctx)
	var created struct {
		ID string `xml:"UploadId"`
	}
	if _, err := u.send(ctx, s3client.Request{Method: http.MethodPost, Key: u.v.Key, Query: url.Values{"uploads": {""}}, Header: header}, &created); err != nil {
		return nil, "", err
	}
	if created.ID == "" {
		return nil, "", errors.New("the target's response has no upload id")
	}
	completed := make([]completedPart, len(u.parts))
	err = u.streams.Sender().SendParts(ctx, transfer.Upload{
		Parts: u.parts,
		Put: func(ctx context.Context, i int, offset int64) error {
			query := url.Values{"uploadId": {created.ID}, "partNumber": {strconv.Itoa(i + 1)}}
			r := s3client.Request{Method: http.MethodPut, Key: u.v.Key, Query: query, Header: http.Header{}}
			stored, err := u.sendRange(ctx, r, offset, u.parts[i].Size, nil)
			completed[i] = completedPart{PartNumber: i + 1, ETag: stored.Get("Etag")}
			return err
		},
		Complete: func(ctx context.Context) (err error) {
			response, etag, err = u.complete(ctx, created.ID, completed)
			return err
		},
		Abort: func(ctx context.Context) error { return u.abort(ctx, created.ID) },
	})
	return response, etag, err
}

func (u *upload) complete(ctx context.Context, id string, parts []completedPart) (_ http.Header, etag string, err error) {
	body, err := xml.Marshal(struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Part    []completedPart
	}{Part: parts})
	if err != nil {
		return nil, "", err
	}
	var result struct {
		XMLName xml.Name `xml:"CompleteMultipartUploadResult"`
		ETag    string
	}
	response, err := u.send(ctx, s3client.Request{Method: http.MethodPost, Key: u.v.Key, Query: url.Values{"uploadId": {id}}, Body: body}, &result)
	if err != nil {
		return nil, "", fmt.Errorf("complete its upload: %w", err)
	}
	return response, result.ETag, nil
}

// abortEarlier frees the parts that an interrupted attempt has left. It also keeps that attempt from completing late.
func (u *upload) abortEarlier(ctx context.Context) {
	var page struct{ Upload []s3client.Upload }
	_, _ = u.send(ctx, s3client.Request{Query: url.Values{"uploads": {""}, "prefix": {u.v.Key}, "max-uploads": {"20"}}}, &page) // the keys may lack the right
	for _, earlier := range page.Upload {
		if earlier.Key == u.v.Key {
			_ = u.abort(ctx, earlier.ID) // the next attempt tries again
		}
	}
}

func (u *upload) abort(ctx context.Context, id string) error {
	_, err := u.send(ctx, s3client.Request{Method: http.MethodDelete, Key: u.v.Key, Query: url.Values{"uploadId": {id}}}, nil)
	return err
}
