package master

import (
	"cmp"
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// MaintenanceOrder holds off the replacement of a host's stores and voters, if the host can stop safely.
type MaintenanceOrder struct {
	Host string `json:"host"`
	// For counts from now, also if the host is in maintenance already. 0 ends the maintenance.
	For time.Duration `json:"for,omitempty"`
	// AcceptOutage begins the maintenance even if the stop is not safe.
	AcceptOutage bool `json:"accept_outage,omitempty"`
	// DryRun only checks the stop. It needs no feature level.
	DryRun bool `json:"dry_run,omitempty"`
}

// MaintenanceOutcome describes the cluster without a host. Other hosts in maintenance count as stopped, because they may stop at any time.
type MaintenanceOutcome struct {
	state.StopEffect
	// Voters and Gateways count those of the cluster, and VotersLeft and GatewaysLeft those that would still work.
	Voters, VotersLeft, Gateways, GatewaysLeft int
	// InMaintenance has the other hosts in maintenance, and Absent the remaining ones with a node or store that is down.
	InMaintenance, Absent []string
	// Changed reports whether the order took effect. Left is the remaining time of the host's maintenance afterwards.
	Changed bool
	Left    time.Duration
}

// LosesMajority reports whether the masters could not elect a leader.
func (m *MaintenanceOutcome) LosesMajority() bool { return 2*m.VotersLeft <= m.Voters }

// LosesGateways reports whether the cluster has gateways, and none would work.
func (m *MaintenanceOutcome) LosesGateways() bool { return m.Gateways > 0 && m.GatewaysLeft == 0 }

// IsSafe reports whether all that the host serves stays available without it.
func (m *MaintenanceOutcome) IsSafe() bool {
	return m.Unreadable+m.Unwritable+m.UnreadableGroups == 0 && !m.LosesMajority() && !m.LosesGateways()
}

func (s *Server) maintenanceLeft(st *state.State) map[chain.NodeID]int64 {
	return st.MaintenanceLeft(s.cfg.Wall().UnixMilli())
}

// maintain carries out an order. An unsafe stop is a result, and not an error.
func (s *Server) maintain(ctx context.Context, o MaintenanceOrder) (out *MaintenanceOutcome, err error) {
	level := uint32(chain.FeatureRepair)
	if o.DryRun {
		level = 0
	}
	if err := s.checkFeature(level); err != nil {
		return nil, err
	}
	unlock, err := s.lockProposals(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	defer s.wake()
	cmd := state.Command{Op: newOp(), Maintain: &state.Maintenance{Host: o.Host, FromMs: s.cfg.Wall().UnixMilli(), ForMs: o.For.Milliseconds()}}
	err = s.withLeader(ctx, func(v *voter) error {
		if err := s.barrier(ctx, v); err != nil { // an earlier leader may have let another host stop
			return err
		}
		st := v.fsm.state()
		if err := st.CheckMaintenance(*cmd.Maintain); err != nil {
			return &state.RefusedError{Reason: err.Error()}
		}
		out = s.checkStop(st, v.servers(), o.Host)
		if o.DryRun || o.For > 0 && !out.IsSafe() && !o.AcceptOutage {
			return nil
		}
		out.Changed, out.Left = o.For > 0 || out.Left > 0, o.For
		return s.applyAll(ctx, v, []state.Command{cmd})[0]
	})
	return out, err
}

func (s *Server) checkStop(st *state.State, servers []raft.Server, host string) *MaintenanceOutcome {
	out, left := &MaintenanceOutcome{}, s.maintenanceLeft(st)
	var away []chain.NodeID
	for _, n := range s.nodeStatus(st) {
		isDownHere := func(r *state.Store) bool { return st.OwnerOf(r) == n.ID && r.Stays() && s.obs.Down(r.ID) }
		switch {
		case n.Host == host:
			out.Left, away = time.Duration(left[n.ID]), append(away, n.ID)
		case left[n.ID] > 0:
			out.InMaintenance, away = append(out.InMaintenance, n.Host), append(away, n.ID)
		case !n.Alive || slices.ContainsFunc(st.Stores, isDownHere):
			out.Absent = append(out.Absent, n.Host)
		}
		if n.Roles.HasAny(chain.RoleGateway) {
			out.Gateways++
			if n.Alive && !slices.Contains(away, n.ID) {
				out.GatewaysLeft++
			}
		}
	}
	slices.Sort(out.InMaintenance)
	slices.Sort(out.Absent)
	out.InMaintenance, out.Absent = slices.Compact(out.InMaintenance), slices.Compact(out.Absent)
	out.Voters = voters(servers)
	out.VotersLeft = voters(slices.DeleteFunc(slices.Clone(servers), func(sv raft.Server) bool {
		at := s.seatOf(sv)
		return slices.Contains(away, cmp.Or(at.node, s.cfg.self())) || !s.hasReached(at, s.committedBefore.Load())
	}))
	out.StopEffect = st.EffectOfStop(host, away, s.obs.Confirm())
	return out
}
