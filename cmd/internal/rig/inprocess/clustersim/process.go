package clustersim

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport"
	"catena/cmd/internal/node/wiring"
	"catena/cmd/internal/replicate"
	"catena/master"
	"catena/master/raftlog"
	"catena/objectd"
	"catena/objectd/expiry"
	"catena/objectd/gc"
	"catena/objectd/idle"
	"catena/s3api/cluster"
	"catena/s3api/conversion"
)

// Process simulates a server process.
type Process struct {
	*wiring.System

	c     *Cluster
	power *power
	alive atomic.Bool
	// ctx ends with the process.
	ctx    context.Context
	cancel context.CancelFunc
	// used has the disks with which the process was started.
	used []*Disk
	// endpoint listens at address. It is nil outside a Fleet.
	endpoint *transport.Endpoint
	address  string
	// replication and stopReplication are nil unless this is a gateway with a Config.Site.
	replication     *replicate.Service
	stopReplication func()
}

// Alive reports whether the process is still running. Responses count only if Alive is still true
// after them.
func (p *Process) Alive() bool { return p.alive.Load() }

// Context ends when the process is killed or loses its power.
func (p *Process) Context() context.Context { return p.ctx }

// clock implements the clock of the state machines with package time, so that it works in a bubble.
type clock struct {
	began time.Time
	wall  func() time.Time
}

func (c clock) Now() chain.Now {
	// Never return 0, which means "never" in some places.
	return chain.Now{Mono: chain.Instant(time.Since(c.began)) + 1, WallMs: c.wall().UnixMilli()}
}

// SetClock sets the wall clock of the machine to the true time plus an offset.
func (c *Cluster) SetClock(offset time.Duration) { c.clockOffset.Store(int64(offset)) }

func (c *Cluster) wallClock() time.Time { return time.Now().Add(time.Duration(c.clockOffset.Load())) }

func (c *Cluster) start(prepare func(*Process)) (*Process, error) {
	p := &Process{c: c, power: c.power, used: c.Disks()}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.alive.Store(true)
	prepare(p)
	cfg, err := p.wiring()
	if err == nil && c.host != nil {
		cfg.Network, err = c.host.connect(p)
	}
	if err != nil {
		p.cancel()
		return nil, err
	}
	p.System = wiring.New(cfg)
	if err = p.StartMasters(); err == nil {
		err = p.StartStores()
	}
	if err == nil {
		err = p.startEvents()
	}
	if err == nil {
		err = p.startReplication()
	}
	if err != nil {
		return nil, errors.Join(err, p.stop())
	}
	p.StartRemoval()
	return p, nil
}

// wiring returns the configuration of the process, with the disks in place of directories.
func (p *Process) wiring() (wiring.Config, error) {
	c := p.c.cfg
	cfg := wiring.Config{
		Clock: clock{time.Now(), p.c.wallClock}, QuarantineGrace: c.QuarantineGrace, Logger: c.Logger,
		Replaces: map[chain.StoreID]chain.StoreID{}, OnStoreFailed: p.recordFailure, Secrets: clusterSecrets,
		Masters: master.Config{
			Cluster: p.c.id, Tablets: c.Tablets, DataChains: c.DataChains, Factor: c.Factor, Code: c.Code, Limits: c.Limits, Timing: c.Timing, Voters: c.Voters,
			OnVoters: func(ids []chain.StoreID) error { p.withRecord(func() { p.c.voters = ids }); return nil },
		},
		Stores: objectd.Config{SegmentSize: c.SegmentSize},
		Backend: cluster.Config{
			ChunkSize: c.ChunkSize, Inline: c.Inline, CommandTimeout: c.CommandTimeout, WriteTimeout: c.WriteTimeout, Logger: c.Logger,
			Now: p.c.wallClock,
		},
		Removal:    gc.Config{Grace: c.ReleaseGrace, Every: c.ReleaseGrace / 4, Now: p.c.wallClock},
		Expiry:     expiry.Config{Day: c.LifecycleDay, Every: c.LifecycleDay / 4, Now: p.c.wallClock},
		Conversion: conversion.Config{Every: c.ConvertEvery},
	}
	p.withRecord(func() { cfg.Masters.Recorded, cfg.Missing = slices.Clone(p.c.voters), maps.Clone(p.c.missing) })
	cfg.Recovery = p.recovery()
	if c.Rests {
		cfg.Idle = idle.New()
	}
	if c.Witness {
		p.withRecord(func() { cfg.Masters.Witness, cfg.Masters.LogFloor = witness{p}, p.c.logFloor })
	}
	for _, d := range p.used {
		fs, err := raftlog.InDir(d.fault, d.Name+"/raft")
		if err != nil {
			return cfg, fmt.Errorf("disk %s: %w", d.Name, err)
		}
		cfg.Replaces[d.ID] = d.Replaces
		cfg.Masters.Dirs = append(cfg.Masters.Dirs, master.Dir{Store: d.ID, FS: fs})
		cfg.Masters.Stores = append(cfg.Masters.Stores, p.c.newStore(d))
		cfg.Stores.Disks = append(cfg.Stores.Disks, objectd.DiskConfig{ID: d.ID, Incarnation: d.incarnation, FS: d.fault, Dir: d.Name + "/store"})
	}
	return cfg, nil
}

// recovery returns what the machine keeps about restores of the masters.
func (p *Process) recovery() (r wiring.Recovery) {
	p.withRecord(func() { r.Number, r.Backup, r.Orders = p.c.recovery, p.c.backup, p.c.orders })
	r.Save = func(n uint32) error { p.withRecord(func() { p.c.recovery = n }); return nil }
	r.Done = func() error { p.withRecord(func() { p.c.backup, p.c.orders = nil, nil }); return nil }
	return r
}

// recordFailure raises the incarnation with which a failed store returns.
func (p *Process) recordFailure(id chain.StoreID, _ error) {
	for _, d := range p.used {
		if d.ID == id {
			p.withRecord(func() { d.incarnation++ })
		}
	}
}

// stop stops all parts of the process and waits for them.
func (p *Process) stop() error {
	defer p.cancel()
	if p.stopReplication != nil {
		p.stopReplication()
	}
	err := p.Stop()
	if p.endpoint != nil {
		err = errors.Join(err, p.endpoint.Close())
	}
	return err
}

// withRecord runs f while it holds Cluster.mu, which guards what a server keeps in its identity
// files. It does nothing if the process is dead.
func (p *Process) withRecord(f func()) {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	if p.alive.Load() {
		f()
	}
}

// WaitServing waits until the process has a map and the tail of every tablet responds.
func (p *Process) WaitServing(ctx context.Context) error {
	if err := p.WaitMap(ctx); err != nil {
		return err
	}
	return p.poll(ctx, "every tail responds", pace, func() error { return p.AllReady(ctx) })
}

// WaitWriting waits until every tablet and every data chain accepts writes, and every coding group whose stores are all live.
func (p *Process) WaitWriting(ctx context.Context) error {
	if err := p.WaitServing(ctx); err != nil {
		return err
	}
	if err := p.poll(ctx, "every tablet accepts writes", pace, func() error { return p.probeTablets(ctx) }); err != nil {
		return err
	}
	if err := p.poll(ctx, "every data chain accepts writes", pace, func() error { return p.probeDataChains(ctx) }); err != nil {
		return err
	}
	return p.poll(ctx, "every coding group accepts writes", pace, func() error { return p.probeGroups(ctx) })
}

// probeTablets sends each tablet a command without an observed time. The head refuses it, but only after every replica
// has confirmed the head, and Do returns no error. If a disk fails during the first attempt, Do cannot trust the refusal
// of the second one and returns an error.
func (p *Process) probeTablets(ctx context.Context) error {
	for _, t := range p.Map().Tablets {
		cmd := tablet.Command{Action: &tablet.Empty{}}
		_, _ = rand.Read(cmd.Op[:]) // never fails
		cmd.Bucket, cmd.Key = t.FirstKey()
		if _, err := p.Client.Do(ctx, cmd.Owner(), cmd); err != nil {
			return fmt.Errorf("tablet %d: %w", t.ID, err)
		}
	}
	return nil
}

func (p *Process) probeDataChains(ctx context.Context) error {
	for id, cfg := range p.Node.Map().Chains {
		if cfg.Kind != chain.KindData {
			continue
		}
		if err := p.Node.ProbeChain(ctx, id, cfg.Head(), cfg.Epoch); err != nil {
			return err
		}
	}
	return nil
}

// probeGroups skips the groups that lack a store, or are fenced. The cluster takes writes without them.
func (p *Process) probeGroups(ctx context.Context) error {
	m := p.Node.Map()
	isAbsent := func(id chain.ChainID) bool { cfg := m.Chains[id]; return !m.IsLive(cfg.Head().Store) }
	hasGroup := map[chain.Code]bool{}
	for id, cfg := range m.Chains {
		hasGroup[cfg.Shard.Code] = true
		if cfg.Kind != chain.KindCoded || m.Coding.IsLeaving(cfg.Shard.Code) || isAbsent(id) || slices.ContainsFunc(cfg.Siblings(), isAbsent) {
			continue
		}
		if m.Pending[id] || !p.Client.CanCode(cfg.Shard.Code) {
			return fmt.Errorf("group %d is pending, or the gateway avoids it", cfg.Group())
		}
		if err := p.Node.ProbeChain(ctx, id, cfg.Head(), cfg.Epoch); err != nil {
			return err
		}
	}
	for _, code := range m.Coding.InUse() {
		if !hasGroup[code] && len(p.used) >= code.Width() {
			return fmt.Errorf("code %s has no group yet", code)
		}
	}
	return nil
}

// WaitReplicated waits until every chain has all its replicas and the masters have all their
// voters. Then the cluster can survive the loss of any disk.
func (p *Process) WaitReplicated(ctx context.Context) error {
	return p.poll(ctx, "every chain is fully replicated", 10*pace, func() error {
		s := p.Masters.Status()
		if s.Chains == 0 || s.BelowFactor > 0 {
			return fmt.Errorf("%d of %d chains are below their factor; next: %s", s.BelowFactor, s.Chains, s.Plan)
		}
		roles := map[chain.StoreID]string{}
		for _, v := range s.Voters {
			roles[v.Store] = v.Role
		}
		voting := 0
		p.withRecord(func() {
			for _, d := range p.used {
				if role := roles[d.ID]; slices.Contains(p.c.voters, d.ID) && (role == master.RoleLeader || role == master.RoleFollower) {
					voting++
				}
			}
		})
		if want := min(len(p.used), max(master.MaxVoters, s.VotersWanted)); voting < want {
			return fmt.Errorf("%d of %d voters: %+v", voting, want, s.Voters)
		}
		return nil
	})
}

// pace is the interval between cheap checks.
const pace = 10 * time.Millisecond

// poll repeats a check until it succeeds.
func (p *Process) poll(ctx context.Context, what string, every time.Duration, check func() error) error {
	t := time.NewTicker(every)
	defer t.Stop()
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return fmt.Errorf("clustersim: waiting until %s: %w: %w", what, ctx.Err(), err)
		}
	}
}
