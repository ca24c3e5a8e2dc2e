package grow

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// layoutOptions has the flags of `layout` and `layout apply`.
type layoutOptions struct {
	flags        *cli.AdminFlags
	out          *cli.Output
	in           adminapi.LayoutRequest
	survive      int
	without      []string
	dryRun, wait bool
}

// LayoutCommand returns `catena layout`.
func LayoutCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "layout", Short: "Show how files are stored, and the best way for these disks; move there", Args: cli.NoSubcommand,
		Long: "Show the present layout and the best one: the code or the number of copies, how much fits, which losses the files survive,\n" +
			"and what the move costs. During a move, also show what is left of it. The command changes nothing.",
		Example: "  catena layout                         # is there a better way to use these disks?\n" +
			"  catena layout apply                   # move there while serving\n" +
			"  catena layout apply --survive 3       # survive the loss of three disks\n" +
			"  catena layout apply --without /mnt/d  # do without a disk, and remove it",
	}
	addLayoutOptions(c, env)
	apply := &cobra.Command{
		Use: "apply", Short: "Move to the best layout while serving", Args: cli.NoArgs,
		Long: "Begin the move that `catena layout` shows. The servers convert and copy the files in the background, also after a restart.\n" +
			"The command refuses a move that could not end, and lowers the protection only with --survive. It is safe to repeat.\n" +
			"`catena plan wait` and `catena status --wait` also wait for the end.",
	}
	o := addLayoutOptions(apply, env)
	o.in.Apply = true
	apply.Flags().BoolVar(&o.dryRun, "dry-run", false, "only print the effects, or the refusal")
	apply.Flags().BoolVar(&o.wait, "wait", false, waitHelp)
	apply.Flags().BoolVar(&o.in.AcceptDataLoss, "i-accept-data-loss", false, "confirm a single copy, or another change that can lose files")
	cli.AddHostRiskFlag(apply, &o.in.AcceptHostRisk)
	c.AddCommand(apply)
	return c
}

func addLayoutOptions(c *cobra.Command, env cli.Env) *layoutOptions {
	o := &layoutOptions{flags: cli.AddAdminFlags(c, env), out: cli.AddOutput(c, env)}
	c.Long += strings.Replace(cli.StoreNameHelp, "STORE", "DISK", 1) + cli.AdminHelp
	c.Flags().IntVar(&o.survive, "survive", 0, "survive the loss of `N` disks, 0 to 4; by default as many as now, and up to two unless you chose 1")
	c.Flags().StringArrayVar(&o.without, "without", nil, "do without this `DISK`, and remove it; can be repeated")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if c.Flags().Changed("survive") {
			o.in.Survive = &o.survive
		}
		if err := o.in.Validate(); err != nil {
			return cli.Usage(err)
		}
		return o.run(c.Context())
	}
	return o
}

func (o *layoutOptions) run(ctx context.Context) error {
	var before adminapi.Status
	var leaving subject
	var res adminapi.Layout
	err := o.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		if before, err = adminapi.OpStatus.Call(ctx, cl, nil); err != nil {
			return err
		}
		if leaving, err = storesSubject(before, o.without); err != nil {
			return err
		}
		for _, s := range leaving.stores {
			o.in.Without = append(o.in.Without, s.ID)
		}
		o.in.Apply = o.in.Apply && !o.dryRun
		if res, err = adminapi.OpLayout.Call(ctx, cl, o.in); err == nil && o.dryRun && res.Refusal != "" {
			return &adminapi.Refusal{Reason: res.Refusal}
		}
		return err
	})
	if err != nil {
		return err
	}
	waits := o.wait && !o.dryRun
	if err := o.out.Print(res, presentText(before, res)+bestText(before, res, o.applyCommand(), waits)); err != nil || !waits {
		return err
	}
	_, err = o.flags.Await(ctx, o.out, finishedWithout(before, leaving))
	return err
}

// applyCommand returns the command line that begins the move.
func (o *layoutOptions) applyCommand() string {
	line := "catena layout apply"
	if o.in.Survive != nil {
		line += fmt.Sprint(" --survive ", o.survive)
	}
	for _, name := range o.without {
		line += " --without " + phrase.ShellQuote(name)
	}
	if o.in.AcceptDataLoss {
		line += " --i-accept-data-loss"
	}
	if o.in.AcceptHostRisk {
		line += " --accept-host-risk"
	}
	return line
}

// presentText describes the present layout. Its forecast holds only once the present work has ended.
func presentText(st adminapi.Status, l adminapi.Layout) string {
	var b strings.Builder
	label := "Then:"
	switch {
	case l.Pending != "":
		fmt.Fprintf(&b, "A move is in progress: %s.\n", l.Pending)
		for _, wait := range l.Waits {
			fmt.Fprintf(&b, "  %s\n", wait)
		}
	case st.Below > st.Confirming:
		b.WriteString("Some files lack a copy or a shard. `catena status` says what they survive until that is repaired.\n")
	default:
		label = "Now: "
	}
	fmt.Fprintf(&b, "%s %s\n", label, status.ForecastText(l.Present))
	if o := l.Present.Obstacle; o != nil {
		fmt.Fprintf(&b, "      %s %s\n", o.Cause, o.Remedy)
	}
	return b.String()
}

// bestText describes the best layout, and the next step. waits is set if the caller says how the move goes on.
func bestText(st adminapi.Status, l adminapi.Layout, applyCommand string, waits bool) string {
	var b strings.Builder
	if l.IsBetter {
		fmt.Fprintf(&b, "Best: %s\n", status.ForecastText(l.Best))
	}
	b.WriteString("\n")
	for _, line := range l.Effects {
		b.WriteString(line + "\n")
	}
	switch {
	case l.Refusal != "":
		fmt.Fprintf(&b, "`catena layout apply` would be refused: %s\n", l.Refusal)
	case l.Changed && waits:
	case l.Changed:
		b.WriteString("The move has begun. `catena layout` shows what is left of it, and `catena plan wait` waits for its end.\n")
	case l.Moves:
		fmt.Fprintf(&b, "Nothing was changed. To move while serving, run:\n  %s\n", applyCommand)
	case slices.ContainsFunc(status.StoresInUse(st.Stores), func(s adminapi.Store) bool { return s.Intent == "" && !s.Serves() }):
		b.WriteString("While a disk is away, other layouts are compared only with --without.\n")
	case l.Best.Obstacle != nil && l.Present.Obstacle == nil:
		fmt.Fprintf(&b, "A move to %s could not end. %s %s\n", status.LayoutText(l.Best), l.Best.Obstacle.Cause, l.Best.Obstacle.Remedy)
	case l.Present.Obstacle == nil && l.Pending == "":
		b.WriteString("Nothing would be gained: with this protection, no other layout holds much more on these disks.\n")
	}
	return b.String()
}

// finishedWithout returns a goal that is reached once nothing is left to move, and some disks are removed.
func finishedWithout(before adminapi.Status, leaving subject) cli.Goal {
	return func(st adminapi.Status) (cli.Outcome, error) {
		out, err := planFinished(st)
		if err != nil || out.Pending != "" || len(leaving.stores) == 0 {
			return out, err
		}
		return leaving.storesOutcome(before, st, true)
	}
}
