package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/cli/operate"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/recovery"
)

// This file has the ways that a running server carries out.

// recordedReason is the reason that the masters keep for each chain. They add who has asked, and when.
const recordedReason = "catena recover"

// runningServer is what a running server has reported.
type runningServer struct {
	status adminapi.Status
	// lost is zero unless the masters have a leader.
	lost adminapi.Lost
}

// call sends one request to the running server.
func call[In, Out any](ctx context.Context, admin *cli.AdminFlags, op adminapi.Operation[In, Out], in In) (out Out, err error) {
	err = admin.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		out, err = op.Call(ctx, cl, in)
		return err
	})
	return out, err
}

// ask returns what the server knows. dir is one of its directories, or empty.
func (r *recoverRequest) ask(ctx context.Context, dir string) (s *runningServer, err error) {
	if _, err := r.admin.Client(); err != nil && r.admin.Dir == "" {
		r.admin.Dir = dir // it has the keys
	}
	s = &runningServer{}
	if s.status, err = call(ctx, r.admin, adminapi.OpStatus, nil); err != nil {
		return nil, err
	}
	if dir != "" {
		if record, ok := datadir.Peek([]string{dir}); ok && record.Cluster.String() != s.status.Cluster {
			return nil, errors.New("the admin listener belongs to another cluster: name the right one with --admin")
		}
	}
	if s.status.Restore == nil && s.status.Leader != "" {
		s.lost, err = call(ctx, r.admin, adminapi.OpLost, nil)
	}
	return s, err
}

func (s *runningServer) facts() *recovery.RunningFacts {
	st := s.status
	f := &recovery.RunningFacts{
		IsRestoring: st.Restore != nil, HasLeader: st.Leader != "", KnowsChains: status.KnowsCluster(st) && status.KnowsChains(st),
		RestartableChains: len(s.lost.Chains) + len(s.lost.Older), OtherDownChains: s.countOtherDown(),
	}
	if f.IsRestoring {
		f.AwaitedStores = len(st.Restore.Awaited)
	}
	return f
}

// countOtherDown returns the number of chains that are down, but neither lost nor left with an older replica. Coding groups do not
// count, because one that never took a write cannot be read without its disks, and yet is not lost.
func (s *runningServer) countOtherDown() (n int) {
	isOffered := map[chain.ChainID]bool{}
	for _, c := range s.lost.Chains {
		isOffered[c.Chain] = true
	}
	for _, c := range s.lost.Older {
		isOffered[c.Chain] = true
	}
	for _, c := range s.status.Trouble {
		if c.Down && !status.IsPosition(c) && !isOffered[c.ID] {
			n++
		}
	}
	return n
}

// runningStep plans a way for a running server.
func (r *recoverRequest) runningStep(srv *runningServer, way recovery.Way) *step {
	cluster, _ := chain.ParseID128(srv.status.Cluster) // zero while the server does not know it
	s := &step{plan: recoveryPlan{Cluster: cluster, Way: way, Needed: way != recovery.Nothing, Found: srv.found()}}
	p := &s.plan
	switch way {
	case recovery.RestartChains:
		r.planRestart(srv, s)
	case recovery.GiveUpAwaited:
		r.planGiveUp(srv.status.Restore, s)
	case recovery.Heal:
		p.Steps = []string{"write the lost objects again, with the chunks from " + strings.Join(r.settings.Dirs, ", ") + " that match their checksums",
			"change nothing in these directories, and take no rows from them: objects that have lost their names do not return"}
		s.carryOut = r.heal
		if advice := srv.writesAdvice(); advice != nil {
			s.obstacle = errors.New("healing writes the objects again, but " + advice[0])
		}
	case recovery.ReturnDisk:
		s.obstacle = errors.New("the cluster still waits for disks: put this one back at its place, and restart its server; " +
			"if a recovery has already gone on without it, first run this command without --found")
	case recovery.StopServer:
		s.obstacle = errors.New("the masters have no leader, so the running server cannot recover: bring back the hosts and disks that you can, " +
			"and check with `catena status` on the other hosts that they are not just cut off; " +
			"if they are lost for good, stop this server, and run `catena recover DIR...` with its directories")
	case recovery.Unknown:
		s.obstacle = errors.New("the server cannot tell yet what is lost: repeat the command in a minute; `catena status --verbose` says what it waits for")
	default:
		p.result, p.Next = "the masters know of no lost chain or coding group", append(srv.writesAdvice(), "read `catena status`")
		if len(srv.lost.GivenUp) > 0 || srv.lost.WasForced {
			p.Next = append(p.Next, lostAdvice)
		}
	}
	return s
}

func (s *runningServer) found() []string {
	lines := []string{fmt.Sprintf("the server of cluster %.8s runs", s.status.Cluster)}
	if s.status.Leader != "" {
		lines[0] += ", and its masters work"
	}
	for _, store := range s.lost.Stores {
		lines = append(lines, operate.DescribeStore(&store))
	}
	return lines
}

// writesAdvice returns how writes go on, or nil if no chain refuses them.
func (s *runningServer) writesAdvice() []string {
	if !status.RefusesWrites(s.status) {
		return nil
	}
	return []string{"writes need enough disks for their copies: mount an empty disk at the path of each lost one, or join new hosts; " +
		"to take writes with one copy meanwhile, stop the server, and run `catena recover DIR...`"}
}

func (r *recoverRequest) planRestart(srv *runningServer, s *step) {
	p, lost := &s.plan, &srv.lost
	for _, store := range lost.Stores {
		if store.State == "live" {
			continue
		}
		a := absentee{id: store.ID.String(), name: store.Path}
		if status.HasSeveralNodes(srv.status) { // hosts may have the same paths
			a.name = store.Host
		}
		if !store.AwaitedUntil.IsZero() {
			a.why = fmt.Sprintf("store %.8s has not been away for long, so the masters wait for it until %s", store.ID, store.AwaitedUntil.Format(time.RFC3339))
		}
		if store.Obstacle != "" {
			s.obstacle = errors.Join(s.obstacle, fmt.Errorf("store %.8s may return with its data; %s", store.ID, store.Obstacle))
		}
		s.absent = append(s.absent, a)
	}
	s.absent = append(s.absent, srv.otherAbsentees()...)
	for _, c := range lost.Older {
		p.OlderChains = append(p.OlderChains, c.Chain)
	}
	for _, c := range lost.Chains {
		p.LostChains = append(p.LostChains, c.Chain)
	}
	p.Steps = append(chainSteps(len(lost.Older), len(lost.Chains)), "keep the server running, and its history: a disk that returns can be used again")
	if len(lost.Older) > 0 {
		p.Steps = append(p.Steps, "overwrite the newer replicas of these chains if their disks return, so copy or export such a disk first")
		p.Losses = append(p.Losses, olderChainsLoss(len(lost.Older)))
	}
	if slices.ContainsFunc(lost.Older, func(c adminapi.OlderChain) bool { return c.System }) {
		p.Losses = append(p.Losses, status.RevocationWarning)
	}
	for line := range strings.Lines(operate.DescribeChains("lost", lost.Chains, lost.KnowsBuckets)) {
		p.Losses = append(p.Losses, strings.TrimSpace(strings.TrimPrefix(line, "lost:")))
	}
	if n := srv.countOtherDown(); n > 0 {
		p.Unknown = []string{fmt.Sprintf("nothing is known yet about %s that also cannot be read, so repeat the command afterwards", phrase.CountOf(n, "chain"))}
	}
	p.Next = append(srv.writesAdvice(), lostAdvice)
	if len(lost.Older) > 0 {
		p.Next = append(p.Next, "run `catena fsck`, which also finds damaged objects")
	}
	s.carryOut = func(ctx context.Context, p *recoveryPlan) error { return r.restartChains(ctx, lost, p) }
}

// otherAbsentees returns all stores that are away. The operator may name them, even if no chain of the plan depends on them.
func (s *runningServer) otherAbsentees() (all []absentee) {
	for _, store := range s.status.Stores {
		if !store.Serves() {
			all = append(all, absentee{id: store.ID, node: store.Node, name: store.Path}, absentee{id: store.ID, name: store.Host})
		}
	}
	return all
}

// restartChains sends the orders of a plan. The masters refuse one if its chain has changed since the plan was made.
func (r *recoverRequest) restartChains(ctx context.Context, lost *adminapi.Lost, p *recoveryPlan) error {
	for _, c := range lost.Older {
		in := adminapi.ForceRequest{Chain: c.Chain, Epoch: c.Epoch, Replica: c.Replica, WithoutNewer: true, Reason: recordedReason, AcceptDataLoss: r.acceptLoss}
		if _, err := call(ctx, r.admin, adminapi.OpForce, in); err != nil {
			return fmt.Errorf("chain %d: %w", c.Chain, err)
		}
	}
	for chains := range slices.Chunk(p.LostChains, maxChainsInRequest) {
		// The operator has named each store that the masters still wait for.
		in := adminapi.AcceptLossRequest{Chains: chains, WithoutWaiting: true, Reason: recordedReason, AcceptDataLoss: r.acceptLoss}
		if _, err := call(ctx, r.admin, adminapi.OpAcceptLoss, in); err != nil {
			return err
		}
	}
	p.Done, p.result = true, "The chains start again."
	return nil
}

// maxChainsInRequest keeps a request below adminapi.DefaultMaxBody.
const maxChainsInRequest = 1000

func (r *recoverRequest) planGiveUp(restore *adminapi.Restore, s *step) {
	p, in := &s.plan, adminapi.GiveUpRequest{AcceptDataLoss: r.acceptLoss}
	for _, a := range restore.Awaited {
		why := fmt.Sprintf("the restore of the masters waits for store %.8s on %s: %s", a.Store, cmp.Or(a.Host, "an unknown host"), a.Reason)
		p.Found = append(p.Found, why)
		s.absent = append(s.absent, absentee{id: a.Store, node: a.Node, name: a.Host, why: why})
		id, err := chain.ParseID128(a.Store)
		in.Stores, s.obstacle = append(in.Stores, id), errors.Join(s.obstacle, err)
	}
	p.Steps = []string{fmt.Sprintf("let the restore go on without %s; one that returns is overwritten, so copy its directory first", phrase.CountOf(len(in.Stores), "store"))}
	p.Losses = []string{"the writes that only these stores have; there are none if each chain has another member that served until the masters were lost"}
	p.Next = []string{"read `catena status`, and repeat this command if some files cannot be read"}
	s.carryOut = func(ctx context.Context, p *recoveryPlan) error {
		_, err := call(ctx, r.admin, adminapi.OpGiveUp, in)
		p.Done, p.result = err == nil, "The restore goes on."
		return err
	}
}

// heal starts a job on the server, and follows it to its end.
func (r *recoverRequest) heal(ctx context.Context, p *recoveryPlan) error {
	var in adminapi.HealRequest
	for _, dir := range r.settings.Dirs {
		path, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		in.Dirs = append(in.Dirs, path)
	}
	progress := cli.NewProgress(r.env)
	defer progress.Clear()
	for p.Heal == nil || !p.Heal.Done {
		h, err := call(ctx, r.admin, adminapi.OpHeal, in)
		if err != nil {
			return err
		}
		in, p.Heal = adminapi.HealRequest{Job: h.Job}, &h
		if !h.Done { // the number of objects that are still lost is known only at the end
			progress.Show(phrase.CountOf(h.Healed, "object") + " healed so far")
		}
	}
	healed := phrase.CountOf(p.Heal.Healed, "object")
	switch {
	case p.Heal.Error != "" && p.Heal.Healed > 0:
		return fmt.Errorf("healed %s, and then failed: %s", healed, p.Heal.Error)
	case p.Heal.Error != "":
		return errors.New(p.Heal.Error)
	case p.Heal.StillLost > 0:
		p.Next = []string{"keep these disks: a coded object may need shards from several, so give all that you have found at once; `catena lost` lists what is left"}
	}
	p.Done, p.result = true, fmt.Sprintf("Healed: %s. Still lost: %d.", healed, p.Heal.StillLost)
	p.Next = append(p.Next, "objects that have lost their names are not counted: before you empty the disks, stop the server, "+
		"and run `catena export --given-up` with them AND the server's directories")
	return nil
}
