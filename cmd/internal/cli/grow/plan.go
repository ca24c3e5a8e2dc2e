package grow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func PlanCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "plan", Short: "Show what moves, or what a change would move; stop, resume or revert it",
		Long: "Show the replicas that the masters will copy, how many bytes that is, how long it takes, and what each store holds before\n" +
			"and after. The plan assumes that every copy succeeds. drain, add and factor show the plan after such a change, and\n" +
			"change nothing. --json prints the response to POST /v1/plan.",
		Example: "  catena plan                  # what moves now\n" +
			"  catena plan add 4TiB         # what a new disk or host would get\n" +
			"  catena plan drain --node h3  # what it takes to empty a host\n" +
			"  catena plan wait             # follow the work to its end",
		Args: cli.NoSubcommand,
	}
	f := addPlanFlags(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error { return f.runFixed(c.Context(), planChange{}) }
	c.AddCommand(planDrainCommand(env), planAddCommand(env), planFactorCommand(env),
		planStopCommand(env), planResumeCommand(env), planRevertCommand(env), planWaitCommand(env))
	return c
}

// planChange is a request to the planner, with the text that describes it.
type planChange struct {
	request adminapi.PlanRequest
	// title describes the change, such as "draining disk /mnt/d1". It is empty for the current plan.
	title string
	// command is the command line that applies the change. It is suggested after a dry run.
	command string
	// goal is what --wait waits for.
	goal cli.Goal
	// isLost is set if the change concerns only hardware that does not work.
	isLost bool
}

// planFlags holds the flags of a command that prints a plan.
type planFlags struct {
	flags               *cli.AdminFlags
	out                 *cli.Output
	moves, dryRun, wait bool
}

func addPlanFlags(c *cobra.Command, env cli.Env) *planFlags {
	f := &planFlags{flags: cli.AddAdminFlags(c, env), out: cli.AddOutput(c, env)}
	c.Long += cli.AdminHelp
	c.Flags().BoolVar(&f.moves, "moves", false, "list every move")
	return f
}

const waitHelp = "show the progress until the work is done; the exit code is 1 if it is blocked"

// addChangeFlags adds the flags of a command that starts moves.
func (f *planFlags) addChangeFlags(c *cobra.Command) {
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only print the plan")
	c.Flags().BoolVar(&f.wait, "wait", false, waitHelp)
}

// run builds a change by calling prepare with the current status, sends it, and prints the plan. With --wait, it
// then waits for the goal.
func (f *planFlags) run(ctx context.Context, prepare func(context.Context, adminapi.Client, adminapi.Status) (planChange, error)) error {
	var v planView
	err := f.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		if v.status, err = adminapi.OpStatus.Call(ctx, cl, nil); err != nil {
			return err
		}
		if v.change, err = prepare(ctx, cl, v.status); err != nil {
			return err
		}
		v.change.request.DryRun = f.dryRun
		v.plan, err = adminapi.OpPlan.Call(ctx, cl, v.change.request)
		return err
	})
	if err != nil {
		return err
	}
	v.listMoves, v.waits = f.moves, f.wait && !f.dryRun
	if err := f.out.Print(v.plan, v.String()); err != nil || !v.waits {
		return err
	}
	_, err = f.flags.Await(ctx, f.out, v.change.goal)
	if errors.Is(err, adminapi.ErrRemoved) && v.change.request.Node == v.status.Node {
		return printRemovedSelf(f.out, v.status)
	}
	return err
}

// printRemovedSelf prints that the node that sent st has since been removed.
func printRemovedSelf(out *cli.Output, st adminapi.Status) error {
	self, err := cli.ResolveNode(st, st.Node)
	if err != nil {
		return err
	}
	return out.Text(removedNodeText(st, self))
}

// runFixed is like run, for a change that does not depend on the status.
func (f *planFlags) runFixed(ctx context.Context, c planChange) error {
	return f.run(ctx, func(context.Context, adminapi.Client, adminapi.Status) (planChange, error) { return c, nil })
}

func planDrainCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "drain (STORE... | --node NODE)", Aliases: []string{"remove"}, Short: "Show what a drain or removal would move",
		Long: "Show the plan after `catena store drain` or `catena node drain`. A removal moves the same." + cli.StoreNameHelp + cli.NodeNameHelp,
	}
	f := addPlanFlags(c, env)
	f.dryRun = true
	node := c.Flags().String("node", "", "drain this `NODE` with all its stores")
	c.RunE = func(c *cobra.Command, args []string) error {
		if (len(args) == 0) == (*node == "") {
			return cli.WrongArgs(c)
		}
		resolve := storesSubject
		if *node != "" {
			resolve, args = nodeSubject, []string{*node}
		}
		return f.run(c.Context(), func(_ context.Context, _ adminapi.Client, st adminapi.Status) (planChange, error) {
			s, err := resolve(st, args)
			if c.CalledAs() == "remove" {
				return s.change(st, adminapi.ActionRemove), err
			}
			return s.change(st, adminapi.ActionDrain), err
		})
	}
	return c
}

func planAddCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "add SIZE...", Short: "Show what new disks would get", Args: cli.WantArgs(1, cli.AnyNumber),
		Long: "Show the plan after the addition of one disk for each SIZE, such as 500GiB or 4TiB. The disks are in one host: by default\n" +
			"a new one, or this one if the server runs alone.",
	}
	f := addPlanFlags(c, env)
	f.dryRun = true
	var place adminapi.ProposedStore
	c.Flags().StringVar(&place.Host, "host", "", "the `host` that gets the disks")
	c.Flags().StringVar(&place.Zone, "zone", "", "the `zone` of a new host")
	c.Flags().StringVar(&place.Rack, "rack", "", "the `rack` of a new host")
	c.Flags().StringVar(&place.Class, "class", "", "the `class` of the disks: ssd or hdd (the default)")
	c.RunE = func(c *cobra.Command, args []string) error {
		sizes := make([]input.Size, len(args))
		for i, arg := range args {
			var err error
			if sizes[i], err = input.ParseSize(arg); err != nil || sizes[i] < 1<<20 {
				return cli.Usage(fmt.Errorf("plan: %q is not the size of a disk, such as 500GiB or 1.5TB", arg))
			}
		}
		if !adminapi.IsClass(place.Class) {
			return cli.Usage(fmt.Errorf("plan: unknown class %q: want %s or %s", place.Class, chain.ClassSSD, chain.ClassHDD))
		}
		return f.run(c.Context(), func(_ context.Context, _ adminapi.Client, st adminapi.Status) (planChange, error) {
			return addition(st, place, sizes), nil
		})
	}
	return c
}

// addition returns the change that adds disks at place. Disks on a known host inherit its zone and rack.
func addition(st adminapi.Status, place adminapi.ProposedStore, sizes []input.Size) planChange {
	if len(st.Nodes) == 0 {
		place.Host = cmp.Or(place.Host, st.Host)
	}
	c := planChange{request: adminapi.PlanRequest{Action: adminapi.ActionAdd}, command: "catena store add DIR, on that host"}
	where := "host " + place.Host
	if i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return cmp.Or(s.Host, st.Host) == place.Host && s.State != "replaced" }); i >= 0 {
		place.Zone, place.Rack = cmp.Or(place.Zone, st.Stores[i].Zone), cmp.Or(place.Rack, st.Stores[i].Rack)
	} else {
		where = "a new host"
		if place.Host != "" {
			where += " (no disk is on a host named " + place.Host + ")"
		}
		place.Host = cmp.Or(place.Host, "new")
		c.command = "catena token create, then catena server --join on the new host"
	}
	for _, size := range sizes {
		place.Capacity = int64(size)
		c.request.Add = append(c.request.Add, place)
	}
	c.title = fmt.Sprintf("adding %s on %s", phrase.CountOf(len(sizes), "disk"), where)
	return c
}

func planFactorCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "factor N", Short: "Show what another number of copies would move", Args: cli.WantArgs(1, 1),
		Long: "Show the plan after `catena factor N`.",
	}
	f := addPlanFlags(c, env)
	f.dryRun = true
	c.RunE = func(c *cobra.Command, args []string) error {
		n, err := strconv.Atoi(args[0])
		if err != nil || n < 1 {
			return cli.Usage(fmt.Errorf("plan: %q is not a number of copies (1 or more)", args[0]))
		}
		return f.runFixed(c.Context(), planChange{
			request: adminapi.PlanRequest{Action: adminapi.ActionFactor, Factor: n},
			title:   fmt.Sprint("changing the factor to ", n), command: fmt.Sprint("catena factor ", n),
		})
	}
	return c
}

func planStopCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "stop", Short: "Stop all moves and start no new splits; repairs continue", Args: cli.NoArgs,
		Long: "Stop the moves that drain and balance stores, and discard their unfinished copies. Chains that lack a copy are still\n" +
			"repaired. No new split of a tablet begins. The stop lasts until `catena plan resume`, also across restarts.",
	}
	f := addPlanFlags(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return f.runFixed(c.Context(), planChange{request: adminapi.PlanRequest{Action: adminapi.ActionStop}, title: "stopping all moves"})
	}
	return c
}

func planResumeCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{Use: "resume", Short: "Continue after a stop", Long: "Let the moves continue after `catena plan stop`.", Args: cli.NoArgs}
	f := addPlanFlags(c, env)
	f.addChangeFlags(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return f.runFixed(c.Context(), planChange{
			request: adminapi.PlanRequest{Action: adminapi.ActionResume}, title: "resuming all moves", command: "catena plan resume", goal: planFinished,
		})
	}
	return c
}

func planRevertCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "revert", Short: "Undo the last drain, removal, addition of stores or change of the factor", Args: cli.NoArgs,
		Long: "Undo the last drain, unfinished removal, addition of stores or change of the factor. `catena plan` shows what it would do.\n" +
			"A revert also resumes moves that were stopped. It does not lower the factor: `catena factor` does that.",
	}
	f := addPlanFlags(c, env)
	f.addChangeFlags(c)
	request := adminapi.PlanRequest{Action: adminapi.ActionRevert}
	cli.AddHostRiskFlag(c, &request.AcceptHostRisk)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return f.run(c.Context(), func(ctx context.Context, cl adminapi.Client, st adminapi.Status) (planChange, error) {
			now, err := adminapi.OpPlan.Call(ctx, cl, adminapi.PlanRequest{})
			title := "reverting the last change; the masters will " + status.NameDisks(st, now.Reverts)
			if now.Paused {
				title += ", and resume all moves"
			}
			return planChange{request: request, title: title, command: "catena plan revert", goal: planFinished}, err
		})
	}
	return c
}

func planWaitCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "wait", Short: "Show the progress until all planned work is done", Args: cli.NoArgs,
		Long: "Wait until no move or split is left, every chain has all its copies, all voters are ready, and all drains, removals and\n" +
			"changes of the layout are complete. That includes the deletion of removed stores. The exit code is 1 if the work is stopped or blocked.\n" +
			"Ctrl-C ends only the waiting. --json prints the status at the end." + cli.AdminHelp,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		st, err := flags.Await(c.Context(), out, planFinished)
		if errors.Is(err, adminapi.ErrRemoved) && st.Node != "" && !othersHaveIntent(st) {
			err = printRemovedSelf(out, st)
		}
		if err != nil {
			return err
		}
		return out.Print(st, "")
	}
	return c
}

// othersHaveIntent reports whether a drain or removal is in progress on any node other than the one that sent st.
func othersHaveIntent(st adminapi.Status) bool {
	return slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Node != st.Node && s.Intent != "" && !s.Removed && !s.Drained }) ||
		slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.ID != st.Node && n.Intent != "" && !n.Drained })
}

// planFinished is a goal that is reached once the masters have nothing left to do.
func planFinished(st adminapi.Status) (out cli.Outcome, err error) {
	for _, s := range st.Stores {
		switch {
		case deletionPending(st, s) != "":
			out.Pending = deletionPending(st, s)
		case deletionProblem(s) != "": // not an error, because an old removal must not fail every later wait
			out.Result += diskName(st, s) + " " + deletionProblem(s) + "\n"
		case s.Intent == "" || s.State == "replaced":
		case s.Intent == adminapi.ActionDrain && s.Drained:
			out.Result += diskName(st, s) + " " + status.DrainedText(st, s)
		default:
			out.Pending = diskName(st, s) + " " + cmp.Or(status.StoreNeededFor(st, s), "is about to be removed")
		}
	}
	for _, n := range st.Nodes {
		switch {
		case n.Intent == "":
		case n.Intent == adminapi.ActionDrain && n.Drained:
			out.Result += fmt.Sprintf("%s is drained: %s\n", hostName(n), status.SwitchOffAdvice(st, n))
		default:
			out.Pending = hostName(n) + " " + cmp.Or(status.NodeNeededFor(st, n), "is about to be removed")
		}
	}
	switch {
	case out.Pending != "":
	case status.MoveLeft(st) != "":
		out.Pending = status.MoveLeft(st)
	case status.MovesLeft(st) > 0 || st.Above > 0: // a chain counts as below the factor for a moment while it changes
		out.Pending = "files are being copied"
	case st.Below > 0:
		out.Pending = status.MissingCopies(st)
	case slices.ContainsFunc(st.Notable, status.AwaitsSplit):
		out.Pending = fmt.Sprintf("the index is being split (it has %d parts)", st.Tablets)
	case st.Coding != nil && st.Coding.IsMarkingUnknown:
		out.Pending = cli.MarkingUnknown
	case st.VotersReady != st.VotersWanted:
		out.Pending = fmt.Sprintf("%d of %d voters are ready", st.VotersReady, st.VotersWanted)
	}
	out.Result = "nothing is left to move, and no copy is missing\n" + out.Result
	if risk := status.HostRisk(st); risk != "" && !strings.Contains(out.Result, risk) {
		out.Result += fmt.Sprintf("warning: %s; see `catena status`\n", risk)
	}
	return out, nil
}
