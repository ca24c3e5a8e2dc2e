package operator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
	"catena/s3api/conversion"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/objects"
	"catena/s3api/route"
)

func init() { bind(adminapi.OpEncrypt, (*Operator).Encrypt) }

// Encrypt handles adminapi.OpEncrypt.
func (o *Operator) Encrypt(ctx context.Context, in adminapi.EncryptRequest) (adminapi.EncryptJob, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.EncryptJob{}, err
	}
	var job conversion.Erasure
	switch in.Action {
	case adminapi.ShowEncrypt:
		job, err = conversion.ErasureProgress(ctx, a.srv.Backend, a.srv.Eraser, in.Bucket)
		return encryptJobOf(in.Bucket, job), bucketError(err)
	case adminapi.StartEncrypt:
		job, err = a.startEncryption(ctx, in)
	default:
		err = conversion.StopEncryption(ctx, a.srv.Backend, in.Bucket)
	}
	e := a.newKMSEntry(listener.CallOf(ctx).Caller, in.Action+"-encryption")
	e.Resource = route.ARN(in.Bucket, "")
	return encryptJobOf(in.Bucket, job), a.finishKMS(e, err)
}

// startEncryption sets the bucket's default first, so that no plain object appears behind the pass.
func (a accessAdmin) startEncryption(ctx context.Context, in adminapi.EncryptRequest) (job conversion.Erasure, err error) {
	b, err := a.Authorizer.LoadBucket(ctx, in.Bucket)
	if err != nil {
		return job, err
	}
	want, hadDefault := b.Encryption, b.Encryption.Algorithm != ""
	want.Algorithm = cmp.Or(want.Algorithm, "AES256")
	if in.Key != "" {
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
	job, err = conversion.ErasureProgress(ctx, a.srv.Backend, a.srv.Eraser, in.Bucket)
	isSame := job.Mode == mode.Mode && job.KeyName == mode.KeyName
	if err == nil && isSame && hadDefault && job.CoversNewWrites { // a new job would only repeat the first pass
		return job, nil
	}
	started, err := conversion.StartEncryption(ctx, a.srv.Backend, in.Bucket, mode)
	return conversion.Erasure{EncryptionJob: started}, err
}

// encryptJobsTimeout limits the search for jobs, because the status of the root key must come even if the system tablet is down.
const encryptJobsTimeout = 8 * time.Second

// addEncryptJobs adds the jobs of all buckets to a status, if this node is a gateway.
func (srv *Server) addEncryptJobs(ctx context.Context, e *adminapi.Encryption) {
	if srv.Backend == nil || e == nil || e.Keys == 0 { // a job needs a named key
		return
	}
	ctx, cancel := context.WithTimeout(ctx, encryptJobsTimeout)
	defer cancel()
	revs, err := conversion.EncryptedBuckets(ctx, srv.Backend)
	if err != nil {
		e.JobsError = err.Error()
		return
	}
	for _, bucket := range slices.Sorted(maps.Keys(revs)) {
		job, err := conversion.ErasureProgress(ctx, srv.Backend, srv.Eraser, bucket)
		if err != nil {
			e.JobsError = err.Error()
		} else if !job.Started.IsZero() {
			e.Jobs = append(e.Jobs, encryptJobOf(bucket, job))
		}
	}
}

func encryptJobOf(bucket string, job conversion.Erasure) adminapi.EncryptJob {
	out := adminapi.EncryptJob{
		Bucket: bucket, Key: job.KeyName, Started: job.Started, Encrypted: job.Encrypted, Failed: job.Failed, Error: job.Error,
		Total: adminapi.Tally{Objects: job.Versions, Bytes: job.Bytes}, Checked: adminapi.Tally{Objects: job.Checked, Bytes: job.CheckedBytes},
	}
	for _, w := range job.Waits {
		out.Waits = append(out.Waits, adminapi.EncryptWait{Reason: w.Reason, Detail: w.Detail, Until: w.Until.UTC().Truncate(time.Second)})
	}
	if len(job.Waits) == 0 && !job.Finished.IsZero() {
		out.Finished, out.Erased = cmp.Or(job.Erased, job.Finished), !job.Erased.IsZero() && job.Failed == 0
	}
	return out
}
