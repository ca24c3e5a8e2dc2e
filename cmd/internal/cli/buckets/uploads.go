package buckets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func abortUploadsCommand(env cli.Env) *cobra.Command {
	f := &abortFlags{env: env}
	c := &cobra.Command{
		Use: "abort-uploads [BUCKET...] --older-than TIME", Short: "Abort forgotten multipart uploads, and free their space",
		Long: "Abort the unfinished multipart uploads of the named buckets, or of all, that neither began nor got a part within TIME.\n" +
			"Their clients cannot resume them. Objects are not affected, and the uploads of a running migration stay.\n\n" +
			"The space returns after the server's --release-grace, or sooner on a full disk. The server's --upload-expiry does the same\n" +
			"by itself. --json prints the response to POST /v1/buckets/abort-uploads, with all pages in one." + cli.AdminHelp,
		Example: "  catena bucket abort-uploads --older-than 1d --dry-run",
		RunE:    f.run,
	}
	f.flags = cli.AddAdminFlags(c, env)
	c.Flags().StringVar(&f.olderThan, "older-than", "", "the `TIME` without activity, such as 12h or 7d")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only list what would be aborted")
	c.Flags().BoolVar(&f.asJSON, "json", false, "print the result as JSON")
	return c
}

type abortFlags struct {
	env            cli.Env
	flags          *cli.AdminFlags
	olderThan      string
	dryRun, asJSON bool
}

func (f *abortFlags) run(c *cobra.Command, names []string) error {
	if f.olderThan == "" {
		return cli.WrongArgs(c)
	}
	idle, err := input.ParseDuration(f.olderThan)
	if err != nil {
		return cli.Usage(fmt.Errorf("--older-than: %w", err))
	}
	// Rounding up never aborts an upload early.
	in := adminapi.AbortUploadsRequest{IdleSeconds: new(int64((idle + time.Second - 1) / time.Second)), DryRun: f.dryRun}
	if idle < 0 || in.Validate() != nil {
		return cli.Usage(errors.New("--older-than: want a time between 0s and 100 years"))
	}
	// An empty name would stand for all buckets.
	if err := adminapi.CheckBucketNames(names...); err != nil {
		return cli.Usage(err)
	}
	if len(names) == 0 {
		names = []string{""}
	}
	sum := adminapi.AbortedUploads{Aborted: []adminapi.AbortedUpload{}}
	var errs []error
	for _, in.Bucket = range slices.Compact(slices.Sorted(slices.Values(names))) {
		errs = append(errs, f.abort(c.Context(), in, &sum))
	}
	err = errors.Join(errs...)
	if f.asJSON {
		return errors.Join(err, cli.PrintJSON(f.env.Stdout, sum))
	}
	if err == nil || len(sum.Aborted) > 0 {
		f.printSummary(&sum)
	}
	return err
}

// abort sends all pages of a request, and adds the responses to sum.
func (f *abortFlags) abort(ctx context.Context, in adminapi.AbortUploadsRequest, sum *adminapi.AbortedUploads) error {
	progress := cli.NewProgress(f.env)
	for {
		var page adminapi.AbortedUploads
		err := f.flags.CallThroughFailover(ctx, progress, func(ctx context.Context, cl adminapi.Client) (err error) {
			page, err = adminapi.OpAbortUploads.Call(ctx, cl, in)
			return err
		})
		if err != nil {
			return err
		}
		f.printUploads(page.Aborted)
		sum.Aborted = append(sum.Aborted, page.Aborted...)
		sum.Recent.Add(page.Recent)
		sum.Receiving.Add(page.Receiving)
		sum.Migrating.Add(page.Migrating)
		if len(page.Next) == 0 {
			return nil
		}
		in.After = page.Next
	}
}

func (f *abortFlags) printUploads(uploads []adminapi.AbortedUpload) {
	if f.asJSON {
		return
	}
	for _, u := range uploads {
		fmt.Fprintf(f.env.Stdout, "%s: %s, idle for %s\n", phrase.Printable(u.Bucket+"/"+u.Key, ""), phrase.FormatSize(u.Bytes), phrase.AboutTime(u.IdleSeconds))
	}
}

func (f *abortFlags) printSummary(sum *adminapi.AbortedUploads) {
	var aborted adminapi.UploadTally
	for _, u := range sum.Aborted {
		aborted.Add(adminapi.UploadTally{Count: 1, Bytes: u.Bytes})
	}
	switch {
	case aborted.Count == 0:
		fmt.Fprintln(f.env.Stdout, "no upload to abort")
	case f.dryRun:
		fmt.Fprintf(f.env.Stdout, "would abort %s in each copy; nothing was changed\n", status.UploadsText(aborted))
	default:
		fmt.Fprintf(f.env.Stdout, "aborted %s in each copy; `catena status --verbose` shows when the space is free\n", status.UploadsText(aborted))
	}
	printKept := func(t adminapi.UploadTally, why string) {
		if t.Count > 0 {
			fmt.Fprintf(f.env.Stdout, "kept %s: %s\n", status.UploadsText(t), why)
		}
	}
	printKept(sum.Recent, "active within "+f.olderThan)
	printKept(sum.Receiving, "a part may be arriving, or a server has just started; repeat the command in a minute")
	printKept(sum.Migrating, "a migration is running, and aborts what it leaves")
}
