package conversion

import (
	"context"
	"crypto/rand"
	"time"

	"catena/chain"
	"catena/s3api/internal/storedjob"
	"catena/s3api/objects"
)

// EncryptionStore stores jobs and encrypts versions. cluster.Cluster implements it, and documents the methods.
type EncryptionStore interface {
	Setting(ctx context.Context, bucket, name string) (objects.Setting, error)
	PutSetting(ctx context.Context, r objects.PutSetting) error
	SettingRevs(ctx context.Context, name string) (map[string]uint64, error)
	Usage(ctx context.Context, bucket string) (objects.Usage, error)
	ListVersions(ctx context.Context, r objects.ListVersions) (objects.VersionPage, error)
	CheckEncryption(ctx context.Context, bucket string, e objects.Encryption) error
	Encrypt(ctx context.Context, bucket, key, version string, e objects.Encryption, pace func(n int) error) (done bool, err error)
}

// EncryptionJob is one pass that encrypts the unencrypted versions of a bucket. It is stored as JSON, so fields must keep their names.
type EncryptionJob struct {
	Mode    objects.EncryptionMode `json:"mode"`
	KeyName string                 `json:"key_name,omitempty"`
	// Started is zero if there is no job, and Finished while its pass runs.
	Started  time.Time `json:"started,omitzero"`
	Finished time.Time `json:"finished,omitzero"`
	// Erased is zero until no file of any store has the plaintext of the encrypted versions: see Eraser.
	Erased time.Time `json:"erased,omitzero"`
	// Versions and Bytes are what the bucket had at the start, without delete markers.
	Versions int64 `json:"versions"`
	Bytes    int64 `json:"bytes"`
	// Checked and CheckedBytes count the versions that the pass has finished with.
	Checked      int64 `json:"checked"`
	CheckedBytes int64 `json:"checked_bytes"`
	// Encrypted counts those that it has encrypted. It can miss some after an interruption.
	Encrypted int64 `json:"encrypted"`
	// Failed counts those that it could not read, and that stay unencrypted. The log names them.
	Failed int64 `json:"failed"`
	// Error is what holds the job up. It keeps trying.
	Error string `json:"error,omitempty"`
}

// encryptionJobs holds values of storedJob.
var encryptionJobs = storedjob.Kind{Setting: "encryption-job", NeedsFeature: chain.FeatureEncryption}

type storedJob struct {
	EncryptionJob
	ID string `json:"id"`
	// Worker identifies the Encrypter that stored the job last, if any.
	Worker string `json:"worker,omitempty"`
	// AfterKey and AfterVersion are the cursor.
	AfterKey     []byte `json:"after_key,omitempty"`
	AfterVersion string `json:"after_version,omitempty"`
	// Stage can be empty at first: see the method stage. ReleasedUpTo is the tablet time of the releases that it waits for, or 0.
	Stage        stage `json:"stage,omitempty"`
	ReleasedUpTo int64 `json:"released_up_to,omitempty"`
	// PlainUpTo is the tablet time at the end of stageUploads. Until then, parts of older uploads can add unencrypted chunks.
	PlainUpTo int64 `json:"plain_up_to,omitempty"`
	// Round counts how often the stages have begun again. DoneStores has the stores that have completed the present one.
	Round      int             `json:"round,omitempty"`
	DoneStores []chain.StoreID `json:"done_stores,omitempty"`

	// rev is the Rev of the setting from which the job was loaded.
	rev uint64
}

func (j *EncryptionJob) isRunning() bool { return !j.Started.IsZero() && j.Finished.IsZero() }

func (j *EncryptionJob) encryption() objects.Encryption {
	return objects.Encryption{Mode: j.Mode, KeyName: j.KeyName}
}

// StartEncryption stores a job for an Encrypter, with the mode and key name of e. The key is one of the bucket's owner. A running job with the
// same key continues, and any other is replaced. Set the bucket's default first, because the pass can miss later writes.
func StartEncryption(ctx context.Context, s EncryptionStore, bucket string, e objects.Encryption) (EncryptionJob, error) {
	job := EncryptionJob{Mode: e.Mode, KeyName: e.KeyName, Started: time.Now().UTC().Truncate(time.Second)}
	if err := s.CheckEncryption(ctx, bucket, job.encryption()); err != nil {
		return EncryptionJob{}, err
	}
	u, err := s.Usage(ctx, bucket)
	if err != nil {
		return EncryptionJob{}, err
	}
	job.Versions, job.Bytes = u.Objects+u.Versions, u.Bytes+u.VersionBytes
	err = objects.RetryConflicts(func() error {
		old, err := loadJob(ctx, s, bucket)
		if err != nil || old.isRunning() && old.encryption() == job.encryption() {
			job = old.EncryptionJob
			return err
		}
		return saveJob(ctx, s, bucket, storedJob{EncryptionJob: job, ID: stagedPrefix + rand.Text(), rev: old.rev})
	})
	return job, err
}

// StopEncryption removes the job of a bucket. Its work ends within seconds. All versions stay readable, also one that is partly encrypted.
func StopEncryption(ctx context.Context, s EncryptionStore, bucket string) error {
	return encryptionJobs.Cancel(ctx, s, bucket)
}

func loadJob(ctx context.Context, s EncryptionStore, bucket string) (j storedJob, err error) {
	j.rev, err = encryptionJobs.Load(ctx, s, bucket, &j)
	return j, err
}

func saveJob(ctx context.Context, s EncryptionStore, bucket string, j storedJob) error {
	return encryptionJobs.Save(ctx, s, bucket, j.rev, j)
}
