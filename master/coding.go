package master

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"catena/chain"
	"catena/master/state"

	"github.com/prometheus/client_golang/prometheus"
)

// This file enables erasure coding on an operator's request, and reports its status in responses, the log and metrics.

// CodingOrder enables a code.
type CodingOrder struct {
	// Code defaults to the cluster's code, or to chain.DefaultCode if it has none.
	Code chain.Code `json:"code,omitzero"`
	// IsDefault is nil to keep the default class.
	IsDefault *bool `json:"default,omitempty"`
	// MinCoded is zero to keep the bound.
	MinCoded chain.Bound `json:"min_coded,omitempty"`
	// ForBuckets is as in state.SetCoding.
	ForBuckets bool `json:"for_buckets,omitempty"`
	// RaisesFactor raises a factor that is too low for the code, instead of refusing the order. It precedes a conversion of all objects.
	RaisesFactor bool `json:"raises_factor,omitempty"`
	// AcceptHostRisk allows a code that does not survive the loss of every host.
	AcceptHostRisk bool `json:"accept_crowding,omitempty"`
	// AcceptWeaker allows replacing the cluster's code with one that has fewer parity shards.
	AcceptWeaker bool `json:"accept_weaker,omitempty"`
	// DryRun only returns the change. It needs no confirmation.
	DryRun bool `json:"dry_run,omitempty"`
}

// setCoding carries out an order. The preview checks the feature level first, because an unknown command stops a voter of an older release.
func (s *Server) setCoding(ctx context.Context, o CodingOrder) (*state.CodingChange, error) {
	if err := s.checkMajority(); err != nil {
		return nil, err
	}
	st, obs, err := s.plannerInput()
	if err != nil {
		return nil, err
	}
	cmd := state.SetCoding{
		Code: cmp.Or(o.Code, st.Coding.Code, chain.DefaultCode), ForBuckets: o.ForBuckets, IsDefault: *cmp.Or(o.IsDefault, &st.Coding.IsDefault),
		MinCoded: o.MinCoded, Converts: o.RaisesFactor,
	}
	var newFactor uint8
	if o.RaisesFactor && st.Factor <= cmd.Code.M {
		newFactor = state.FactorFor(cmd.Code)
		st = st.Clone()
		st.Factor = newFactor
	}
	change, err := state.PreviewCoding(st, obs, cmd)
	if err != nil {
		return nil, &state.RefusedError{Reason: err.Error()}
	}
	change.NewFactor = newFactor
	if o.DryRun {
		return &change, nil
	}
	if why := change.Weakening(); why != "" && !o.AcceptWeaker {
		return nil, &state.RefusedError{Reason: why + "; set it only for some buckets with `catena coding bucket`, or confirm with --accept-weaker-code"}
	}
	if i := slices.IndexFunc(change.Crowded, state.CrowdedDomain.IsHost); i >= 0 && !o.AcceptHostRisk {
		d := change.Crowded[i]
		return nil, &state.RefusedError{Reason: fmt.Sprintf("host %q would hold %d shards of a file, but %s survives the loss of only %d; "+
			"add hosts, choose a smaller code, or confirm with --accept-host-risk", d.Name, d.Positions, d.Code, d.Code.M)}
	}
	if newFactor > 0 {
		if err := s.SetFactor(ctx, newFactor); err != nil {
			return nil, err
		}
	}
	defer s.wake()
	return &change, s.do(ctx, state.Command{Coding: &cmd})
}

// CodingStatus describes erasure coding in a cluster that has enabled it.
type CodingStatus struct {
	Settings chain.Coding
	// TabletFactor is the number of members that tablets should have, and Voters is state.State.VotersForCoding.
	TabletFactor uint8
	Voters       int
	Groups       []state.GroupStatus
	Crowded      []state.CrowdedDomain
}

// codingStatus returns nil if no code is enabled.
func (s *Server) codingStatus(st *state.State) *CodingStatus {
	if !st.Coding.IsEnabled() {
		return nil
	}
	return &CodingStatus{
		Settings: st.Coding, TabletFactor: st.FactorOf(chain.KindIndex), Voters: st.VotersForCoding(),
		Groups: st.GroupStatus(s.obs.Confirm()), Crowded: st.CrowdedDomains(),
	}
}

// logUnreadableGroups logs when the number of unreadable groups changes from or to zero. It waits for the end of the
// start grace, because stores count as down until a new leader has heard from them.
func (dr *driver) logUnreadableGroups(st *state.State) {
	if !st.Coding.IsEnabled() || !dr.s.obs.IsPastGrace() {
		return
	}
	groups, unreadable := st.GroupStatus(dr.s.obs.Confirm()), 0
	for _, g := range groups {
		if g.Margin() < 0 {
			unreadable++
		}
	}
	switch {
	case unreadable > 0 && !dr.hasUnreadableGroups:
		dr.s.cfg.Logger.Error("coded objects cannot be read until stores return", "unreadable_groups", unreadable, "groups", len(groups))
	case unreadable == 0 && dr.hasUnreadableGroups:
		dr.s.cfg.Logger.Info("all coding groups can be read again", "groups", len(groups))
	}
	dr.hasUnreadableGroups = unreadable > 0
}

// groupGauges collects the gauges that count groups, under the same condition as a clusterGauge. A scrape computes the status only once.
type groupGauges struct {
	s                                  *Server
	all, degraded, unreadable, crowded *prometheus.Desc
}

func (m *metrics) addGroupGauges(s *Server) {
	desc := func(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, nil, nil) }
	m.all = append(m.all, groupGauges{
		s:          s,
		all:        desc("catena_master_groups", "Coding groups in the cluster."),
		degraded:   desc("catena_master_groups_degraded", "Coding groups with a position that is down or is being rebuilt. They take no new objects."),
		unreadable: desc("catena_master_groups_unreadable", "Coding groups with fewer than K complete positions. Their objects cannot be read."),
		crowded: desc("catena_master_groups_crowded", "Coding groups with more than M positions on one disk, or in one of several hosts, racks or zones. "+
			"It counts the level with the most such groups."),
	})
}

// Describe implements prometheus.Collector.
func (g groupGauges) Describe(c chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{g.all, g.degraded, g.unreadable, g.crowded} {
		c <- d
	}
}

// Collect implements prometheus.Collector.
func (g groupGauges) Collect(c chan<- prometheus.Metric) {
	if !g.s.observesCluster() {
		return
	}
	counts := map[*prometheus.Desc]int{g.all: 0, g.degraded: 0, g.unreadable: 0, g.crowded: 0}
	if st := g.s.newest(); st != nil {
		for _, group := range st.GroupStatus(g.s.obs.Confirm()) {
			counts[g.all]++
			if !group.IsComplete() {
				counts[g.degraded]++
			}
			if group.Margin() < 0 {
				counts[g.unreadable]++
			}
		}
		for _, d := range st.CrowdedDomains() {
			counts[g.crowded] = max(counts[g.crowded], d.Groups)
		}
	}
	for desc, n := range counts {
		c <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(n))
	}
}
