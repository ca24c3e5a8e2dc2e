package replication

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// Command returns `catena replicate`.
func Command(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "replicate", Short: "Keep copies of buckets at another Catena or S3 store",
		Long: "Keep copies of buckets at another Catena or at any S3 store. The server copies what exists, follows each change, and\n" +
			"compares both sides in the background.",
		Args: cli.NoSubcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(addCommand(env), listCommand(env), statusCommand(env), verifyCommand(env), copyBackCommand(env))
	c.AddCommand(changeCommands(env)...)
	c.AddCommand(siteCommands(env)...)
	return c
}

// addTargetFlag adds the flag that selects one of a bucket's targets.
func addTargetFlag(c *cobra.Command, target *string) {
	c.Flags().StringVar(target, "to", "", "the `URL` or id of the target, if the bucket has several")
}

// call sends one request.
func call[In, Out any](ctx context.Context, flags *cli.AdminFlags, op adminapi.Operation[In, Out], in In) (out Out, err error) {
	if checked, ok := any(in).(interface{ Validate() error }); ok {
		if err := checked.Validate(); err != nil {
			return out, cli.Usage(err)
		}
	}
	err = flags.Call(ctx, func(ctx context.Context, client adminapi.Client) (err error) {
		out, err = op.Call(ctx, client, in)
		return err
	})
	return out, err
}

// onlyAtStandby describes what this site lacks, and its standby has. It is only advice, so it returns nil after an error.
func onlyAtStandby(ctx context.Context, flags *cli.AdminFlags) []string {
	site, err := call(ctx, flags, adminapi.OpSite, adminapi.SiteRequest{})
	if err != nil || site.Source == nil {
		return nil
	}
	return status.OnlyAtStandbyLines(site.Source)
}

func formatNotes(notes []string) (text string) {
	for _, note := range notes {
		text += "  " + strings.ReplaceAll(note, "\n", " ") + "\n" // it may quote the other site
	}
	return text
}

func changeCommands(env cli.Env) []*cobra.Command {
	resume, request := changeCommand(env, adminapi.ResumeReplication, "Go on copying",
		"Go on copying a bucket. If the copy is held, as after a recovery, the target may have newer objects than this site. Then run\n"+
			"`catena replicate copy-back` first, and pass --overwrite.",
		"%s goes to %s again.\n")
	resume.Flags().BoolVar(&request.Overwrite, "overwrite", false, "end a hold, although the objects here replace newer ones at the target")
	pause, _ := changeCommand(env, adminapi.PauseReplication, "Stop copying for now",
		"Stop copying a bucket. Its changes are still recorded, and lifecycle rules remove nothing that has not been copied.",
		"%s no longer goes to %s, until `catena replicate resume`.\n")
	resync, _ := changeCommand(env, adminapi.ResyncReplication, "Probe the target again, and compare everything",
		"Probe the target again, compare everything in the background, and repeat what has failed. Run it after you have given the target\n"+
			"encryption, object lock or more rights. An outage needs no command.",
		"%s is compared with %s again. `catena replicate status` shows the progress.\n")
	remove, _ := changeCommand(env, adminapi.RemoveReplication, "Stop copying for good",
		"Stop copying a bucket, and forget the target's keys and the changes that wait. The target keeps what it has.",
		"%s no longer goes to %s. The target keeps what it has.\n")
	return []*cobra.Command{pause, resume, resync, remove}
}

// changeCommand returns a command and its request. done is the format of its result, with the bucket and the target.
func changeCommand(env cli.Env, action, short, long, done string) (*cobra.Command, *adminapi.ChangeReplication) {
	c := &cobra.Command{
		Use: action + " BUCKET", Short: short, Args: cli.WantArgs(1, 1),
		Long: long + "\n\n--json prints the response to POST /v1/replication/change." + cli.AdminHelp,
	}
	in := &adminapi.ChangeReplication{Action: action}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	addTargetFlag(c, &in.Target)
	c.RunE = func(c *cobra.Command, args []string) error {
		in.Bucket = args[0]
		var warnings []string
		if in.Overwrite { // the site names its lost buckets only while it is held
			warnings = onlyAtStandby(c.Context(), flags)
		}
		changed, err := call(c.Context(), flags, adminapi.OpChangeReplication, *in)
		if err != nil {
			return err
		}
		changed.Notes = append(changed.Notes, warnings...)
		return out.Print(changed, fmt.Sprintf(done, in.Bucket, changed.Target)+formatNotes(changed.Notes))
	}
	return c, in
}
