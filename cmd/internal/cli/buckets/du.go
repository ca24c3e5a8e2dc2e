package buckets

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// countTime is how long a command waits for the first count of a bucket.
const countTime = 10 * time.Minute

func DuCommand(env cli.Env) *cobra.Command {
	f := &duFlags{env: env}
	c := &cobra.Command{
		Use: "du [BUCKET...]", Short: "Show the sizes of buckets",
		Long: "Show exact figures for the named buckets, or for all. Sizes are those that clients see: one copy, whether or not objects\n" +
			"share their bytes. `catena status` shows the space on the disks. The last two columns count the unfinished multipart\n" +
			"uploads, which `catena bucket abort-uploads` removes.\n\n" +
			"The first request for a bucket counts it, which takes about as long as a listing. Later ones return at once. If a bucket\n" +
			"has no figures, the command says why, and the exit code is 1. --json prints the response to POST /v1/buckets/usage, with\n" +
			"all pages in one." + cli.AdminHelp,
		RunE: f.run,
	}
	f.flags = cli.AddAdminFlags(c, env)
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	c.Flags().BoolVar(&f.inBytes, "bytes", false, "print sizes in bytes, without rounding")
	c.Flags().DurationVar(&f.wait, "wait", countTime, "how long to keep asking for buckets that are still being counted")
	return c
}

type duFlags struct {
	env             cli.Env
	flags           *cli.AdminFlags
	asJSON, inBytes bool
	wait            time.Duration
}

func (f *duFlags) run(c *cobra.Command, names []string) error {
	if err := adminapi.CheckBucketNames(names...); err != nil {
		return cli.Usage(err)
	}
	all, err := f.measure(c.Context(), slices.Compact(slices.Sorted(slices.Values(names))))
	if err != nil {
		return err
	}
	if f.asJSON {
		err = cli.PrintJSON(f.env.Stdout, adminapi.UsageResponse{Buckets: all})
	} else {
		err = f.print(all)
	}
	if i := slices.IndexFunc(all, func(b adminapi.BucketUsage) bool { return b.Usage == nil }); i >= 0 && err == nil {
		return fmt.Errorf("du: no figures for bucket %s: %s", all[i].Name, all[i].Error)
	}
	return err
}

// measure is like fetch, but waits for the buckets that are still being counted.
func (f *duFlags) measure(ctx context.Context, names []string) ([]adminapi.BucketUsage, error) {
	end := time.Now().Add(f.wait)
	all, err := f.fetch(ctx, names)
	for err == nil && slices.ContainsFunc(all, func(b adminapi.BucketUsage) bool { return b.Pending }) && time.Now().Before(end) {
		err = f.fetchPending(ctx, all)
	}
	return all, err
}

// fetch requests the usage of the named buckets, or of all buckets if there are no names.
func (f *duFlags) fetch(ctx context.Context, names []string) ([]adminapi.BucketUsage, error) {
	all := []adminapi.BucketUsage{}
	for after := ""; ; {
		n := min(len(names), adminapi.MaxUsageBuckets)
		err := f.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) error {
			page, err := adminapi.OpUsage.Call(ctx, cl, adminapi.UsageRequest{Buckets: names[:n], After: after})
			all, after = append(all, page.Buckets...), page.Next
			return err
		})
		if names = names[n:]; err != nil || len(names) == 0 && after == "" {
			return all, err
		}
	}
}

// fetchPending requests the pending buckets again and updates them in all.
func (f *duFlags) fetchPending(ctx context.Context, all []adminapi.BucketUsage) error {
	var names []string
	index := map[string]int{}
	for i, b := range all {
		if b.Pending {
			names, index[b.Name] = append(names, b.Name), i
		}
	}
	fmt.Fprintf(f.env.Stderr, "still counting %d of %d buckets\n", len(names), len(all))
	updates, err := f.fetch(ctx, names)
	for _, b := range updates {
		all[index[b.Name]] = b
	}
	return err
}

// print prints a table. It omits the total if the usage of any bucket is unknown.
func (f *duFlags) print(all []adminapi.BucketUsage) error {
	size := phrase.FormatSize
	if f.inBytes {
		size = func(n int64) string { return fmt.Sprint(n) }
	}
	w := tabwriter.NewWriter(f.env.Stdout, 0, 0, 2, ' ', 0)
	row := func(name, account string, u *adminapi.Usage, uploads *adminapi.UploadTally) {
		fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%s\t%d\t%s\t", name, u.Objects, size(u.Bytes), u.Versions, size(u.VersionBytes), u.Markers, account)
		if uploads == nil {
			fmt.Fprintln(w, "?\t?")
		} else {
			fmt.Fprintf(w, "%d\t%s\n", uploads.Count, size(uploads.Bytes))
		}
	}
	// New columns go to the end, because scripts count them.
	fmt.Fprintln(w, "BUCKET\tOBJECTS\tSIZE\tNONCURRENT\tNONCURRENT SIZE\tDELETE MARKERS\tACCOUNT\tUNFINISHED UPLOADS\tUPLOAD SIZE")
	var sum adminapi.Usage
	isExact, uploads, uploadsError := true, &adminapi.UploadTally{}, ""
	for _, b := range all {
		u := b.Usage
		if u == nil {
			isExact = false
			fmt.Fprintf(w, "%s\t?\t?\t?\t?\t?\t?\t?\t? (%s)\n", b.Name, phrase.Printable(b.Error, ""))
			continue
		}
		row(b.Name, cmp.Or(b.Account, "?"), u, b.Uploads)
		sum = adminapi.Usage{
			Objects: sum.Objects + u.Objects, Bytes: sum.Bytes + u.Bytes,
			Versions: sum.Versions + u.Versions, VersionBytes: sum.VersionBytes + u.VersionBytes, Markers: sum.Markers + u.Markers,
		}
		if b.Uploads == nil {
			uploads, uploadsError = nil, cmp.Or(b.UploadsError, "the server runs an earlier release")
		} else if uploads != nil {
			uploads.Add(*b.Uploads)
		}
	}
	if isExact && len(all) > 1 {
		row("(total)", "-", &sum, uploads)
	}
	err := w.Flush()
	if uploadsError != "" {
		fmt.Fprintf(f.env.Stderr, "not all unfinished uploads were counted: %s\n", phrase.Printable(uploadsError, ""))
	}
	return err
}
