package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"catena/chain/transport/retry"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

const keptJSONHelp = "\n\n--json prints the responses to POST /v1/site/kept, with all pages in one." + cli.AdminHelp

func keptCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "kept", Short: "List, restore or discard what this site has kept as a standby", Args: cli.NoSubcommand,
		Long: "A standby keeps the versions and buckets that its source replaces or deletes, hidden from clients, and frees them after their time.\n" +
			"An only copy is hidden because the source lacks it, although no client has deleted it there. It stays until it is discarded.",
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	list := keptAction(env, adminapi.ListKept, &cobra.Command{
		Use: "list [BUCKET]", Short: "List the kept versions and buckets", Args: cli.WantArgs(0, 1),
		Long: "List the kept versions and the deleted buckets." + keptJSONHelp,
	})
	restore := keptAction(env, adminapi.RestoreKept, &cobra.Command{
		Use: "restore [BUCKET [KEY ID]]", Short: "Bring back a kept version or bucket, or each only copy", Args: cli.WantArgs(0, 3),
		Long: "Make a kept version the current one of its key. If that replaces a version, it is kept in turn. Without a key, bring back a deleted\n" +
			"bucket, which is then private and has no settings but versioning and object lock. The site must be writable.\n\n" +
			"--only-copies brings back each version of the bucket, or of the site, that may exist nowhere else. One whose key has a newer write\n" +
			"stays hidden. The command fails if it leaves anything, and lists that." + keptJSONHelp,
	})
	discard := keptAction(env, adminapi.DiscardKept, &cobra.Command{
		Use: "discard [BUCKET] --i-accept-data-loss", Short: "Free kept versions and buckets before their time", Args: cli.WantArgs(0, 1),
		Long: "Free the kept versions and deleted buckets now, only copies included. No promotion can bring them back.\n" +
			"Without a bucket, this also clears the list of identities and settings that a source has replaced." + keptJSONHelp,
	})
	c.AddCommand(list, restore, discard)
	return c
}

func keptAction(env cli.Env, action string, c *cobra.Command) *cobra.Command {
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	in, isAccepted := adminapi.KeptRequest{Action: action}, action != adminapi.DiscardKept
	c.Flags().BoolVar(&in.OnlyCopies, "only-copies", false, "only what may exist nowhere else")
	if action == adminapi.DiscardKept {
		c.Flags().BoolVar(&isAccepted, "i-accept-data-loss", false, "confirm that the versions are gone for good")
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 2 || len(args) > 0 && args[0] == "" { // an empty name would stand for all buckets
			return cli.WrongArgs(c)
		}
		if action == adminapi.RestoreKept && (in.OnlyCopies && len(args) > 1 || !in.OnlyCopies && len(args) == 0) {
			return cli.WrongArgs(c)
		}
		if !isAccepted {
			return cli.Usage(errors.New("this destroys what a promotion could bring back: check it with `catena replicate kept list`, and pass --i-accept-data-loss"))
		}
		args = append(args, "", "", "")
		in.Bucket, in.Key, in.ID = args[0], args[1], args[2]
		return walkKept(c.Context(), flags, out, in)
	}
	return c
}

// walkKept sends all pages of a request.
func walkKept(ctx context.Context, flags *cli.AdminFlags, out *cli.Output, in adminapi.KeptRequest) error {
	all := adminapi.KeptPage{Versions: []adminapi.KeptVersion{}}
	versions, skipped := 0, 0
	for isLast := false; !isLast; {
		page, err := call(ctx, flags, adminapi.OpKept, in)
		if err != nil {
			return err
		}
		if out.AsJSON {
			all.Versions = append(all.Versions, page.Versions...)
			all.Skipped = append(all.Skipped, page.Skipped...)
		} else if err := out.Text(formatKept(&page)); err != nil {
			return err
		}
		versions, all.Buckets, all.Locked = versions+len(page.Versions), append(all.Buckets, page.Buckets...), all.Locked+page.Locked
		skipped, all.Overridden = skipped+len(page.Skipped), page.Overridden
		in.After, isLast = page.Next, page.Next == adminapi.KeptCursor{}
	}
	verb := map[string]string{adminapi.ListKept: "kept", adminapi.RestoreKept: "restored", adminapi.DiscardKept: "discarded"}[in.Action]
	text := fmt.Sprintf("%s and %s %s\n", phrase.CountOf(versions, "version"), phrase.CountOf(len(all.Buckets), "bucket"), verb)
	if all.Locked > 0 {
		text += fmt.Sprintf("%d stay until their retention in the mode Compliance ends\n", all.Locked)
	}
	if in.Action != adminapi.DiscardKept {
		text += formatNotes(describeOverrides(all.Overridden))
	}
	switch err := out.Print(all, text); {
	case err != nil:
		return err
	case skipped > 0:
		return fmt.Errorf("%d not restored: `catena replicate kept list --only-copies` has the ids with which to restore each by itself", skipped)
	case in.Action == adminapi.RestoreKept && len(all.Overridden) > 0:
		return errors.New("the objects are back, but the identities and settings above cannot be restored: check them by hand")
	}
	return nil
}

// describeOverrides returns a line for each change, and the next step.
func describeOverrides(all []adminapi.SiteChange) (lines []string) {
	if len(all) == 0 {
		return nil
	}
	for _, c := range all {
		lines = append(lines, "From the other site, "+c.String()+".")
	}
	return append(lines, "Revocations and other changes that never left this site are UNDONE by that. Repeat them at the writable site. "+
		"Once the only copies are restored, `catena replicate kept discard --only-copies` clears this list.")
}

// overrideWait is how long a pairing waits for the source's identities.
const overrideWait = 30 * time.Second

// awaitOverrides returns the lines for what the source's identities and settings change at a site that was in use.
func awaitOverrides(ctx context.Context, flags *cli.AdminFlags) []string {
	for end := time.Now().Add(overrideWait); time.Now().Before(end) && retry.Pause(ctx, adminapi.PollEvery); {
		site, err := call(ctx, flags, adminapi.OpSite, adminapi.SiteRequest{})
		if err == nil && site.Standby != nil && !site.Standby.Earliest.IsZero() {
			return describeOverrides(site.Standby.Overridden)
		}
	}
	return []string{"The source's users and settings have not arrived yet. `catena replicate site` will name those that undo changes of this site."}
}

func formatKept(page *adminapi.KeptPage) (text string) {
	for _, v := range page.Versions {
		what, until := phrase.FormatSize(v.Size), "only copy"
		if v.IsMarker {
			what = "delete marker"
		}
		if !v.IsOnlyCopy {
			until = "kept until " + formatExactly(v.Expires)
		}
		text += fmt.Sprintf("%s %s %s: %s, written %s, hidden %s, %s\n",
			v.Bucket, phrase.Printable(phrase.ShellQuote(v.Key), ""), v.ID, what, formatExactly(v.Modified), formatExactly(v.Removed), until)
	}
	for _, b := range page.Buckets {
		text += fmt.Sprintf("%s: bucket, hidden %s", b.Name, formatExactly(b.Removed))
		if b.HasOnlyCopies {
			text += ", with only copies"
		}
		text += "\n"
	}
	return text + formatFindings("not restored: ", page.Skipped)
}
