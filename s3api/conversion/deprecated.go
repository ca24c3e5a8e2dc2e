package conversion

import "context"

// EncryptionProgress returns the last job of a bucket.
//
// Deprecated: use ErasureProgress, which also tells whether the plaintext is gone.
func EncryptionProgress(ctx context.Context, s EncryptionStore, bucket string) (EncryptionJob, error) {
	j, err := loadJob(ctx, s, bucket)
	return j.EncryptionJob, err
}
