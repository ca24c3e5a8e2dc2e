package buckets

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/keyfilter"
	"catena/s3api/rewind"
)

const rewindHelp = "\n\n" +
	"TIME is a time with its zone, such as 2026-03-01T12:00:00Z, or a duration ago, such as 90m or 7d. Objects keep their metadata,\n" +
	"tags, ETag, parts and checksum, but not their lock. They share the bytes of their source, except for those of up to 64 KiB.\n\n" +
	"Versions that were deleted by their id, have expired, or were overwritten without versioning cannot be restored. Such a key gets\n" +
	"its next older version, or counts as absent. Tags have no history: a restored version keeps its current tags.\n\n" +
	"If the command or the server is interrupted, run the same command again. It continues where it stopped, and a duration still\n" +
	"counts from the first run. The exit code is 1 if a key has failed."

const cloneNote = "A clone belongs to the account of its source, but gets neither its bucket policy nor its public access block.\n" +
	"A Deny that protects the source does not protect the clone. Set both on the clone if you need them.\n" +
	"Its objects keep their encryption, but it has no default for new ones: see `catena bucket encryption`."

func BucketCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "bucket", Short: "Create, list, remove, publish and restore buckets",
		Args: cli.NoSubcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(createCommand(env), listCommand(env), removeCommand(env), publishCommand(env), unpublishCommand(env), encryptionCommand(env), compatibilityCommand(env), abortUploadsCommand(env))
	c.AddCommand(rewindCommand(env, 1, &cobra.Command{
		Use: "restore NAME --at TIME", Short: "Bring a versioned bucket back to an earlier time",
		Long: "Restore the objects that a bucket had at TIME. The command only adds versions and delete markers, so it works with\n" +
			"object lock, and another restore undoes it. Keys that clients write during the restore are left alone.",
	}), rewindCommand(env, 2, &cobra.Command{
		Use: "clone NAME NEW --at TIME", Short: "Create a bucket with the objects that another one had at an earlier time",
		Long: "Create the bucket NEW, without versioning, with the objects that the versioned bucket NAME had at TIME. They keep their\n" +
			"modification times. Afterwards the buckets are independent.\n" + cloneNote,
	}))
	return c
}

// rewindCommand adds flags and RunE to c, which takes one or two bucket names.
func rewindCommand(env cli.Env, buckets int, c *cobra.Command) *cobra.Command {
	f := &rewindFlags{env: env, progress: cli.NewProgress(env)}
	c.Long += rewindHelp + cli.AdminHelp
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) != buckets || f.in.At == "" {
			return cli.WrongArgs(c)
		}
		if f.in.Bucket = args[0]; buckets == 2 {
			f.in.Into = args[1]
		}
		// The names are checked first, because an empty NEW would turn a clone into a restore.
		if err := adminapi.CheckBucketNames(args...); err != nil {
			return cli.Usage(err)
		}
		var err error
		if f.in.At, err = timeForServer(f.in.At); err != nil {
			return cli.Usage(err)
		}
		if err := f.in.Validate(); err != nil {
			return cli.Usage(err)
		}
		return f.run(c.Context())
	}
	f.flags = cli.AddAdminFlags(c, env)
	c.Flags().StringVar(&f.in.At, "at", "", "the `TIME` to go back to")
	c.Flags().StringVar(&f.in.Prefix, "prefix", "", "only keys with this `prefix`")
	c.Flags().BoolVar(&f.in.DryRun, "dry-run", false, "only count what would change")
	c.Flags().BoolVar(&f.asJSON, "json", false, "print the result as JSON")
	if buckets == 1 {
		c.Flags().BoolVar(&f.in.Restart, "restart", false, "abandon an unfinished restore of the bucket, and begin this one")
	}
	return c
}

// timeForServer returns TIME in the strict form of the admin API. A duration stays one, because the server's clock counts. A text
// that has this form stays as it is, because the server recognizes an unfinished job by it.
func timeForServer(text string) (string, error) {
	if _, err := rewind.ParseTime(text, time.Now()); err == nil {
		return text, nil
	}
	if ago, err := input.ParseDuration(strings.TrimSuffix(text, " ago")); err == nil && ago >= 0 {
		return ago.String(), nil
	}
	at, err := input.ParseTime(text)
	if err != nil {
		return "", fmt.Errorf("invalid time %.50q: %w, or a duration ago, such as 90m or 7d", text, err)
	}
	return at.Format(time.RFC3339Nano), nil
}

type rewindFlags struct {
	env      cli.Env
	flags    *cli.AdminFlags
	in       adminapi.RewindRequest
	asJSON   bool
	progress *cli.Progress
}

func (f *rewindFlags) run(ctx context.Context) error {
	if f.in.Into != "" {
		fmt.Fprintln(f.env.Stderr, cloneNote)
	}
	run := f.runJob
	if f.in.DryRun {
		run = f.preview
	}
	out, err := run(ctx)
	f.progress.Clear()
	if err != nil {
		return err
	}
	if out.Keys() == 0 { // a restore also sees the keys of deleted objects, which a count does not
		f.flags.WarnOfFilters(ctx, keyfilter.Filter{Kind: keyfilter.Selection, Bucket: f.in.Bucket, Text: f.in.Prefix})
	}
	if f.asJSON {
		err = cli.PrintJSON(f.env.Stdout, out)
	} else {
		f.printResult(&out)
	}
	if err == nil && out.Failed > 0 {
		err = fmt.Errorf("failed keys: %d; the server's log names all of them", out.Failed)
	}
	return err
}

func (f *rewindFlags) send(ctx context.Context, in adminapi.RewindRequest) (out adminapi.Rewind, err error) {
	err = f.flags.CallThroughFailover(ctx, f.progress, func(ctx context.Context, cl adminapi.Client) (err error) {
		out, err = adminapi.OpRewind.Call(ctx, cl, in)
		return err
	})
	return out, err
}

// runJob starts or resumes the job and runs it to completion.
func (f *rewindFlags) runJob(ctx context.Context) (adminapi.Rewind, error) {
	in := f.in
	out, err := f.send(ctx, in)
	if err != nil {
		return out, err
	}
	resumed, verb := out.Resumed, "beginning"
	if resumed {
		verb = "continuing"
	}
	fmt.Fprintf(f.env.Stderr, "%s the %s\n", verb, f.title(&out))
	if in.Into == "" {
		// Ctrl-C ends the process before it prints a result.
		fmt.Fprintf(f.env.Stderr, "if you interrupt it, this undoes its changes: %s --restart\n", f.undoCommand(&out))
	}
	for in.Job = out.Job; !out.Done; {
		if out, err = f.send(ctx, in); err != nil {
			return out, fmt.Errorf("%w\nThe work is unfinished. Run the same command again to continue it", err)
		}
		f.printProgress(&out)
	}
	out.Resumed = resumed
	return out, nil
}

// preview adds up the pages of a dry run.
func (f *rewindFlags) preview(ctx context.Context) (sum adminapi.Rewind, err error) {
	for in := f.in; !sum.Done; in.At, in.After = sum.At.Format(time.RFC3339Nano), sum.After {
		page, err := f.send(ctx, in)
		if err != nil {
			return sum, err
		}
		sum.AddPage(page)
		f.printProgress(&sum)
	}
	return sum, nil
}

func (f *rewindFlags) title(r *adminapi.Rewind) string {
	at := r.At.Format(time.RFC3339Nano)
	if f.in.Into == "" {
		return fmt.Sprintf("restore of %s to %s", f.in.Bucket, at)
	}
	return fmt.Sprintf("clone of %s at %s into %s", f.in.Bucket, at, f.in.Into)
}

func (f *rewindFlags) counts(r *adminapi.Rewind) string {
	if f.in.Into != "" {
		return fmt.Sprintf("%d cloned (%s), %d absent at that time", r.Restored, phrase.FormatSize(r.Bytes), r.Unchanged)
	}
	return fmt.Sprintf("%d restored (%s), %d marked as deleted, %d unchanged", r.Restored, phrase.FormatSize(r.Bytes), r.Deleted, r.Unchanged)
}

func (f *rewindFlags) printProgress(r *adminapi.Rewind) {
	if !r.Done {
		f.progress.Show(fmt.Sprintf("keys up to %.80q: %s", r.After, f.counts(r)))
	}
}

func (f *rewindFlags) printResult(r *adminapi.Rewind) {
	w, state := f.env.Stdout, "finished the"
	if f.in.DryRun {
		state = "nothing was changed; dry run of the"
	}
	fmt.Fprintf(w, "%s %s\nkeys: %s\n", state, f.title(r), f.counts(r))
	if r.Skipped > 0 {
		fmt.Fprintf(w, "keys skipped because clients wrote them in the meantime: %d\n", r.Skipped)
	}
	for _, k := range r.Failures {
		fmt.Fprintf(w, "failed: %q: %s\n", k.Key, phrase.Printable(k.Reason, ""))
	}
	fmt.Fprintln(w, "Versions that were deleted by their id or have expired cannot be restored.")
	if f.in.Into == "" && !f.in.DryRun && r.Restored+r.Deleted > 0 {
		fmt.Fprintf(w, "To undo this: %s\n", f.undoCommand(r))
	}
}

// undoCommand returns the command that undoes a restore.
func (f *rewindFlags) undoCommand(r *adminapi.Rewind) string {
	command := fmt.Sprintf("catena bucket restore %s --at %s", f.in.Bucket, r.Started.Format(time.RFC3339Nano))
	if f.in.Prefix != "" {
		command += " --prefix " + phrase.ShellQuote(f.in.Prefix)
	}
	return command
}
