package replication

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

// siteCommands returns the commands for a pair of sites.
func siteCommands(env cli.Env) []*cobra.Command {
	return []*cobra.Command{pairCommand(env), siteCommand(env), handoverCommand(env), promoteCommand(env), keptCommand(env), unpairCommand(env)}
}

func siteCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "site", Short: "Show whether this site is a source or a standby, and up to when the copy is complete", Args: cli.NoArgs,
		Long: "Show whether this site is a source or a standby, and up to when the copy is complete. It does not contact the other site.\n\n" +
			"--json prints the response to POST /v1/site." + cli.AdminHelp,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		site, err := call(c.Context(), flags, adminapi.OpSite, adminapi.SiteRequest{})
		if err != nil {
			return err
		}
		return out.Print(site, formatSite(&site))
	}
	return c
}

func formatExactly(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func formatSite(site *adminapi.Site) (text string) {
	if site.Source == nil && site.Standby == nil {
		return "This site has no standby, and is none.\n"
	}
	if site.Standby != nil {
		text = formatStandby(site.Standby)
	}
	if site.Source != nil {
		text += formatSource(site.Source)
	}
	return text
}

// sourceStates has the format of each state, with the standby's address. It is read-only.
var sourceStates = map[string]string{
	adminapi.SiteSending:     "This site has a standby at %s.\n",
	adminapi.SiteHandingOver: "This site is read-only, and is sending its last writes to %s.\n",
	adminapi.SiteHandedOver:  "This site is read-only, and %s has all its writes. Run `catena replicate promote` there.\n",
	adminapi.SiteResuming:    "This site becomes writable again once %s has confirmed that it was not promoted.\n",
	adminapi.SiteRetired:     "This site is read-only, because %s has been promoted. To go back, run `catena replicate pair` here.\n",
}

func formatSource(st *adminapi.SourceStatus) string {
	text := fmt.Sprintf(sourceStates[st.State], st.Endpoint)
	if st.State == adminapi.SiteRetired {
		return text + formatNotes(st.Problems)
	}
	copied := "The copy is not complete."
	if !st.CompleteUpTo.IsZero() {
		copied = "The copy is complete up to " + formatExactly(st.CompleteUpTo) + "."
	}
	counts := fmt.Sprintf("%s, %d changes pending, %d failed.", phrase.CountOf(st.Buckets, "bucket"), st.Pending, st.Failed)
	if st.Failed > 0 {
		counts += " `catena replicate status BUCKET` has the reasons."
	}
	return text + formatNotes(append([]string{copied, counts}, st.Problems...))
}

func formatStandby(st *adminapi.StandbyStatus) (text string) {
	switch st.State {
	case adminapi.SiteStandby:
		text = "This site is a read-only standby.\n"
	case adminapi.SitePromoting:
		text = "The promotion of this site has not ended. It stays read-only until `catena replicate promote` is repeated.\n"
	default:
		text = "This site was promoted at " + formatExactly(st.Promoted) + ".\n"
	}
	var lines []string
	if !st.At.IsZero() {
		lines = append(lines, "It has returned to "+formatExactly(st.At)+".")
	}
	switch {
	case st.IsFinal:
		lines = append(lines, "The old site has handed over, so no write is missing.")
	case !st.WasCompleteUpTo.IsZero():
		lines = append(lines, "The copy was complete up to "+formatExactly(st.WasCompleteUpTo)+". There has since been a gap, such as a new bucket, "+
			"a refused setting, or objects lost here. Later writes and what the gap concerns may be missing.")
	case st.CompleteUpTo.IsZero():
		lines = append(lines, "The source has not reported a complete copy, so anything may be missing.")
	default:
		lines = append(lines, "The copy is complete up to "+formatExactly(st.CompleteUpTo)+", as the source reported. Later writes may be missing.")
	}
	if st.State == adminapi.SiteStandby && !st.LastContact.IsZero() {
		lines = append(lines, "The source last reported at "+formatExactly(st.LastContact)+".")
	}
	if !st.Earliest.IsZero() {
		lines = append(lines, "`catena replicate promote --at` reaches back to "+formatExactly(st.Earliest)+".")
	}
	if k := st.Kept; k.Versions > 0 || k.Buckets > 0 {
		lines = append(lines, fmt.Sprintf("At %s it kept %s with %s, and %s.", formatExactly(k.Counted),
			phrase.CountOf(int(k.Versions), "version"), phrase.FormatSize(k.Bytes), phrase.CountOf(k.Buckets, "deleted bucket")))
	}
	if n := st.Kept.OnlyCopies; n > 0 {
		lines = append(lines, fmt.Sprintf("%d of those may exist nowhere else: see `catena replicate kept list --only-copies`.", n))
	}
	return text + formatNotes(lines)
}

func handoverCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "handover", Short: "Stop all writes, and wait until the standby has them", Args: cli.NoArgs,
		Long: "Make this site read-only, and wait until its standby has every write. Then run `catena replicate promote` at the standby, and\n" +
			"give clients its address. Multipart uploads that have not been completed must start again there.\n\n" +
			"The handover goes on if the command is interrupted. --cancel makes this site writable again, unless the standby has been promoted.\n" +
			"--json prints the last response to POST /v1/site." + cli.AdminHelp,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	cancel := c.Flags().Bool("cancel", false, "take the handover back")
	c.RunE = func(c *cobra.Command, _ []string) error {
		in, goal := adminapi.ChangeSource{Action: adminapi.HandOver}, adminapi.SiteHandedOver
		if *cancel {
			in.Action, goal = adminapi.CancelHandover, adminapi.SiteSending
		}
		site, err := call(c.Context(), flags, adminapi.OpChangeSource, in)
		if err != nil {
			return err
		}
		if site, err = awaitSource(c.Context(), flags, site, goal); err != nil {
			return err
		}
		return out.Print(site, formatSource(site.Source))
	}
	return c
}

// awaitSource waits for a state, and prints what holds it up.
func awaitSource(ctx context.Context, flags *cli.AdminFlags, site adminapi.Site, goal string) (_ adminapi.Site, err error) {
	begun, shown := site.Source, ""
	for site.Source == nil || site.Source.State != goal {
		st := site.Source
		if st == nil || st.State != begun.State {
			return site, errors.New("the state has changed meanwhile: " + formatSite(&site))
		}
		if text := formatSource(st); (st.Failed > 0 || len(st.Problems) > 0) && text != shown {
			fmt.Fprint(flags.Env.Stderr, phrase.Printable(text, "\n"))
			shown = text
		}
		select {
		case <-ctx.Done():
			return site, fmt.Errorf("%w; the server goes on, and this site is read-only meanwhile: see `catena replicate site`", ctx.Err())
		case <-time.After(adminapi.PollEvery):
		}
		if site, err = callAgain(ctx, flags, adminapi.OpSite, adminapi.SiteRequest{}); err != nil {
			return site, err
		}
	}
	return site, nil
}

// callAgain is like call for a request that is safe to repeat during a failover.
func callAgain[In, Out any](ctx context.Context, flags *cli.AdminFlags, op adminapi.Operation[In, Out], in In) (out Out, err error) {
	err = flags.CallThroughFailover(ctx, cli.NewProgress(flags.Env), func(ctx context.Context, client adminapi.Client) (err error) {
		out, err = op.Call(ctx, client, in)
		return err
	})
	return out, err
}

func unpairCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "unpair", Short: "Stop sending to the standby", Args: cli.NoArgs,
		Long: "Stop sending to the standby, and forget its key. The standby keeps what it has, and stays read-only until it is promoted.\n\n" +
			"--json prints the response to POST /v1/site/source." + cli.AdminHelp,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	in := adminapi.ChangeSource{Action: adminapi.Unpair}
	c.Flags().BoolVar(&in.Force, "force", false, "make this site writable after a handover or a promotion, although the other one may be in use")
	c.RunE = func(c *cobra.Command, _ []string) error {
		site, err := call(c.Context(), flags, adminapi.OpChangeSource, in)
		if err != nil {
			return err
		}
		return out.Print(site, "This site has no standby now.\n")
	}
	return c
}
