package identities

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/phrase"
)

func encryptCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "encrypt BUCKET", Short: "Encrypt the new and the existing objects of a bucket", Args: cli.WantArgs(1, 1),
		Long: "It sets the bucket's default encryption. The servers then encrypt all plain versions in the background, and continue after a restart.\n" +
			"Versions that are encrypted already keep their key.",
	}
	key := c.Flags().String("key", "", "use SSE-KMS with the key of this `name` (default: the bucket's default encryption, or else SSE-S3)")
	show := c.Flags().Bool("show", false, "only show the progress")
	stop := c.Flags().Bool("stop", false, "stop encrypting existing objects; the default for new ones stays")
	wait := c.Flags().Bool("wait", false, "wait for the end, and fail if a version could not be encrypted")
	return accessCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		in := admin.EncryptRequest{Action: admin.StartEncrypt, Bucket: args[0], Key: *key}
		switch {
		case *stop && (*show || *wait):
			return cli.Usage(errors.New("--stop cannot be combined with --show or --wait"))
		case *key == "" && c.Flags().Changed("key"):
			return cli.Usage(errors.New("--key is empty"))
		case *stop:
			in.Action = admin.StopEncrypt
		case *show:
			in.Action = admin.ShowEncrypt
		}
		if err := in.Validate(); err != nil {
			return cli.Usage(err)
		}
		job, err := x.followEncryption(ctx, in, *wait)
		if err == nil {
			err = x.Print(job, encryptionText(in.Bucket, job))
		}
		if err == nil && *wait && (job.Finished.IsZero() || job.Failed > 0) {
			return fmt.Errorf("plain versions may be left: run `catena kms encrypt %s`", in.Bucket)
		}
		return err
	})
}

// followEncryption sends a request. With wait, it then polls until the job has ended.
func (x *iamCall) followEncryption(ctx context.Context, in admin.EncryptRequest, wait bool) (job admin.EncryptJob, err error) {
	progress := cli.NewProgress(x.env)
	defer progress.Clear()
	for ; err == nil; err = awaitNextPoll(ctx) {
		err := x.flags.CallThroughFailover(ctx, progress, func(ctx context.Context, cl admin.Client) (err error) {
			job, err = cl.Encrypt(ctx, in)
			return err
		})
		if err != nil || !wait || job.Started.IsZero() || !job.Finished.IsZero() {
			return job, err
		}
		progress.Show(encryptionProgress(job))
		in = admin.EncryptRequest{Action: admin.ShowEncrypt, Bucket: in.Bucket}
	}
	return job, err
}

func encryptionProgress(job admin.EncryptJob) string {
	text := fmt.Sprintf("checked %d of %s (%s of %s), encrypted %d, failed %d", job.Checked.Objects,
		phrase.CountText(max(job.Total.Objects, job.Checked.Objects), "version", "versions"),
		phrase.FormatSize(job.Checked.Bytes), phrase.FormatSize(max(job.Total.Bytes, job.Checked.Bytes)), job.Encrypted, job.Failed)
	if job.Error != "" {
		text += "; last error: " + phrase.Printable(job.Error, "")
	}
	return text
}

func encryptionText(bucket string, job admin.EncryptJob) string {
	mode := "SSE-S3"
	if job.Key != "" {
		mode = "the key " + job.Key
	}
	switch {
	case job.Started.IsZero():
		return fmt.Sprintf("no background encryption runs in %s\n", bucket)
	case job.Finished.IsZero():
		return fmt.Sprintf("encrypting %s with %s since %s: %s\n`catena kms encrypt %[1]s --show --wait` follows it\n",
			bucket, mode, job.Started.Format(time.RFC3339), encryptionProgress(job))
	}
	return fmt.Sprintf("finished encrypting %s with %s at %s: %s\n", bucket, mode, job.Finished.Format(time.RFC3339), encryptionProgress(job))
}
