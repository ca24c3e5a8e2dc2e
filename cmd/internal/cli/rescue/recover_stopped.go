package rescue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/cli/check"
	"catena/cmd/internal/node/backup"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/node/recovery"
	"catena/cmd/internal/server"
	"catena/objectd/store"
)

// This file has the ways that work on the directories of a stopped server.

// findings is what the directories of a stopped server show.
type findings struct {
	*recovery.Report
	dirs *datadir.Remains
	// isPending is set if an earlier recovery has not ended.
	isPending bool
	// usesTLS is set if the nodes have certificates.
	usesTLS bool
	// newStores has the directories of --new-store, which the start needs too.
	newStores []string
	// isOlderCopy is set if only the operator knows that the directories are behind.
	isOlderCopy bool
	// wereRepaired is set if this run has tried to repair the stores. Damage that is left does not keep a store from opening.
	wereRepaired bool
}

// inspect reads the directories, and asks the other nodes.
func (r *recoverRequest) inspect(ctx context.Context) (*findings, error) {
	dirs, err := datadir.Look(datadir.Config{
		Dirs: r.settings.Dirs, StateDir: r.settings.StateDir, Overrides: r.overrides, StoreOf: server.StoreOf, Probe: r.env.Probe,
	})
	if err != nil {
		return nil, err
	}
	rec := dirs.Record
	if !rec.NodeRoles().HasAny(chain.RoleMaster) {
		return nil, fmt.Errorf("the directories belong to a node with only the role %s, which cannot run a master and may lack the cluster secret: "+
			"leave it running, and run this command on a `catena server` or `catena master`; "+
			"if none is left, give --backup and an empty directory, or without a backup see `catena export --help`", rec.NodeRoles())
	}
	cfg := r.recoveryConfig(dirs)
	f := &findings{dirs: dirs, isPending: cfg.Earlier != nil, newStores: r.overrides.NewStores, wereRepaired: r.taken[recovery.RepairStore]}
	if r.isOlderCopy && !dirs.IsBehind {
		f.isOlderCopy, dirs.IsBehind = true, true
	}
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
	if err == nil && r.isOlderCopy && f.Follows {
		err = errors.New("--older-copy does not apply, because the other hosts work and have everything: repeat the command without it")
	}
	return f, err
}

func (r *recoverRequest) recoveryConfig(dirs *datadir.Remains) recovery.Config {
	rec := dirs.Record
	cfg := recovery.Config{
		Cluster: rec.Cluster, Feature: rec.FeatureLevel(), Tablets: r.settings.Tablets, DataChains: r.settings.DataChains,
		Coding: rec.RetiredCoding(), Voters: rec.Voters(), Recovery: backup.ReadRecovery(dirfile.OS{}, dirs.Dirs()),
	}
	for _, u := range dirs.Use {
		cfg.Disks = append(cfg.Disks, recovery.Disk{
			Store: u.Store, FS: server.NewFS(), Dir: u.Path,
			IsCopy: slices.Contains(dirs.Copies, u.Store), LacksRecords: slices.Contains(r.incomplete, u.Path),
		})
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

func (f *findings) facts() recovery.StoppedFacts {
	isCopy := func(u datadir.Use) bool { return slices.Contains(f.dirs.Copies, u.Store) }
	facts := recovery.StoppedFacts{
		IncompleteStores: len(f.Incomplete), AreCurrent: !slices.ContainsFunc(f.dirs.Unidentified, isCopy),
		CanStart: f.canStart(), IsBehind: f.dirs.IsBehind && !f.isOlderCopy, IsOlderCopy: f.isOlderCopy,
		HasOlderChains: len(f.Effects.Older) > 0, ChainsNeedHelp: f.ChainsNeedHelp(),
	}
	if !f.wereRepaired {
		facts.RepairableStores = len(f.Repairable)
	}
	if len(f.dirs.Unidentified) < len(f.dirs.Use) && !f.isPending {
		facts.DamagedIdentities = len(f.dirs.Unidentified)
	}
	return facts
}

func (f *findings) canStart() bool { return f.dirs.Refusal == nil && f.MastersWork && !f.isPending }

// stoppedStep plans a way for a stopped server.
func (r *recoverRequest) stoppedStep(f *findings, way recovery.Way) *step {
	s := &step{plan: recoveryPlan{Cluster: f.dirs.Record.Cluster, Way: way, Needed: way != recovery.Nothing, Found: f.foundDirs()}}
	p := &s.plan
	switch way {
	case recovery.RepairStore:
		for _, dir := range f.Repairable {
			p.Steps = append(p.Steps, fmt.Sprintf("rebuild the damaged parts of the store in %s from its intact ones", dir))
		}
		s.hasSequel = true
		s.carryOut = func(_ context.Context, p *recoveryPlan) error {
			return r.rebuildStores(p, f.Repairable, false /* salvage */)
		}
	case recovery.Salvage:
		f.describeSalvage(p)
		s.hasSequel = true
		s.carryOut = func(_ context.Context, p *recoveryPlan) error {
			return r.rebuildStores(p, f.Incomplete, true /* salvage */)
		}
	case recovery.RepairIdentity:
		for _, u := range f.dirs.Unidentified {
			p.Steps = append(p.Steps, fmt.Sprintf("write the identity file of %s again, from those of the other directories", u.Path))
		}
		s.hasSequel = true
		s.carryOut = func(context.Context, *recoveryPlan) error { return f.dirs.RebuildIdentities() }
	case recovery.NewHistory:
		f.describeNewHistory(p)
		s.absent, s.carryOut = f.absentees(), f.write
	default:
		p.Found = append(p.Found, f.foundCluster()...)
		p.result = "the server can start with these directories"
		if len(f.Effects.Salvaged) > 0 {
			p.result += ", but its salvaged chains need another step while it runs"
		}
		p.Next = slices.Concat([]string{"start the server, and read `catena status`"}, f.salvageAdvice(),
			[]string{"if the start is refused, run this command with the server's --state-dir"})
	}
	return s
}

// rebuildStores repairs or salvages the stores in some directories. A repair leaves a store that has lost records to a later step.
func (r *recoverRequest) rebuildStores(p *recoveryPlan, dirs []string, salvage bool) error {
	text := &cli.Output{W: r.out.W}
	if r.out.AsJSON {
		text.W = io.Discard // the plan has the reports
	}
	for _, dir := range dirs {
		report, err := r.rebuilder.Rebuild(dir, salvage)
		if errors.Is(err, store.ErrNeedsSalvage) {
			r.incomplete = append(r.incomplete, dir)
			continue
		}
		r.repairs = append(r.repairs, report)
		p.Repairs = r.repairs
		if err := check.PrintRebuild(text, report, err); err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
	}
	r.incomplete = slices.DeleteFunc(r.incomplete, func(dir string) bool { return salvage && slices.Contains(dirs, dir) })
	return nil
}

// write prepares the directories, so that their next start carries out the plan.
func (f *findings) write(_ context.Context, p *recoveryPlan) error {
	err := f.dirs.Recover(p.ID, time.Now(), func(fsys dirfile.FS) error { return backup.WritePlan(fsys, f.dirs.Dirs(), &f.Plan) })
	p.Prepared, p.result = err == nil, fmt.Sprintf("Recovery %s is prepared.", p.ID)
	return err
}
