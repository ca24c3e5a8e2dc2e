package s3api

import (
	"catena/s3api/body"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// upload adapts the verifying body of a request to objects.Body. It computes the checksum that
// must be stored, even if the client sent another one, which is verified too.
type upload struct {
	r     *body.Reader
	extra *checksum.Hasher // nil if the client's own checksum is stored
	sent  body.Digests     // set by Finish
}

// newUpload returns an upload that reads r. want is the algorithm that must be stored. None means
// the client's own, or else the default.
func newUpload(r *body.Reader, want checksum.Algorithm) *upload {
	u := &upload{r: r}
	switch sent := r.Announced(); {
	case sent == checksum.None && want == checksum.None:
		r.WantChecksum(defaultAlgorithm)
	case sent == checksum.None:
		r.WantChecksum(want)
	case want != checksum.None && want != sent:
		u.extra = checksum.NewHasher(want)
	}
	return u
}

// Read implements objects.Body.
func (u *upload) Read(p []byte) (int, error) {
	n, err := u.r.Read(p)
	if u.extra != nil {
		u.extra.Write(p[:n])
	}
	return n, err
}

// Retain implements objects.Retainer.
func (u *upload) Retain() (release func(end int64)) { return u.r.Retain() }

// Size implements objects.Body.
func (u *upload) Size() int64 { return u.r.Length() }

// Finish implements objects.Body.
func (u *upload) Finish() (objects.Digests, error) {
	d, err := u.r.Finish()
	if err != nil {
		return objects.Digests{}, err
	}
	u.sent = d
	sum := d.Checksum
	if u.extra != nil {
		sum = u.extra.Value()
	}
	return objects.Digests{Size: d.Length, MD5: d.MD5, Checksum: sum}, nil
}
