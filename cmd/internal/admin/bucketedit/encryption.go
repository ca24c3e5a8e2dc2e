package bucketedit

import (
	"context"
	"errors"
	"slices"

	"catena/cmd/internal/manage/bucketspec"
	"catena/s3api/access"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/s3err"
)

// EncryptionOf returns the default encryption of a bucket.
func EncryptionOf(b *access.Bucket) bucketspec.Encryption {
	switch b.Encryption.Algorithm {
	case "":
		return bucketspec.Unencrypted
	case "AES256":
		return bucketspec.SSES3
	}
	key, _ := kms.Parse(iam.AccountID(b.Owner), b.Encryption.KeyID) // it was checked when it was stored
	if key.Name == kms.DefaultKey {
		return bucketspec.SSEKMS
	}
	return bucketspec.Encryption("sse-kms:" + key.Name)
}

func (x *edit) setEncryption(ctx context.Context) error {
	want := x.spec.Encryption
	if want == "" {
		return nil
	}
	stored, err := x.loadAccess(ctx)
	if err != nil || EncryptionOf(stored) == want {
		return err
	}
	return x.change("set the encryption of new objects to "+string(want), func() error {
		return x.Authorizer.Edit(ctx, x.spec.Name, func(s *access.Settings) error {
			rule := want.Rule()
			rule.Blocked = s.Encryption.Blocked
			s.Encryption = rule
			return nil
		})
	})
}

// createKey follows setEncryption. If it fails, the bucket refuses uploads instead of storing them unencrypted.
func (x *edit) createKey(ctx context.Context) error {
	key := kms.Key{Account: iam.AccountID(x.Owner), Name: x.spec.Encryption.Rule().KeyID}
	if key.Name == "" {
		return nil
	}
	all, err := x.Keys.List(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(all, func(k kms.Info) bool { return k.Key == key }); i >= 0 {
		if all[i].Disabled {
			x.Warnings = append(x.Warnings, "uploads fail until `catena kms enable "+key.Name+"`")
		}
		return nil
	}
	err = x.change("create the key "+key.Name, func() error {
		_, err := x.Keys.Create(ctx, key)
		return err
	})
	switch {
	case errors.Is(err, kms.ErrExists): // another gateway applies the same spec
		return nil
	case errors.Is(err, kms.ErrUnavailable):
		return s3err.NewMessage(s3err.ServiceUnavailable, err.Error())
	}
	return err
}
