package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/chain/transport/retry"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
)

// siteCommands returns the commands for a pair of sites.
func siteCommands(env cli.Env) []*cobra.Command {
	return []*cobra.Command{tokenCommand(env), pairCommand(env), switchCommand(env), siteCommand(env), handoverCommand(env), promoteCommand(env), keptCommand(env), targetsCommand(env), unpairCommand(env)}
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
	if site.Source == nil && site.Standby == nil && len(site.Replicas) == 0 {
		return "This site has no standby, and is none.\n"
	}
	if site.Standby != nil {
		text = formatStandby(site.Standby)
	}
	if site.Source != nil {
		text += formatSource(site.Source)
	}
	if len(site.Waiting) > 0 {
		text += formatWaiting(site.Waiting)
	}
	return text + formatReplicas(site.Replicas)
}

// sourceStates has the format of each state, with the standby's address. It is read-only.
var sourceStates = map[string]string{
	adminapi.SiteSending:     "This site has a standby at %s.\n",
	adminapi.SiteHandingOver: "This site is read-only, and is sending its last writes to %s.\n",
	adminapi.SiteResuming:    "This site becomes writable again once %s has confirmed that it was not promoted.\n",
	adminapi.SiteRetired:     "This site is read-only, because %s has been promoted. To go back, run `catena replicate switch` here.\n" + status.LostStandbyExit + ".\n",
}

func formatSource(st *adminapi.SourceStatus) string {
	text := fmt.Sprintf(sourceStates[st.State], st.Endpoint)
	if st.State == adminapi.SiteRetired {
		return text + formatNotes(st.Problems)
	}
	if st.State == adminapi.SiteHandedOver {
		text = formatHandedOver(st)
	}
	copied, standby := formatCopy(status.SourceCopy(st)), phrase.Sentence(status.HealthLine("the standby", st.Health, time.Now()))
	counts := fmt.Sprintf("%s, %d changes pending, %d failed.", phrase.CountOf(st.Buckets, "bucket"), st.Pending, st.Failed)
	if st.Failed > 0 {
		counts += " `catena replicate status BUCKET` has the reasons."
	}
	return text + formatNotes(slices.Concat([]string{copied, counts, standby}, st.Except.Reasons(), st.Problems, status.OnlyAtStandbyLines(st), uncopiedUsers(st), waysOut(st)))
}

// uncopiedUsers warns of the users that would stop working after a change of sites. st may be nil.
func uncopiedUsers(st *adminapi.SourceStatus) []string {
	if st == nil || len(st.UncopiedUsers) == 0 {
		return nil
	}
	return []string{"The users of the source's own first account are NOT copied, so their keys do not work at the other site: " +
		strings.Join(st.UncopiedUsers, ", ") + ". Add those that clients need again there, after a change of sites."}
}

func formatHandedOver(st *adminapi.SourceStatus) string {
	const next = " Run `catena replicate promote` there.\n"
	switch text := "This site is read-only, and "; {
	case st.Readable == adminapi.ReadableNo:
		return text + "has handed over to " + st.Endpoint + ", which CANNOT READ some of its objects now.\n"
	case st.Pending+st.Failed > 0, st.Readable == adminapi.ReadableDamaged:
		return text + "has handed over to " + st.Endpoint + " WITHOUT some writes, which stay only here." + next
	case st.Readable == adminapi.ReadableYes:
		return text + st.Endpoint + " has all its writes." + next
	default:
		return text + st.Endpoint + " has received all its writes. It was NOT CHECKED whether it can read them: see `catena status` there first." + next
	}
}

func formatCopy(c health.Completeness) string {
	return "The copy is " + status.CopyText(c, formatExactly) + "."
}

// waysOut returns the advice for a handover that is stuck.
func waysOut(st *adminapi.SourceStatus) []string {
	if step := status.HandoverExit(st); step != "" {
		return []string{"Next: " + step + "."}
	}
	return nil
}

// formatLastReport describes what the source has last reported, as far as this site can read it. It cannot know what has happened there since.
func formatLastReport(st *adminapi.StandbyStatus) (lines []string) {
	upTo, reported := st.Except.UpTo(st.CompleteUpTo), formatExactly(st.LastContact)
	switch {
	case st.Readable == adminapi.ReadableNo:
		lines = append(lines, formatCopy(status.StandbyCopy(st))+" `catena status` here shows the cause.")
	case st.IsFinal && st.Readable != adminapi.ReadableYes:
		lines = append(lines, "All that the old site had at "+reported+" has arrived, but it was not checked whether this site can read it.")
	case st.IsFinal && st.SourceOnlyCopies > 0:
		lines = append(lines, fmt.Sprintf("All that clients saw at the old site at %s has arrived, but not its %d hidden versions that may exist nowhere else. "+
			"`catena replicate kept list --only-copies` there lists them.", reported, st.SourceOnlyCopies))
	case st.IsFinal && (st.Kept.OnlyCopies > 0 || len(st.Overridden) > 0):
		lines = append(lines, "All that the old site had at "+reported+" has arrived, but some of what this site had before is hidden or undone.")
	case st.IsFinal && (st.State != adminapi.SitePromoted || st.Kept.Counted.Before(st.Promoted)): // a promotion counts the only copies again
		lines = append(lines, "All that the old site had at "+reported+" has arrived.")
	case st.IsFinal:
		lines = append(lines, "Up to the old site's last report at "+reported+", no write is missing.")
	case !upTo.IsZero():
		lines = append(lines, formatCopy(status.StandbyCopy(st))+" The source has reported that. Later writes may be missing.")
	case st.IsSourceHeld:
		lines = append(lines, formatCopy(status.StandbyCopy(st))+" The source has since been recovered, and sends nothing until its operator resumes the copy.")
	case !st.WasCompleteUpTo.IsZero():
		lines = append(lines, "The copy was complete up to "+formatExactly(st.WasCompleteUpTo)+". There has since been a gap, such as a new bucket, "+
			"a refused setting, or objects lost here. Later writes and what the gap concerns may be missing.")
	default:
		lines = append(lines, "The source has not reported a complete copy, so anything may be missing.")
	}
	if st.HasHandedOver {
		lines = append(lines, "It had handed over by then. If `catena replicate unpair --force` has made it writable since, its later writes are only there.")
	}
	if st.Except != nil && st.Except.Changes > 0 {
		lines = append(lines, "Keys that have failed are missing here, or have OLDER contents.")
	}
	return append(lines, st.Except.Reasons()...)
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
	switch {
	case st.At.IsZero():
	case st.State == adminapi.SitePromoting:
		lines = append(lines, "Its return to "+formatExactly(st.At)+" is unfinished, so it may show a mix of earlier and later states.")
	default:
		lines = append(lines, "It has returned to "+formatExactly(st.At)+".")
	}
	lines = append(lines, formatLastReport(st)...)
	if st.Health != nil {
		lines = append(lines, phrase.Sentence(status.HealthLine("this site", st.Health, time.Now())))
	}
	if st.State == adminapi.SiteStandby && !st.LastContact.IsZero() {
		lines = append(lines, "The source last reported at "+formatExactly(st.LastContact)+".", phrase.Sentence(status.HealthLine("the source", st.SourceHealth, time.Now())))
	}
	if !st.Earliest.IsZero() {
		lines = append(lines, "`catena replicate promote --at` reaches back to "+formatExactly(st.Earliest)+".")
	}
	if k := st.Kept; k.Versions > 0 || k.Buckets > 0 {
		lines = append(lines, fmt.Sprintf("At %s it kept %s with %s, and %s.", formatExactly(k.Counted),
			phrase.CountOf(int(k.Versions), "version"), phrase.FormatSize(k.Bytes), phrase.CountOf(k.Buckets, "deleted bucket")))
	}
	if n := st.Kept.OnlyCopies; n > 0 {
		lines = append(lines, fmt.Sprintf("%d of those may exist nowhere else, and clients do not see them. `catena replicate kept list --only-copies` lists them, "+
			"and `catena replicate kept restore --only-copies` brings them back at a writable site.", n))
	}
	return text + formatNotes(append(lines, describeOverrides(st.Overridden)...))
}

func handoverCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "handover", Short: "Stop all writes, and wait until the standby has them", Args: cli.NoArgs,
		Long: "Make this site read-only, and wait until its standby has every write. Then run `catena replicate promote` at the standby, and\n" +
			"give clients its address. Multipart uploads that have not been completed must start again there.\n\n" +
			"It refuses to begin while the standby is away or cannot read its objects, a first copy is under way, a copy is paused or held,\n" +
			"or keys have failed. If the standby breaks meanwhile and reports that for 30 seconds, the server cancels the handover.\n" +
			"The handover goes on if the command is interrupted. --cancel makes this site writable again, unless the standby has been promoted.\n" +
			"--json prints the last response to POST /v1/site." + cli.AdminHelp,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	cancel := c.Flags().Bool("cancel", false, "take the handover back")
	leaveFailed := c.Flags().Bool("leave-failed", false, "go on without the keys that cannot be copied or are damaged at the standby, which then stay only at this site")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *cancel && *leaveFailed {
			return cli.Usage(errors.New("--cancel and --leave-failed exclude each other"))
		}
		in, goal := adminapi.ChangeSource{Action: adminapi.HandOver, LeaveFailed: *leaveFailed}, adminapi.SiteHandedOver
		if *cancel {
			in.Action, goal = adminapi.CancelHandover, adminapi.SiteSending
		}
		site, err := changeWhenReady(c.Context(), flags, in)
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

// readyWait is long enough for the first copy of a new, small bucket, and for the checks after a restart of either site.
const readyWait = 20 * time.Second

// changeWhenReady repeats a request for a short time, if its refusal may pass. The site is writable meanwhile.
func changeWhenReady(ctx context.Context, flags *cli.AdminFlags, in adminapi.ChangeSource) (adminapi.Site, error) {
	end := time.Now().Add(readyWait)
	for {
		site, err := call(ctx, flags, adminapi.OpChangeSource, in)
		if !adminapi.HasCause(err, adminapi.CauseNotReady) || time.Now().After(end) {
			return site, err
		}
		if !retry.Pause(ctx, time.Second) {
			return site, err
		}
	}
}

// awaitSource waits for a state, and prints what holds it up.
func awaitSource(ctx context.Context, flags *cli.AdminFlags, site adminapi.Site, goal string) (_ adminapi.Site, err error) {
	begun, shown := site.Source, ""
	for site.Source == nil || site.Source.State != goal {
		st := site.Source
		if st != nil && begun.State == adminapi.SiteHandingOver && (st.State == adminapi.SiteResuming || st.State == adminapi.SiteSending) {
			return site, errors.New("the handover has been cancelled: " + formatSite(&site))
		}
		if st == nil || st.State != begun.State {
			return site, errors.New("the state has changed meanwhile: " + formatSite(&site))
		}
		if st.IsBlockedByKeys() && st.Checked.After(begun.Checked) {
			fmt.Fprint(flags.Env.Stderr, phrase.Printable(formatSource(st), "\n"))
			return site, errors.New("keys have failed since the handover began, so it cannot end. NEITHER SITE ACCEPTS WRITES until you take one of these steps")
		}
		if text := formatSource(st); len(st.Problems) > 0 && text != shown {
			fmt.Fprint(flags.Env.Stderr, phrase.Printable(text, "\n"))
			shown = text
		}
		if !retry.Pause(ctx, adminapi.PollEvery) {
			return site, fmt.Errorf("%w; the server goes on, and this site is read-only meanwhile: see `catena replicate site`", ctx.Err())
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

const forceWarning = "warning: this site accepts writes, and the other one has not been told. After a handover it still reports that it has them all.\n" +
	"Do not promote it: run `catena replicate pair --take-over` there when it is back. If it has been promoted, both sites accept writes, which are never merged.\n"

func unpairCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "unpair", Short: "Stop sending to the standby", Args: cli.NoArgs,
		Long: "Stop sending to the standby, and forget its key. The standby keeps what it has, and stays read-only until it is promoted.\n" +
			"Pairing it again needs --take-over.\n\n" +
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
		if in.Force {
			fmt.Fprint(env.Stderr, forceWarning)
		}
		return out.Print(site, "This site has no standby now.\n")
	}
	return c
}
