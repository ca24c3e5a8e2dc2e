package rescue

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/cli/check"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/recovery"
	"catena/objectd/store"
)

const recoverHelp = "Use this when disks or hosts are lost for good or damaged, and the server does not start, or does not serve everything.\n" +
	"The command chooses the gentlest way, and shows what it has found, what it will do and what would be lost. It asks before it changes\n" +
	"anything, gives up data only with --i-accept-data-loss, and can be repeated after a crash.\n\n" +
	"If the server runs, leave it running, and give no directory, but the admin credentials: run eval \"$(catena keys DIR)\" first, or add --dir DIR.\n" +
	"The command says so if the server has to stop.\n" +
	"If the server is stopped, give all of its directories that still have data, even old or replaced ones. No key or state directory is needed.\n" +
	"In a cluster, do that on ONE host with the role of a master, and leave the other hosts running.\n\n" +
	"With --found, the directories are on disks that turned up after a recovery. The running server heals lost objects from them, and changes nothing there.\n" +
	"With --backup, the command restores the masters or the keys. That is needed only if no master's directory or no file keys is left.\n\n" +
	"The exit status is 0 if the plan was carried out, if no recovery is needed, and after --dry-run. docs/recovery.md has a scenario for each kind of loss."

// recoverRequest has the arguments of `catena recover`, and what its earlier steps have found.
type recoverRequest struct {
	env       cli.Env
	admin     *cli.AdminFlags
	out       *cli.Output
	rebuilder *check.Rebuilder
	settings  config.Config
	overrides datadir.Overrides
	// restore has a file if the command line has --backup.
	restore                 restoreRequest
	gone                    []string
	yes, dryRun, acceptLoss bool
	areFound, isOlderCopy   bool

	// taken has the ways that this run has carried out, and repairs the reports about the stores that it has changed.
	taken   map[recovery.Way]bool
	repairs []store.Report
	// incomplete has the directories in which a repair has found that records are lost.
	incomplete []string
}

// RecoverCommand returns `catena recover`.
func RecoverCommand(env cli.Env) *cobra.Command {
	r := recoverRequest{env: env, taken: map[recovery.Way]bool{}}
	c := &cobra.Command{
		Use: "recover [DIR...]", Short: "Go on with the disks and hosts that are left", Long: recoverHelp,
		Example: "  catena recover --dry-run\n  catena recover /data/disk3 /data/disk4\n  catena recover --gone h1,h2 /data/disk1\n  catena recover --found /mnt/old",
	}
	c.Flags().BoolVar(&r.dryRun, "dry-run", false, "show the plan, and change nothing")
	c.Flags().BoolVarP(&r.yes, "yes", "y", false, "do not ask")
	c.Flags().BoolVar(&r.acceptLoss, "i-accept-data-loss", false, "go on although the plan shows that acknowledged writes are or may be lost")
	c.Flags().StringSliceVar(&r.gone, "gone", nil, "a host, node, store or directory `NAME` that is gone for good; several allowed")
	c.Flags().BoolVar(&r.areFound, "found", false, "heal lost objects from the directories, which a recovery has gone on without")
	c.Flags().BoolVar(&r.isOlderCopy, "older-copy", false, "the directories are a backup or a snapshot, which a new host cannot know")
	c.Flags().StringArrayVar(&r.overrides.NewStores, "new-store", nil, "use the store in `DIR` although it was last on another file system")
	r.rebuilder = check.AddRebuildFlags(c)
	c.Flags().StringVar(&r.restore.file, "backup", "", "restore the masters or the keys from this `file` of catena backup")
	r.restore.addFlags(c)
	r.out = cli.AddOutput(c, env)
	r.admin = cli.AddAdminFlags(c, env, "state-dir", "tablets", "data-chains", "join")
	c.Flag("tablets").Usage = "the number of tablets at the first start; used only if no master's log is left"
	c.Flag("data-chains").Usage = "the number of data chains at the first start; used only if no master's log is left"
	c.Flag("join").Usage = "the `address` of a host that is left, if it has moved"
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := r.load(c, args); err != nil {
			return err
		}
		return r.run(c.Context())
	}
	return c
}

// load reads the settings, and checks that the flags fit together.
func (r *recoverRequest) load(c *cobra.Command, args []string) error {
	l, err := r.admin.Settings().Load(args)
	if err != nil {
		return cli.Usage(err)
	}
	for _, w := range l.Warnings {
		r.env.Warn(w)
	}
	r.settings = l.Config
	hasBackup := r.restore.file != ""
	switch {
	case r.areFound && (len(args) == 0 || hasBackup || r.isOlderCopy):
		return cli.Usage(errors.New("recover: --found needs the directories that were found, and takes neither --backup nor --older-copy"))
	case (hasBackup || r.isOlderCopy) && len(l.Dirs) == 0, hasBackup && r.isOlderCopy:
		return cli.Usage(errors.New("recover: --backup and --older-copy need the directories of a stopped server, and exclude each other"))
	case !hasBackup && (r.restore.passphraseFile != "" || r.restore.asServer || r.restore.unsealed):
		return cli.Usage(errors.New("recover: --passphrase-file, --server and --unsealed need --backup"))
	}
	if r.overrides.NewStores, err = r.env.Paths(r.overrides.NewStores); err != nil {
		return err
	}
	if hasBackup {
		r.restore.settings, r.restore.overrides, r.restore.hasStateDirFlag = r.settings, r.overrides, c.Flags().Changed("state-dir")
		r.restore.file, err = r.env.Path(r.restore.file)
	}
	return errors.Join(err, r.rebuilder.Validate())
}

// step is a way with its plan.
type step struct {
	plan recoveryPlan
	// absent has what the step gives up.
	absent []absentee
	// obstacle, if set, is why the step cannot be carried out now, whatever the flags.
	obstacle error
	// carryOut is nil if the way changes nothing. It may add its results to the plan.
	carryOut func(context.Context, *recoveryPlan) error
	// hasSequel is set if the step changes the facts, so that the command has to choose again.
	hasSequel bool
}

// run carries out steps until one is the last.
func (r *recoverRequest) run(ctx context.Context) error {
	for {
		s, err := r.nextStep(ctx)
		if err != nil {
			return err
		}
		p := &s.plan
		p.Repairs, p.isSequel = r.repairs, len(r.taken) > 0
		if r.taken[p.Way] {
			return fmt.Errorf("the step %s has not helped: leave out the damaged directory, and name it with --gone", p.Way)
		}
		if err := r.out.Text(p.text()); err != nil {
			return err
		}
		if s.carryOut == nil {
			return errors.Join(r.out.Print(p, ""), s.obstacle)
		}
		lacking := r.lackingFlags(s)
		if r.dryRun {
			return r.out.Print(p, dryRunText(lacking, s.hasSequel))
		}
		if lacking == nil {
			lacking = r.confirm()
		}
		if lacking != nil {
			return errors.Join(r.out.Print(p, ""), lacking, errors.New("nothing was changed by this plan"))
		}
		if err := s.carryOut(ctx, p); err != nil {
			return errors.Join(r.out.Print(p, ""), err, errors.New("the recovery is not complete: run the command again once this is settled"))
		}
		if !s.hasSequel {
			return r.out.Print(p, "\n"+p.result+"\n"+section("Next", p.Next))
		}
		r.taken[p.Way] = true
	}
}

// nextStep collects the facts, and plans the way that they call for.
func (r *recoverRequest) nextStep(ctx context.Context) (*step, error) {
	facts := recovery.Facts{HasBackup: r.restore.file != "", HasFoundDisks: r.areFound}
	var stopped *findings
	var running *runningServer
	var err error
	if !facts.HasBackup {
		if stopped, running, err = r.look(ctx); err != nil {
			return nil, err
		}
	}
	if running != nil {
		facts.Running = running.facts()
	}
	if stopped != nil {
		facts.Stopped = stopped.facts()
	}
	switch way := recovery.Choose(facts); {
	case way == recovery.RestoreBackup:
		return r.restore.step(ctx, r.env)
	case running != nil:
		return r.runningStep(running, way), nil
	default:
		return r.stoppedStep(stopped, way), nil
	}
}

// look reads the directories if the server is stopped, and otherwise asks it. One of the two results is nil.
func (r *recoverRequest) look(ctx context.Context) (*findings, *runningServer, error) {
	if r.areFound || len(r.settings.Dirs) == 0 {
		running, err := r.ask(ctx, "")
		if err != nil && !r.areFound {
			err = fmt.Errorf("%w\nif the server is stopped, give its directories: `catena recover DIR...`", err)
		}
		return nil, running, err
	}
	stopped, err := r.inspect(ctx)
	inUse, isRunning := errors.AsType[*datadir.RunningError](err)
	if !isRunning {
		return stopped, nil, err
	}
	if r.isOlderCopy {
		return nil, nil, fmt.Errorf("a server is running on %s: stop it first", inUse.Dir)
	}
	running, err := r.ask(ctx, inUse.Dir)
	if err != nil {
		return nil, nil, fmt.Errorf("a server is running on %s, but it cannot be asked: %w", inUse.Dir, err)
	}
	return nil, running, nil
}

// lackingFlags returns an error unless the operator has named everything that is gone, and has accepted any loss.
func (r *recoverRequest) lackingFlags(s *step) error {
	errs := []error{s.obstacle}
	if !s.hasSequel { // the names may be meant for the sequel
		errs = append(errs, checkGone(s.absent, r.gone))
	}
	if len(s.plan.Losses) > 0 && !r.acceptLoss {
		errs = append(errs, errors.New("the plan loses data: first bring back every disk that you can; to accept the loss, add --i-accept-data-loss"))
	}
	return errors.Join(errs...)
}

func dryRunText(lacking error, hasSequel bool) string {
	text := "\nThis was a dry run, so nothing was changed.\n"
	switch {
	case lacking != nil:
		text += "A real run would stop here:\n  " + strings.ReplaceAll(lacking.Error(), "\n", "\n  ") + "\n"
	case hasSequel:
		text += "A real run would then look again, and may show another plan.\n"
	}
	return text
}

// confirm asks the operator, unless the command line has --yes.
func (r *recoverRequest) confirm() error {
	if r.yes || r.env.Confirm() {
		return nil
	}
	return errors.New("the plan was not confirmed: answer yes, or add --yes")
}
