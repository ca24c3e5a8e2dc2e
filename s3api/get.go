package s3api

import (
	"context"
	"errors"
	"io"
	"iter"
	"strings"

	"catena/s3api/edge"
	"catena/s3api/objects"
)

func (a *API) headObject(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	end, err := a.awaitParts(ctx, req)
	if err != nil {
		return nil, err
	}
	defer end()
	info, parts, err := a.lookUp(ctx, req, req.PartNumber > 0)
	if err != nil {
		return nil, err
	}
	r, s, err := a.describe(ctx, req, &info, parts)
	if err != nil || r.Status == 304 {
		return r, err
	}
	r.Length = s.n
	a.noteRead(req, &info)
	return a.lifecycle.setExpiration(r, req, &info), nil
}

// lookUp returns the Info of an object. It returns the parts only if withParts is set, because most
// requests do not need them.
func (a *API) lookUp(ctx context.Context, req *edge.Request, withParts bool) (objects.Info, iter.Seq[objects.PartInfo], error) {
	if !withParts {
		info, err := a.head(ctx, req)
		return info, nil, err
	}
	obj, parts, err := a.open(ctx, req, true)
	if err != nil {
		return objects.Info{}, nil, err
	}
	return obj.Info(), parts, backendError(req, obj.Close())
}

// head returns the Info of the version that a request reads.
func (a *API) head(ctx context.Context, req *edge.Request) (info objects.Info, err error) {
	obj, err := a.sosapiObject(ctx, req)
	if obj != nil {
		return obj.Info(), nil
	}
	if err == nil {
		info, err = a.backend.Head(ctx, req.Bucket, req.Key, req.Version.String())
	}
	return info, backendError(req, err)
}

// open opens an object for reading. It returns the parts only if withParts is set.
func (a *API) open(ctx context.Context, req *edge.Request, withParts bool) (objects.Object, iter.Seq[objects.PartInfo], error) {
	obj, err := a.sosapiObject(ctx, req)
	if obj == nil && err == nil {
		obj, err = a.backend.Get(ctx, req.Bucket, req.Key, req.Version.String())
	}
	if err != nil || !withParts {
		return obj, nil, backendError(req, err)
	}
	parts, err := obj.Parts(ctx)
	if err != nil {
		obj.Close()
	}
	return obj, parts, backendError(req, err)
}

func (a *API) getObject(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	end, err := a.awaitParts(ctx, req)
	if err != nil {
		return nil, err
	}
	defer end()
	obj, parts, err := a.open(ctx, req, req.PartNumber > 0)
	if err != nil {
		return nil, err
	}
	info := obj.Info()
	r, s, err := a.describe(ctx, req, &info, parts)
	end() // the list of parts is no longer needed
	if err == nil && r.Status != 304 {
		a.lifecycle.setExpiration(r, req, &info)
		a.noteRead(req, &info)
	}
	if err != nil || r.Status == 304 || s.n == 0 {
		obj.Close()
		return r, err
	}
	body, err := obj.Range(ctx, s.off, s.n)
	if err != nil {
		obj.Close()
		return nil, backendError(req, err)
	}
	if s.n <= a.cfg.WholeRead {
		r.Body, err = readWhole(body, s.n)
		body.Close()
		obj.Close()
		if err != nil {
			return nil, backendError(req, err)
		}
		return r, nil
	}
	r.Length = s.n
	r.Stream = &objectStream{api: a, req: req, obj: obj, body: body, left: s.n}
	return r, nil
}

// awaitParts waits until a request with a partNumber may read the list of parts, which can take 800 KB.
func (a *API) awaitParts(ctx context.Context, req *edge.Request) (end func(), err error) {
	if req.PartNumber == 0 {
		return func() {}, nil
	}
	end, err = a.parts.Acquire(ctx, req)
	return end, backendError(req, err)
}

// describe returns the response to GET and HEAD without its body. It uses parts only if the request
// has a partNumber.
func (a *API) describe(ctx context.Context, req *edge.Request, info *objects.Info, parts iter.Seq[objects.PartInfo]) (*edge.Response, span, error) {
	if err := requireCustomerKey(ctx, info.Meta.Encryption); err != nil {
		return nil, span{}, backendError(req, err)
	}
	if to := info.Meta.Headers.WebsiteRedirect; to != "" && req.IsVisit() {
		return redirect(301, to), span{}, nil
	}
	notModified, err := checkRead(req, info)
	if err != nil {
		return nil, span{}, err
	}
	r := (&edge.Response{}).Set("ETag", quoteETag(info.ETag)).SetTime("Last-Modified", info.Modified)
	setReadVersion(r, req, info)
	if notModified {
		return cacheHeaders(r, info), span{}, nil
	}
	s, err := spanOf(req, info, parts)
	if err != nil {
		return nil, s, err
	}
	r.Set("Accept-Ranges", "bytes")
	setMeta(r, permitOf(req).Redact(ctx, info.Meta))
	if err := setTags(ctx, r, req, info.Meta); err != nil {
		return nil, s, err
	}
	a.setEncryption(r, req, info.Meta.Encryption)
	a.replication.setReplicationStatus(ctx, r, req, info)
	if s.partial {
		r.Status = 206
		r.Set("Content-Range", s.contentRange(info.Size))
	}
	if s.part > 0 && info.Parts > 0 {
		r.SetInt("x-amz-mp-parts-count", int64(info.Parts))
	}
	if strings.ToLower(req.Header.Get("x-amz-checksum-mode")) == "enabled" {
		checksumHeaders(r, s, info)
	}
	overrideHeaders(req, r)
	return r, s, nil
}

// cacheHeaders turns the response into a 304, which repeats the headers that caches need
// (RFC 9110 15.4.5).
func cacheHeaders(r *edge.Response, info *objects.Info) *edge.Response {
	r.Status = 304
	if v := info.Meta.Headers.CacheControl; v != "" {
		r.Set("Cache-Control", v)
	}
	if v := info.Meta.Headers.Expires; v != "" {
		r.Set("Expires", v)
	}
	return r
}

// checksumHeaders adds the checksum of exactly the bytes that are sent: the object or the part.
// Other ranges have none, because SDKs would compare it with the wrong bytes.
func checksumHeaders(r *edge.Response, s span, info *objects.Info) {
	typ := info.Checksum.Type.String()
	switch {
	case s.part > 0 && info.Parts > 0:
		setChecksum(r, s.sum, typ)
	case !s.partial || s.part > 0:
		setChecksum(r, info.Checksum, typ)
	}
}

// readWhole returns the n bytes of r.
func readWhole(r io.Reader, n int64) ([]byte, error) {
	if m, ok := r.(objects.InMemory); ok && int64(len(m.ImmutableBytes())) == n {
		return m.ImmutableBytes(), nil
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, shortRead(err)
	}
	return b, nil
}

var errShort = errors.New("s3api: unexpected end of object")

func shortRead(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return errShort
	}
	return err
}

// framer is a reader that can return its bytes without copying them. A frame is valid until the
// next call.
type framer interface{ Next() ([]byte, error) }

// objectStream returns exactly the announced number of bytes, or an error.
type objectStream struct {
	api   *API
	req   *edge.Request
	obj   objects.Object
	body  io.ReadCloser
	frame *[]byte
	left  int64
}

// Next implements edge.Stream.
func (s *objectStream) Next() ([]byte, error) {
	if s.left == 0 {
		return nil, io.EOF
	}
	b, err := s.read()
	if err != nil {
		return nil, backendError(s.req, shortRead(err))
	}
	s.left -= int64(len(b))
	return b, nil
}

func (s *objectStream) read() ([]byte, error) {
	if f, ok := s.body.(framer); ok {
		for {
			b, err := f.Next()
			if int64(len(b)) > s.left {
				b = b[:s.left]
			}
			if len(b) > 0 || err != nil {
				return b, err
			}
		}
	}
	if s.frame == nil {
		s.frame = s.api.frames.Get().(*[]byte)
	}
	b := (*s.frame)[:min(int64(len(*s.frame)), s.left)]
	_, err := io.ReadFull(s.body, b)
	return b, err
}

// Close implements edge.Stream.
func (s *objectStream) Close() error {
	if s.frame != nil {
		s.api.frames.Put(s.frame)
		s.frame = nil
	}
	return errors.Join(s.body.Close(), s.obj.Close())
}
