package rescue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/node/backup"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/node/recovery"
	"catena/cmd/internal/server"
)

const recoverHelp = "Use this when so many disks or hosts are lost for good that the server does not start, or does not serve everything.\n" +
	"Stop the server, and give all of its directories that still have data, even old or replaced ones. No backup, key or state directory is needed.\n\n" +
	"The command shows what it has found, what it will do and what would be lost. It asks before it changes anything, and can be repeated\n" +
	"after a crash. The next start of the server completes the recovery. It then serves everything that is left.\n\n" +
	"In a cluster, run it on ONE host with the role of a master, and leave the other hosts running. Name the absent ones with --gone.\n\n" +
	"Disks and hosts that are absent now can never return with their data. They are refused and left as they are, and `catena export` reads them.\n" +
	"The exit status is 0 if the recovery is prepared, if none is needed, and after --dry-run. docs/recovery.md has a scenario for each kind of loss."

// recoverRequest has the arguments of `catena recover`.
type recoverRequest struct {
	settings                config.Config
	overrides               datadir.Overrides
	gone                    []string
	yes, dryRun, acceptLoss bool
}

// RecoverCommand returns `catena recover`.
func RecoverCommand(env cli.Env) *cobra.Command {
	var r recoverRequest
	c := &cobra.Command{
		Use: "recover DIR...", Short: "Go on with the disks and hosts that are left", Long: recoverHelp,
		Example: "  catena recover --dry-run /data/disk3\n  catena recover /data/disk3\n  catena recover --gone h1,h2 /data/disk1",
	}
	s := cli.AddSettings(c, env, "state-dir", "tablets", "data-chains", "join")
	c.Flag("tablets").Usage = "the number of tablets at the first start; used only if no master's log is left"
	c.Flag("data-chains").Usage = "the number of data chains at the first start; used only if no master's log is left"
	c.Flag("join").Usage = "the `address` of a host that is left, if it has moved"
	c.Flags().StringSliceVar(&r.gone, "gone", nil, "a host, node, store or directory `NAME` that is gone for good; several allowed")
	c.Flags().BoolVar(&r.dryRun, "dry-run", false, "show the plan, and change nothing")
	c.Flags().BoolVarP(&r.yes, "yes", "y", false, "do not ask")
	c.Flags().BoolVar(&r.acceptLoss, "i-accept-data-loss", false, "go on although the plan shows that acknowledged writes are or may be lost")
	c.Flags().StringArrayVar(&r.overrides.NewStores, "new-store", nil, "use the store in `DIR` although it was last on another file system")
	out := cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, args []string) error {
		l, err := s.Load(args)
		if err != nil {
			return cli.Usage(err)
		}
		for _, w := range l.Warnings {
			env.Warn(w)
		}
		r.settings = l.Config
		if len(r.settings.Dirs) == 0 {
			return cli.WrongArgs(c)
		}
		if r.overrides.NewStores, err = env.Paths(r.overrides.NewStores); err != nil {
			return err
		}
		return r.run(c.Context(), env, out)
	}
	return c
}

// findings is everything that a recovery has found.
type findings struct {
	*recovery.Report
	dirs *datadir.Remains
	// isPending is set if an earlier recovery has not ended.
	isPending bool
	// usesTLS is set if the nodes have certificates.
	usesTLS bool
	// newStores has the directories of --new-store, which the start needs too.
	newStores []string
}

func (r *recoverRequest) run(ctx context.Context, env cli.Env, out *cli.Output) error {
	f, err := r.inspect(ctx, env)
	if err != nil {
		return err
	}
	plan := f.describe()
	if err := out.Text(plan.text()); err != nil {
		return err
	}
	if !plan.Needed {
		return out.Print(plan, "")
	}
	lacking := r.lackingFlags(f, &plan)
	if r.dryRun {
		return out.Print(plan, dryRunText(lacking))
	}
	if lacking == nil {
		lacking = r.confirm(env)
	}
	if lacking != nil {
		return errors.Join(out.Print(plan, ""), lacking, errors.New("nothing was changed"))
	}
	if err := f.write(); err != nil {
		return fmt.Errorf("%w\nthe recovery is not complete: fix this, and run the command again", err)
	}
	plan.Prepared = true
	return out.Print(plan, plan.nextText())
}

// inspect reads the directories, and asks the other nodes.
func (r *recoverRequest) inspect(ctx context.Context, env cli.Env) (*findings, error) {
	dirs, err := datadir.Look(datadir.Config{
		Dirs: r.settings.Dirs, StateDir: r.settings.StateDir, Overrides: r.overrides, StoreOf: server.StoreOf, Probe: env.Probe,
	})
	if err != nil {
		return nil, err
	}
	rec := dirs.Record
	if !rec.NodeRoles().HasAny(chain.RoleMaster) {
		return nil, fmt.Errorf("the directories belong to a node with only the role %s, which cannot run a master and may lack the cluster secret: "+
			"leave it running, and run this command on a `catena server` or `catena master`; "+
			"if none is left, see `catena restore --help` if you have a backup, and otherwise `catena export --help`", rec.NodeRoles())
	}
	cfg := r.recoveryConfig(dirs)
	f := &findings{dirs: dirs, isPending: cfg.Earlier != nil, newStores: r.overrides.NewStores}
	if rec.Shared {
		node, err := network.OpenStopped(rec, dirs.Dirs())
		if err != nil {
			return nil, err
		}
		defer node.Endpoint.Close()
		f.usesTLS = node.Credentials != nil
		cfg.Network = &recovery.Network{
			Self: chain.Node{ID: rec.Node, Roles: rec.NodeRoles()}, Map: node.Map, Endpoint: node.Endpoint, Seeds: r.settings.Seeds(),
			LacksCAKey: f.usesTLS && !node.Credentials.CanIssue(),
		}
	}
	var id chain.ID128
	_, _ = rand.Read(id[:]) // never fails
	f.Report, err = recovery.Inspect(ctx, cfg, id, time.Now())
	return f, err
}

func (r *recoverRequest) recoveryConfig(dirs *datadir.Remains) recovery.Config {
	rec := dirs.Record
	cfg := recovery.Config{
		Cluster: rec.Cluster, Feature: rec.FeatureLevel(), Tablets: r.settings.Tablets, DataChains: r.settings.DataChains,
		Coding: rec.RetiredCoding(), Voters: rec.Voters(), Recovery: backup.ReadRecovery(dirfile.OS{}, dirs.Dirs()),
	}
	for _, u := range dirs.Use {
		cfg.Disks = append(cfg.Disks, recovery.Disk{Store: u.Store, FS: server.NewFS(), Dir: u.Path, IsCopy: slices.Contains(dirs.Copies, u.Store)})
	}
	for _, l := range dirs.Lost {
		cfg.Missing = append(cfg.Missing, l.Store.ID)
	}
	plans, err := backup.ReadPlans(dirfile.OS{}, dirs.Dirs())
	if len(plans) > 0 {
		cfg.Earlier = slices.MaxFunc(plans, func(a, b *recovery.Plan) int { return int(a.Orders.AtMs - b.Orders.AtMs) })
	} else if err != nil { // its file is damaged
		cfg.Earlier = &recovery.Plan{}
	}
	return cfg
}

// isNeeded reports whether a start with the same directories and hosts would fail, or would not serve everything.
func (f *findings) isNeeded() bool {
	return f.dirs.Refusal != nil || f.isPending || !f.MastersWork || f.ChainsNeedHelp()
}

// lackingFlags returns an error unless the operator has named everything that is gone, and has accepted any loss.
func (r *recoverRequest) lackingFlags(f *findings, plan *recoveryPlan) error {
	errs := []error{checkGone(f.absentees(), r.gone)}
	if len(plan.Losses) > 0 && !r.acceptLoss {
		errs = append(errs, errors.New("the plan loses data: first bring back every disk that you can; to accept the loss, add --i-accept-data-loss"))
	}
	return errors.Join(errs...)
}

func dryRunText(lacking error) string {
	text := "\nThis was a dry run, so nothing was changed.\n"
	if lacking != nil {
		text += "A real run would stop here:\n  " + strings.ReplaceAll(lacking.Error(), "\n", "\n  ") + "\n"
	}
	return text
}

// confirm asks the operator, unless the command line has --yes.
func (r *recoverRequest) confirm(env cli.Env) error {
	if r.yes || env.Confirm() {
		return nil
	}
	return errors.New("the plan was not confirmed: answer yes, or add --yes")
}

// write prepares the directories, so that their next start carries out the plan.
func (f *findings) write() error {
	o := f.Plan.Orders
	return f.dirs.Recover(o.ID, time.Now(), func(fsys dirfile.FS) error { return backup.WritePlan(fsys, f.dirs.Dirs(), &f.Plan) })
}
