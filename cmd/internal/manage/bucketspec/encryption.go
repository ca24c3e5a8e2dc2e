package bucketspec

import (
	"context"
	"errors"
	"slices"
	"strings"

	"catena/s3api/access"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// Encryption is the default encryption of a bucket: none, sse-s3, sse-kms, or sse-kms:KEY.
type Encryption string

// The values without a key.
const (
	Unencrypted Encryption = "none"
	SSES3       Encryption = "sse-s3"
	SSEKMS      Encryption = "sse-kms"
)

// ParseEncryption parses a default encryption. It also accepts Amazon's names and booleans, in any case.
func ParseEncryption(text string) (Encryption, error) {
	switch strings.ToLower(text) {
	case "none", "false":
		return Unencrypted, nil
	case "sse-s3", "aes256", "true":
		return SSES3, nil
	case "sse-kms", "aws:kms":
		return SSEKMS, nil
	}
	if mode, key, _ := strings.Cut(text, ":"); strings.EqualFold(mode, "sse-kms") {
		return Encryption("sse-kms:" + key), kms.CheckName(key)
	}
	return "", errEncryption
}

var errEncryption = errors.New("want none, sse-s3, sse-kms or sse-kms:KEY")

// EncryptionOf returns the default encryption of a bucket.
func EncryptionOf(b *access.Bucket) Encryption {
	switch b.Encryption.Algorithm {
	case "":
		return Unencrypted
	case "AES256":
		return SSES3
	}
	key, _ := kms.Parse(iam.AccountID(b.Owner), b.Encryption.KeyID) // it was checked when it was stored
	if key.Name == kms.DefaultKey {
		return SSEKMS
	}
	return Encryption("sse-kms:" + key.Name)
}

func (e Encryption) rule() s3xml.BucketEncryption {
	mode, key, _ := strings.Cut(string(e), ":")
	return s3xml.BucketEncryption{Algorithm: map[string]string{"sse-s3": "AES256", "sse-kms": "aws:kms"}[mode], KeyID: key}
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
			rule := want.rule()
			rule.Blocked = s.Encryption.Blocked
			s.Encryption = rule
			return nil
		})
	})
}

// createKey follows setEncryption. If it fails, the bucket refuses uploads instead of storing them unencrypted.
func (x *edit) createKey(ctx context.Context) error {
	key := kms.Key{Account: iam.AccountID(x.Owner), Name: x.spec.Encryption.rule().KeyID}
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
