package objects

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/minio/minio-go/v7/pkg/encrypt"

	"catena/cmd/internal/console/web"
)

// snapshot is the state of an object that a move must preserve.
type snapshot struct {
	object
	*head
	tags []pair
}

// takeSnapshot returns errMissing if there is no such object.
func takeSnapshot(r *web.Request, o object) (*snapshot, error) {
	h, err := o.head(r)
	switch status := web.Status(err); {
	case status == http.StatusNotFound:
		return nil, errMissing
	case status == http.StatusBadRequest:
		return nil, refusal("It is encrypted with a key that the console cannot use.")
	case err != nil:
		return nil, o.explain(r, err)
	}
	s := &snapshot{object: o, head: h}
	if h.Get("X-Amz-Tagging-Count") != "" {
		s.tags, err = readTags(r, o)
	}
	return s, err
}

func (o object) exists(r *web.Request) bool {
	_, err := o.head(r)
	return err == nil
}

// fingerprint changes when the object does.
func (s *snapshot) fingerprint() string {
	state := fmt.Appendf(nil, "%q %q %d %q %q", s.ETag(), s.Get("X-Amz-Version-Id"), s.Modified.Unix(), s.Metadata(), s.tags)
	return fmt.Sprintf("%x", sha256.Sum256(state))
}

// uninheritedHeaders returns what CopyObject takes from its request instead of its source.
func (s *snapshot) uninheritedHeaders() http.Header {
	header := http.Header{classHeader: {"STANDARD"}} // a response omits this class
	copyHeaders(header, s.Header, storageHeaders...)
	copyHeaders(header, s.Header, "X-Amz-Website-Redirect-Location")
	return header
}

// requireCopyAt returns an error unless an object has all that a copy of s would have, and is newer. Without the comparison of
// their ages, two moves in opposite directions could each take the other's source for their copy, and delete both.
func (s *snapshot) requireCopyAt(r *web.Request, o object) error {
	found, err := takeSnapshot(r, o)
	switch {
	case errors.Is(err, errMissing): // so it was the condition on the source that failed
		return errChanged
	case web.IsDenied(err) || errors.As(err, new(refusal)):
		return errTaken
	case err != nil:
		return err
	}
	keepsEncryption := s.Get(encrypt.SseGenericHeader) == "" || found.Encryption() == s.Encryption()
	if found.Size != s.Size || !keepsEncryption || !slices.Equal(found.Metadata(), s.Metadata()) || !slices.Equal(found.tags, s.tags) {
		return errTaken
	}
	if err := s.requireOlderThan(r, found); err != nil {
		return err
	}
	return s.requireContentOf(r, found)
}

func (s *snapshot) requireOlderThan(r *web.Request, other *snapshot) error {
	if s.Modified.Before(other.Modified) {
		return nil
	}
	ours, err := s.exactTime(r)
	if err != nil {
		return err
	}
	theirs, err := other.exactTime(r)
	if err == nil && !ours.Before(theirs) {
		return errTaken
	}
	return err
}

// exactTime returns when the object was written. A listing has milliseconds, which a HEAD lacks.
func (s *snapshot) exactTime(r *web.Request) (time.Time, error) {
	entries, _, err := listing{bucket: s.Bucket, prefix: s.Key, limit: 1}.page(r)
	if err != nil {
		return time.Time{}, err
	}
	if len(entries) == 0 || entries[0].Key != s.Key {
		return time.Time{}, errChanged
	}
	return entries[0].Modified, nil
}

// requireContentOf reads both objects only if their ETags cannot decide. With SSE-KMS, each copy has another one.
func (s *snapshot) requireContentOf(r *web.Request, other *snapshot) error {
	if s.ETag() == other.ETag() {
		return nil
	}
	if other.Get(encrypt.SseKmsKeyID) == "" && s.Size <= maxCopy {
		return errTaken
	}
	ours, err := s.digest(r)
	if err != nil {
		return err
	}
	theirs, err := other.digest(r)
	if err == nil && !bytes.Equal(ours, theirs) {
		return errTaken
	}
	return err
}

func (s *snapshot) digest(r *web.Request) ([]byte, error) {
	res, err := s.get(r, http.Header{"If-Match": {s.Get("ETag")}})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, res.Body)
	return sum.Sum(nil), err
}
