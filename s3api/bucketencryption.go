package s3api

import (
	"cmp"
	"context"
	"errors"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/internal/sse"
	"catena/s3api/kms"
	"catena/s3api/objects"
	"catena/s3api/s3xml"
)

func (a *API) showEncryption(b *access.Bucket) *edge.Response {
	rule := b.Encryption
	if a.cfg.EncryptAll {
		rule.Algorithm = cmp.Or(rule.Algorithm, sse.AES256)
	}
	if rule == (s3xml.BucketEncryption{}) {
		return nil
	}
	return a.docs.encode(rule)
}

func (a *API) putBucketEncryption(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	rule, err := decodeBody(ctx, a.docs, req, s3xml.DecodeBucketEncryption)
	if err != nil {
		return nil, err
	}
	if rule.KeyID != "" {
		if err := a.checkDefaultKey(ctx, iam.AccountID(permitOf(req).Bucket().Owner), rule.KeyID); err != nil {
			return nil, backendError(req, err)
		}
	}
	return a.editAccess(ctx, req, 200, func(s *access.Settings) error {
		s.Encryption = rule
		return nil
	})
}

// checkDefaultKey refuses a key with which every upload would fail. An outage of the root key does not count, because the
// bucket would then go on storing plaintext.
func (a *API) checkDefaultKey(ctx context.Context, owner, id string) error {
	key, err := sse.ParseKey(owner, id)
	if err != nil || a.cfg.Keys == nil {
		return err
	}
	switch _, err := a.cfg.Keys.Seal(ctx, key, nil, nil); {
	case errors.Is(err, kms.ErrNotFound):
		return &objects.Error{Kind: objects.KindKeyNotFound, Op: "check key", Detail: err.Error()}
	case errors.Is(err, kms.ErrDisabled):
		return &objects.Error{Kind: objects.KindKeyDisabled, Op: "check key", Detail: err.Error()}
	}
	return nil
}
