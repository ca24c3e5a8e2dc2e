package carry

import (
	"bytes"
	"context"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/policy"
	"catena/s3api/s3xml"
)

// keyPrefix matches what precedes the name in a key's ARN at Amazon or MinIO, or in an alias.
var keyPrefix = regexp.MustCompile(`^(arn:aws[\w-]*:kms:([^:]*:[^:]*:(key/)?)?)?(alias/)?`)

// keyName returns the name here of a source's KMS key, or "" for the default key.
func keyName(id string) (string, error) {
	name := keyPrefix.ReplaceAllString(id, "")
	if name == "" || name == kms.DefaultKey {
		return "", nil
	}
	return name, kms.CheckName(name)
}

// EnsureKey creates a named key like that of an SSE-KMS object, and returns its name, or "" for the default key. If that can never
// succeed, the error is an *adminapi.Refusal.
func (c *Carrier) EnsureKey(ctx context.Context, id string) (string, error) {
	var account string
	if parts := strings.Split(id, ":"); c.movesAccounts() && len(parts) == 6 { // a Catena names the key's account in its ARN
		account = c.mapping().ID(parts[4])
	}
	return c.ensureKey(ctx, account, id)
}

// ensureKey is EnsureKey for the account with an id. The default is the first.
func (c *Carrier) ensureKey(ctx context.Context, account, id string) (string, error) {
	name, err := keyName(id)
	if err != nil {
		return "", &adminapi.Refusal{Reason: err.Error()}
	}
	key := kms.Key{Account: account, Name: name}
	if _, ok := c.keys.Load(key); ok || name == "" {
		return name, nil
	}
	err = c.cfg.Admin(ctx, func(ctx context.Context, client adminapi.Client) error {
		_, err := adminapi.OpKMS.Call(ctx, client, adminapi.KMSRequest{Action: adminapi.KMSEnsure, Account: account, Name: name})
		return err
	})
	if err == nil {
		c.keys.Store(key, true)
	}
	return name, err
}

// EncryptionNotes returns the notes for a migration that copies encrypted data into a bucket. It is valid after a call of Bucket.
func (c *Carrier) EncryptionNotes(bucket string) (notes []string) {
	if !c.cfg.HasOutsideRootKey {
		notes = append(notes, "The source has encrypted data. Here its KMS root key is on the same disks, so a stolen disk can be read. "+
			"--kms-key-file or Vault keeps it elsewhere: see docs/kms.md.")
	}
	if lacksDefault, _ := c.lacksDefault.Load(bucket); lacksDefault == true {
		notes = append(notes, "A bucket has encrypted objects, but no default encryption. Here its new objects are encrypted only if their clients ask for it. "+
			"If the source encrypts everything, as with MINIO_KMS_AUTO_ENCRYPTION, start Catena with --encrypt-all.")
	}
	return notes
}

// KMSContext returns the encryption context for the source's SSE-KMS objects. It is valid after a call of Bucket.
// Only MinIO serves them to anonymous requests. As SSE-S3 they would fail in clients that then take the ETag for an MD5.
func (c *Carrier) KMSContext() string {
	if p := c.product.Load(); p != nil && *p == minIO {
		return access.AnonymousContext
	}
	return ""
}

func convertEncryption(doc *element, omit func(string)) ([]byte, error) {
	if len(doc.values()) == 0 {
		return nil, nil
	}
	if algorithm := doc.find("Rule", "ApplyServerSideEncryptionByDefault", "SSEAlgorithm"); algorithm.Text == "aws:kms:dsse" {
		algorithm.Text = "aws:kms"
		omit("Catena encrypts with one layer instead of two")
	}
	x, err := s3xml.DecodeBucketEncryption(doc.encode())
	if err == nil {
		x.KeyID, err = keyName(x.KeyID)
	}
	if err != nil {
		return nil, err
	}
	return x.AppendXML(nil), nil
}

// ensureDefaultKey creates the key that a result of convertEncryption names.
func (r *bucketRun) ensureDefaultKey(ctx context.Context, doc []byte) error {
	x, err := s3xml.DecodeBucketEncryption(bytes.NewReader(doc))
	if err != nil {
		return err
	}
	owner, err := r.cfg.Target.Owner(ctx, r.bucket)
	if err != nil {
		return err
	}
	var account string
	if owner.Canonical != "" {
		account = iam.AccountID(owner.Canonical)
	}
	_, err = r.ensureKey(ctx, account, x.KeyID)
	return err
}

// storeDefault writes a default that the bucket seems to have. With --encrypt-all, a bucket without one also reports SSE-S3.
func (r *bucketRun) storeDefault(ctx context.Context, doc []byte) error {
	if _, isStored := r.defaults.Load(r.bucket); isStored || r.mode != Apply || !bytes.Contains(doc, []byte(">AES256<")) {
		return nil
	}
	if err := r.send(ctx, bucketsetting.Encryption, doc); err != nil {
		return err
	}
	r.defaults.Store(r.bucket, true)
	return nil
}

// checkPublicKMS lists a public bucket of MinIO whose future objects Catena, like Amazon, serves only to signed requests.
func (r *bucketRun) checkPublicKMS() {
	doc := r.source[bucketsetting.Encryption].doc
	if r.from != minIO || doc == nil || !slices.Contains(doc.values(), "aws:kms") {
		return
	}
	text, _ := r.convertPolicy(r.source[bucketsetting.Policy].policy) // an error is listed with the policy
	if p, err := policy.Parse(string(text), policy.BucketPolicy); err == nil && p.CanAllowAnonymous("s3:GetObject") {
		r.addLeftover("anonymous downloads", "new objects would get SSE-KMS, and need signed requests here; run `mc encrypt set sse-s3` for the source's bucket")
	}
}
