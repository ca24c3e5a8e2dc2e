package buckets

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func removeCommand(env cli.Env) *cobra.Command {
	r := &removal{env: env, progress: cli.NewProgress(env)}
	c := &cobra.Command{
		Use: "remove NAME", Short: "Remove a bucket", Args: cli.WantArgs(1, 1),
		Long: "Remove a bucket for good. The command says what would be lost, and asks. It refuses a bucket with a locked version, but the\n" +
			"bucket's policy does not stop it. If it is interrupted, run it again." + cli.AdminHelp,
		Example: "  catena bucket remove photos --force --dry-run",
		RunE:    func(c *cobra.Command, args []string) error { return r.run(c.Context(), args[0]) },
	}
	c.Flags().BoolVar(&r.force, "force", false, "also delete all its objects and their versions")
	c.Flags().BoolVarP(&r.yes, "yes", "y", false, "do not ask")
	c.Flags().BoolVar(&r.result.DryRun, "dry-run", false, "only print what would be lost")
	r.out, r.flags = cli.AddOutput(c, env), cli.AddAdminFlags(c, env)
	return c
}

// removal is one run of `catena bucket remove`.
type removal struct {
	env        cli.Env
	flags      *cli.AdminFlags
	out        *cli.Output
	progress   *cli.Progress
	force, yes bool
	// request has the bucket's id after the first step.
	request adminapi.RemoveBucketRequest
	result  struct {
		adminapi.BucketUsage
		DryRun bool `json:"dry_run"`
		// Removed counts versions and delete markers.
		Removed int64 `json:"removed"`
	}
}

func (r *removal) run(ctx context.Context, name string) error {
	if err := adminapi.CheckBucketNames(name); err != nil {
		return cli.Usage(err)
	}
	r.request.Bucket = name
	if err := r.step(ctx, adminapi.CheckRemoval); err != nil {
		return fmt.Errorf("%w; nothing was removed", err)
	}
	sizes, err := (&duFlags{env: r.env, flags: r.flags, wait: countTime}).measure(ctx, []string{name})
	if err != nil {
		return err
	}
	r.result.BucketUsage = sizes[0]
	if r.result.Usage == nil {
		return fmt.Errorf("cannot tell what bucket %s has: %s; nothing was removed", name, r.result.Error)
	}
	content := describeContent(*r.result.Usage)
	switch {
	case len(content) > 0 && !r.force:
		return fmt.Errorf("bucket %s has %s; nothing was removed. To delete all of that for good, add --force", name, strings.Join(content, ", "))
	case r.result.DryRun:
		return r.out.Print(r.result, r.describeLoss(content)+"dry run: nothing was changed\n")
	}
	fmt.Fprint(r.env.Stderr, phrase.Printable(r.describeLoss(content), "\n"))
	if !r.yes && !r.env.Confirm() {
		return errors.New("nothing was removed: answer yes, or add --yes")
	}
	return r.remove(ctx, len(content) > 0)
}

// remove deletes objects only if the operator has agreed to lose some. A bucket that has just got its first one stays.
func (r *removal) remove(ctx context.Context, hasContent bool) error {
	steps, text := []string{adminapi.RemoveEmptyBucket}, "removed bucket "+r.request.Bucket+"\n"
	if hasContent {
		steps = []string{adminapi.RemoveOldVersions, adminapi.RemoveAllVersions, adminapi.RemoveEmptyBucket}
		text += "The space returns after the server's --release-grace, by default 15 minutes.\n"
	}
	for _, step := range steps {
		if err := r.step(ctx, step); err != nil {
			return fmt.Errorf("%w\nThe removal is unfinished, and objects may be gone. Run the same command again to continue it", err)
		}
	}
	return r.out.Print(r.result, text)
}

// step sends all requests of a step.
func (r *removal) step(ctx context.Context, step string) error {
	defer r.progress.Clear()
	r.request.Step = step
	for {
		var page adminapi.BucketRemoval
		err := r.flags.CallThroughFailover(ctx, r.progress, func(ctx context.Context, cl adminapi.Client) (err error) {
			page, err = adminapi.OpRemoveBucket.Call(ctx, cl, r.request)
			return err
		})
		if err != nil {
			return err
		}
		r.request.ID, r.request.After = page.ID, page.Next
		r.result.Removed += page.Removed
		if page.Next.Key == "" {
			return nil
		}
		r.progress.Show(fmt.Sprintf("keys up to %.80q: %d versions deleted", page.Next.Key, r.result.Removed))
	}
}

// describeContent returns a phrase for each kind of thing that keeps a bucket from being empty.
func describeContent(u adminapi.Usage) (content []string) {
	if u.Objects > 0 {
		content = append(content, phrase.CountText(u.Objects, "object", "objects")+" ("+phrase.FormatSize(u.Bytes)+")")
	}
	if u.Versions > 0 {
		content = append(content, phrase.CountText(u.Versions, "old version", "old versions")+" ("+phrase.FormatSize(u.VersionBytes)+")")
	}
	if u.Markers > 0 {
		content = append(content, phrase.CountText(u.Markers, "delete marker", "delete markers"))
	}
	return content
}

func (r *removal) describeLoss(content []string) string {
	b, lost := r.result, content
	if b.Uploads == nil {
		lost = append(lost, "any unfinished uploads")
	} else if b.Uploads.Count > 0 {
		lost = append(lost, status.UploadsText(*b.Uploads))
	}
	lost = append(lost, "its policy, its rules and its other settings")
	text := fmt.Sprintf("Removing bucket %s of account %s deletes for good:\n  %s\n", b.Name, b.Account, strings.Join(lost, "\n  "))
	if len(content) > 0 {
		text += "Replication that copies permanent deletions repeats them at its target.\n"
	}
	return text
}
