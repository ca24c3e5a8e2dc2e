package access

import (
	"context"

	"catena/s3api/internal/sse"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// AnonymousContext is the encryption context {"catena:anonymous":"by-policy"}. With it, an object's KMS key does not bar anonymous
// requests, so the bucket's policy and the ACL decide alone. Objects store it, so it must not change.
const AnonymousContext = "eyJjYXRlbmE6YW5vbnltb3VzIjoiYnktcG9saWN5In0="

// NewEncryption returns the encryption that the headers or the bucket's default give to the object that the request creates.
// CheckWrite fails if the bucket asks for another one by then.
func (p *Permit) NewEncryption() (objects.Encryption, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.encryptedFor = p.target.bucket
	return p.encryptionIn(p.encryptedFor)
}

func (p *Permit) encryptionIn(b *Bucket) (objects.Encryption, error) {
	writer := p.identity.Principal.Account
	if p.isImport {
		writer = b.account
	}
	// At a standby, the default is the source's, and a version may be older than it. A KMS key would then bar its public readers.
	fallback := b.Encryption
	if p.isImport && p.a.cfg.Directory.Site().IsStandby {
		fallback = s3xml.BucketEncryption{}
	}
	return sse.Choose(p.req.Header, writer, fallback, b.account)
}

// checkEncryption returns an error if the result of NewEncryption no longer satisfies the bucket. An upload can take hours, and
// the cached settings may have been those of an earlier bucket of the same name.
func (p *Permit) checkEncryption() error {
	if p.encryptedFor == nil || p.encryptedFor == p.target.bucket {
		return nil
	}
	wanted, err := p.encryptionIn(p.target.bucket)
	if err != nil || wanted.Mode == objects.SSEC {
		return err
	}
	if used, err := p.encryptionIn(p.encryptedFor); err != nil || used == wanted {
		return err
	}
	return s3err.NewMessage(s3err.ServiceUnavailable, "The bucket's default encryption has changed during the request. Please try again.").
		WithCause(objects.ErrEncryptionChanged)
}

// checkDecryption returns an error if the request would decrypt an object or its checksum with the key of another account.
func (p *Permit) checkDecryption(ctx context.Context, r *resource, e objects.Encryption) error {
	caller, op := p.identity.Principal.Account, p.req.Op
	if e.Mode != objects.SSEKMS || e.Account == caller || p.req.Principal.Anonymous && e.Context == AnonymousContext {
		return nil
	}
	decrypts := r == p.source || op == route.GetObject || op == route.GetObjectAttributes ||
		op == route.HeadObject && (p.req.Header.Has("x-amz-checksum-mode") || p.req.IsVisit()) // a website answers HEAD like GET
	if !decrypts {
		return nil
	}
	if caller == r.bucket.account { // nobody else could read what a removed account has left in the bucket
		if s, err := p.a.cfg.Directory.Latest(ctx); err != nil || s.ByID(e.Account) == nil && !s.IsFirstAccount(e.Account) {
			return err
		}
	}
	p.isAllowed, p.outcome.Decision = false, policy.Decision{Reason: "the object's KMS key belongs to another account"}
	return s3err.NewMessage(s3err.AccessDenied, "Only the account that owns the object's KMS key can read it. Use SSE-S3 for shared and public objects.")
}

// encryptionValues returns the values of a condition key about encryption. As at Amazon, the bucket's default counts only for the key id.
func (e *evaluation) encryptionValues(name string) []string {
	var chosen objects.Encryption
	switch req := e.p.req; {
	case continuesUpload(req.Op):
		chosen = e.upload().Encryption
	case !createsObject(req.Op):
	case name == sse.KeyIDHeader:
		if e.p.keyIDFor != e.p.target.bucket {
			chosen, _ = e.p.encryptionIn(e.p.target.bucket) // the handler refuses malformed headers
			e.p.keyIDFor, e.p.keyID = e.p.target.bucket, e.keyIDValues(chosen)
		}
		return e.p.keyID
	default:
		return single(req.Header.Get(name))
	}
	switch name {
	case sse.Header:
		return single(sse.Algorithm(chosen.Mode))
	case sse.KeyIDHeader:
		return e.keyIDValues(chosen)
	}
	return optional(sse.AES256, chosen.Mode == objects.SSEC)
}

// keyIDValues returns the ARN of a named key. A policy can also refer to a key of the bucket's owner by its name.
func (e *evaluation) keyIDValues(chosen objects.Encryption) []string {
	if chosen.Mode != objects.SSEKMS {
		return nil
	}
	return append(optional(chosen.KeyName, chosen.Account == e.p.target.bucket.account), sse.KeyOf(chosen).ARN(e.p.a.cfg.Region))
}
