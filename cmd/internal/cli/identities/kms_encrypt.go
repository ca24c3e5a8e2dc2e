package identities

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func encryptCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "encrypt BUCKET", Short: "Encrypt the new and the existing objects of a bucket", Args: cli.WantArgs(1, 1),
		Long: "It sets the bucket's default encryption. The servers then encrypt all plain versions in the background, and continue after a restart.\n" +
			"Versions that are encrypted already keep their key. Afterwards each store erases the plaintext from its files.\n" +
			"The job has finished only when all have done so, which takes at least --release-grace unless all objects are small.",
	}
	key := c.Flags().String("key", "", "use SSE-KMS with the key of this `name` (default: the bucket's default encryption, or else SSE-S3)")
	show := c.Flags().Bool("show", false, "only show the progress")
	stop := c.Flags().Bool("stop", false, "stop encrypting existing objects; the default for new ones stays")
	wait := c.Flags().Bool("wait", false, "wait until no file has the plaintext, and fail if some is left")
	return accessCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		in := adminapi.EncryptRequest{Action: adminapi.StartEncrypt, Bucket: args[0], Key: *key}
		switch {
		case *stop && (*show || *wait):
			return cli.Usage(errors.New("--stop cannot be combined with --show or --wait"))
		case *key == "" && c.Flags().Changed("key"):
			return cli.Usage(errors.New("--key is empty"))
		case *stop:
			in.Action = adminapi.StopEncrypt
		case *show:
			in.Action = adminapi.ShowEncrypt
		}
		if err := in.Validate(); err != nil {
			return cli.Usage(err)
		}
		job, err := x.followEncryption(ctx, in, *wait)
		if err == nil {
			err = x.Print(job, encryptionText(in.Bucket, job)+encryptionAdvice(in.Bucket, job))
		}
		if err == nil && *wait && !job.Erased {
			return fmt.Errorf("plaintext may be left: run `catena kms encrypt %s`", in.Bucket)
		}
		return err
	})
}

// followEncryption sends a request. With wait, it then polls until the job has ended.
func (x *iamCall) followEncryption(ctx context.Context, in adminapi.EncryptRequest, wait bool) (job adminapi.EncryptJob, err error) {
	progress := cli.NewProgress(x.env)
	defer progress.Clear()
	for ; err == nil; err = awaitNextPoll(ctx) {
		err := x.flags.CallThroughFailover(ctx, progress, func(ctx context.Context, cl adminapi.Client) (err error) {
			job, err = adminapi.OpEncrypt.Call(ctx, cl, in)
			return err
		})
		if err != nil || !wait || job.Started.IsZero() || !job.Finished.IsZero() {
			return job, err
		}
		progress.Show(encryptionStep(job))
		in = adminapi.EncryptRequest{Action: adminapi.ShowEncrypt, Bucket: in.Bucket}
	}
	return job, err
}

func encryptionProgress(job adminapi.EncryptJob) string {
	text := fmt.Sprintf("checked %d of %s (%s of %s), encrypted %d, failed %d", job.Checked.Objects,
		phrase.CountText(max(job.Total.Objects, job.Checked.Objects), "version", "versions"),
		phrase.FormatSize(job.Checked.Bytes), phrase.FormatSize(max(job.Total.Bytes, job.Checked.Bytes)), job.Encrypted, job.Failed)
	if job.Error != "" {
		text += "; last error: " + phrase.Printable(job.Error, "")
	}
	return text
}

// encryptionStep returns one line about a running job.
func encryptionStep(job adminapi.EncryptJob) string {
	switch len(job.Waits) {
	case 0:
		return encryptionProgress(job)
	case 1:
		return waitText(job.Waits[0])
	}
	return fmt.Sprintf("%s (and %d more: see --show)", waitText(job.Waits[0]), len(job.Waits)-1)
}

func waitText(w adminapi.EncryptWait) string {
	text := "waiting for " + phrase.Printable(w.Detail, "")
	if !w.Until.IsZero() {
		text += "; until about " + w.Until.Format(time.RFC3339)
	}
	return text
}

// encryptionText uses the word "finished" only if no file has the plaintext.
func encryptionText(bucket string, job adminapi.EncryptJob) string {
	mode := "SSE-S3"
	if job.Key != "" {
		mode = "the key " + job.Key
	}
	switch {
	case job.Started.IsZero():
		return fmt.Sprintf("no background encryption runs in %s\n", bucket)
	case job.Finished.IsZero():
		text := fmt.Sprintf("encrypting %s with %s since %s: %s\n", bucket, mode, job.Started.Format(time.RFC3339), encryptionProgress(job))
		if len(job.Waits) > 0 {
			text += "  files may still have the plaintext\n"
		}
		for _, w := range job.Waits {
			text += "  " + waitText(w) + "\n"
		}
		return text
	case !job.Erased:
		cause := "an older release does not erase the plaintext from the files, so all servers need this one"
		if job.Failed > 0 {
			cause = "the failed versions are still plain, and the server's log names them"
		}
		return fmt.Sprintf("stopped encrypting %s with %s at %s: %s\n  %s: run `catena kms encrypt %[1]s` again\n",
			bucket, mode, job.Finished.Format(time.RFC3339), encryptionProgress(job), cause)
	}
	return fmt.Sprintf("finished encrypting %s with %s at %s: %s\n", bucket, mode, job.Finished.Format(time.RFC3339), encryptionProgress(job))
}

// encryptionAdvice returns how to follow a job, or what it could not erase.
func encryptionAdvice(bucket string, job adminapi.EncryptJob) string {
	switch {
	case job.Started.IsZero():
		return ""
	case job.Finished.IsZero():
		return fmt.Sprintf("`catena kms encrypt %s --show --wait` follows it\n", bucket)
	case !job.Erased:
		return ""
	}
	return "No file of any store has the bucket's plaintext any more. It can remain in the free blocks of the disks, in snapshots and\n" +
		"backups, on disks that were replaced or removed, and in copies of the objects in other buckets.\n"
}

// encryptJobsText describes the jobs of all buckets.
func encryptJobsText(e *adminapi.Encryption) (text string) {
	for _, job := range e.Jobs {
		text += encryptionText(job.Bucket, job)
	}
	if e.JobsError != "" {
		text += "cannot read the progress of `catena kms encrypt`: " + phrase.Printable(e.JobsError, "") + "\n"
	}
	return text
}
