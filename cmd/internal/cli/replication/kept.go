package replication

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

const keptJSONHelp = "\n\n--json prints the responses to POST /v1/site/kept, with all pages in one." + cli.AdminHelp

func keptCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "kept", Short: "List, restore or discard what this site has kept as a standby", Args: cli.NoSubcommand,
		Long: "A standby keeps the versions and buckets that its source replaces or deletes, hidden from clients, and frees them after their time.\n" +
			"An only copy was written at this site, and may never have reached the other one. It stays until it is discarded.",
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	list := keptAction(env, adminapi.ListKept, &cobra.Command{
		Use: "list [BUCKET]", Short: "List the kept versions and buckets", Args: cli.WantArgs(0, 1),
		Long: "List the kept versions and the deleted buckets." + keptJSONHelp,
	})
	restore := keptAction(env, adminapi.RestoreKept, &cobra.Command{
		Use: "restore [BUCKET [KEY ID]]", Short: "Bring back a kept version or bucket, or all only copies", Args: cli.WantArgs(0, 3),
		Long: "Make a kept version the current one of its key. If that replaces a version, it is kept in turn. Without a key, bring back a deleted\n" +
			"bucket, which is then private and has no settings but versioning and object lock. The site must be writable.\n\n" +
			"--only-copies restores all only copies of the bucket, or of the site. One whose key has a newer write stays hidden, and is listed." + keptJSONHelp,
	})
	discard := keptAction(env, adminapi.DiscardKept, &cobra.Command{
		Use: "discard [BUCKET] --i-accept-data-loss", Short: "Free kept versions and buckets before their time", Args: cli.WantArgs(0, 1),
		Long: "Free the kept versions and deleted buckets now, only copies included. No promotion can bring them back." + keptJSONHelp,
	})
	c.AddCommand(list, restore, discard)
	return c
}

func keptAction(env cli.Env, action string, c *cobra.Command) *cobra.Command {
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	in, isAccepted := adminapi.KeptRequest{Action: action}, action != adminapi.DiscardKept
	c.Flags().BoolVar(&in.OnlyCopies, "only-copies", false, "only what was written here, and may never have left")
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
		skipped += len(page.Skipped)
		in.After, isLast = page.Next, page.Next == adminapi.KeptCursor{}
	}
	verb := map[string]string{adminapi.ListKept: "kept", adminapi.RestoreKept: "restored", adminapi.DiscardKept: "discarded"}[in.Action]
	text := fmt.Sprintf("%s and %s %s\n", phrase.CountOf(versions, "version"), phrase.CountOf(len(all.Buckets), "bucket"), verb)
	if all.Locked > 0 {
		text += fmt.Sprintf("%d stay until their retention in the mode Compliance ends\n", all.Locked)
	}
	if skipped > 0 {
		text += fmt.Sprintf("%d not restored: `catena replicate kept list --only-copies` has the ids with which to restore each by itself\n", skipped)
	}
	return out.Print(all, text)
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
