package operator

import (
	"cmp"
	"context"

	"catena/cmd/internal/admin"
	"catena/s3api/access"
	"catena/s3api/conversion"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/objects"
	"catena/s3api/route"
)

// Encrypt implements admin.Cluster.
func (o *Operator) Encrypt(ctx context.Context, by admin.Caller, in admin.EncryptRequest) (admin.EncryptJob, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return admin.EncryptJob{}, err
	}
	var job conversion.EncryptionJob
	switch in.Action {
	case admin.ShowEncrypt:
		job, err = conversion.EncryptionProgress(ctx, a.srv.Backend, in.Bucket)
		return encryptJobOf(job), bucketError(err)
	case admin.StartEncrypt:
		job, err = a.startEncryption(ctx, in)
	default:
		err = conversion.StopEncryption(ctx, a.srv.Backend, in.Bucket)
	}
	e := a.newKMSEntry(by, in.Action+"-encryption")
	e.Resource = route.ARN(in.Bucket, "")
	return encryptJobOf(job), a.finishKMS(e, err)
}

// startEncryption sets the bucket's default first, so that no plain object appears behind the pass.
func (a accessAdmin) startEncryption(ctx context.Context, in admin.EncryptRequest) (job conversion.EncryptionJob, err error) {
	b, err := a.Authorizer.LoadBucket(ctx, in.Bucket)
	if err != nil {
		return job, err
	}
	want := b.Encryption
	if want.Algorithm = cmp.Or(want.Algorithm, "AES256"); in.Key != "" {
		want.Algorithm, want.KeyID = "aws:kms", in.Key
	}
	key, mode := kms.Key{Account: iam.AccountID(b.Owner), Name: kms.S3Key}, objects.Encryption{Mode: objects.SSES3}
	if want.Algorithm != "AES256" {
		if key, err = kms.Parse(key.Account, want.KeyID); err != nil {
			return job, err
		}
		mode = objects.Encryption{Mode: objects.SSEKMS, Account: key.Account, KeyName: key.Name}
	}
	if _, err := a.srv.Keyring.Seal(ctx, key, nil, nil); err != nil { // such a default would refuse all writes
		return job, err
	}
	if err := a.Authorizer.Edit(ctx, in.Bucket, func(s *access.Settings) error { s.Encryption = want; return nil }); err != nil {
		return job, err
	}
	return conversion.StartEncryption(ctx, a.srv.Backend, in.Bucket, mode)
}

func encryptJobOf(job conversion.EncryptionJob) admin.EncryptJob {
	return admin.EncryptJob{
		Key: job.KeyName, Started: job.Started, Finished: job.Finished, Encrypted: job.Encrypted, Failed: job.Failed, Error: job.Error,
		Total: admin.Tally{Objects: job.Versions, Bytes: job.Bytes}, Checked: admin.Tally{Objects: job.Checked, Bytes: job.CheckedBytes},
	}
}
