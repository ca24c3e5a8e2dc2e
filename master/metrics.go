package master

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/master/state"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the Prometheus collectors. No decision depends on them.
type metrics struct {
	reg     prometheus.Registerer
	all     []prometheus.Collector
	changes *prometheus.CounterVec
	reports *prometheus.CounterVec
	refused prometheus.Counter
	deaths  prometheus.Counter
}

func newMetrics(s *Server) (*metrics, error) {
	m := &metrics{reg: s.cfg.Registerer}
	m.addChainGauges(s)
	m.addTabletGauges(s)
	m.addGroupGauges(s)
	m.addMemberGauges(s)
	m.addCounters()
	if m.reg == nil {
		return m, nil
	}
	for i, c := range m.all {
		if err := m.reg.Register(c); err != nil {
			m.all = m.all[:i]
			m.unregister()
			return nil, fmt.Errorf("master: metrics: %w", err)
		}
	}
	return m, nil
}

// clusterGauge is exported only by nodes that observe the whole cluster. The others would count every store as down.
type clusterGauge struct {
	prometheus.GaugeFunc
	s *Server
}

// Collect implements prometheus.Collector.
func (g clusterGauge) Collect(c chan<- prometheus.Metric) {
	if g.s.observesCluster() {
		g.GaugeFunc.Collect(c)
	}
}

// observesCluster reports whether this process knows the health of all stores. That takes a live voter, unless there is no
// other node.
func (s *Server) observesCluster() bool {
	if s.cfg.Network == nil || len(s.local.live()) > 0 {
		return true
	}
	st := s.newest()
	return st != nil && len(st.Nodes) <= 1
}

// gaugeAdder returns a function that adds a clusterGauge.
func (m *metrics) gaugeAdder(s *Server) func(name, help string, f func() float64) {
	return func(name, help string, f func() float64) {
		m.all = append(m.all, clusterGauge{prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f), s})
	}
}

func (m *metrics) addChainGauges(s *Server) {
	gauge := m.gaugeAdder(s)
	gauge("catena_master_chains_below_factor",
		"Chains without the full number of settled replicas on live stores that have confirmed the newest epoch. "+
			"The joiner of a move is ignored. 1 until a map is known.", s.belowFactor)
	gauge("catena_master_chains", "Chains in the cluster.", func() float64 {
		return s.count(func(st *state.State) int { return len(st.Chains) })
	})
	gauge("catena_master_factor", "The replication factor. If it is 1, the loss of a disk loses the objects on it. 0 until it is known.", func() float64 {
		return s.count(func(st *state.State) int { return int(st.Factor) })
	})
	gauge("catena_master_chains_unwritable", "Chains in which fewer than min_ack members can serve and reach each other, or any is down while there is no leader. They accept no writes; tablets among them serve no reads either.", func() float64 {
		led := s.ledVoter() != nil
		return s.count(func(st *state.State) int {
			return len(st.Unwritable(s.obs.Confirm(), led, state.Partitioned(st, s.obs.Observed(st))))
		})
	})
	gauge("catena_master_chains_full", "Chains that refuse new objects because a member's store is full. See catena_store_free_bytes.", func() float64 {
		return s.count(func(st *state.State) int { return len(st.Refusing(s.obs.Full)) })
	})
	gauge("catena_master_chains_sharing_host", "Chains with two members on one host although there are enough hosts. They stop if that host does.", func() float64 {
		return s.count((*state.State).SharingHost)
	})
	gauge("catena_master_chains_syncing", "Replicas that are being filled before they join their chain.", func() float64 { return s.count(syncing) })
	gauge("catena_master_moves_stopped", "1 between `catena plan stop` and `catena plan resume`. Drains and rebalancing wait, but repairs do not.", func() float64 {
		if st := s.newest(); st != nil && st.Paused {
			return 1
		}
		return 0
	})
}

func (m *metrics) addTabletGauges(s *Server) {
	gauge := m.gaugeAdder(s)
	gauge("catena_master_tablets", "Tablets in the cluster.", func() float64 {
		return s.count(func(st *state.State) int { return len(st.Tablets) })
	})
	gauge("catena_master_tablets_limit", "The number of tablets at which splits stop.", func() float64 {
		return s.count((*state.State).MaxTablets)
	})
	gauge("catena_master_tablets_splitting", "Tablets that are splitting. Requests for the keys being split off wait.", func() float64 {
		return s.count(func(st *state.State) int { return len(st.Splitting()) })
	})
}

func (m *metrics) addMemberGauges(s *Server) {
	gauge := m.gaugeAdder(s)
	gauge("catena_master_storage_hosts", "Hosts with a store that is neither drained nor replaced. With fewer than the factor, chains can stop if one host does.", func() float64 {
		return s.count((*state.State).StorageHosts)
	})
	gauge("catena_master_nodes_absent", "Nodes whose heartbeats do not arrive.", func() float64 {
		return s.count(func(st *state.State) int {
			return len(slices.DeleteFunc(s.nodeStatus(st), func(n NodeStatus) bool { return n.Alive }))
		})
	})
	gauge("catena_master_leader", "1 if a voter of this process is the leader, else 0.", func() float64 {
		if s.leader() == nil {
			return 0
		}
		return 1
	})
	gauge("catena_master_voters", "Live voters in this process.", func() float64 { return float64(len(s.local.live())) })
	gauge("catena_master_voters_missing",
		"Voters that are missing or not ready. One is wanted in each directory, up to three, or five if a code needs them. A voter is ready when it has a vote, "+
			"has all committed entries, and is recorded for the next start. Without a leader no voter is ready.", s.votersMissing)
	gauge("catena_master_voters_sharing_disk",
		"1 if most voters are on one disk, so that its loss stops the masters until they are restored from a backup. "+
			"0 with a single voter or without a leader.", s.votersShareDisk)
	gauge("catena_master_map_version", "Version of the newest published map; 0 before the first one.", func() float64 {
		if cm := s.Map(); cm != nil {
			return float64(cm.Version)
		}
		return 0
	})
}

func (m *metrics) addCounters() {
	counter := func(name, help string) prometheus.CounterOpts { return prometheus.CounterOpts{Name: name, Help: help} }
	m.changes = prometheus.NewCounterVec(counter("catena_master_changes_total",
		"Commands committed by the driver, by kind."), []string{"kind"})
	m.reports = prometheus.NewCounterVec(counter("catena_master_reports_total", "Reports received from replicas, by kind."), []string{"kind"})
	m.refused = prometheus.NewCounter(counter("catena_master_changes_failed_total",
		"Commands of the driver that were refused or whose outcome is unknown."))
	m.deaths = prometheus.NewCounter(counter("catena_master_voter_deaths_total",
		"Voters that died because of an I/O error or a hanging disk."))
	m.all = append(m.all, m.changes, m.reports, m.refused, m.deaths)
}

func (m *metrics) unregister() {
	if m.reg == nil {
		return
	}
	for _, c := range m.all {
		m.reg.Unregister(c)
	}
}

func (m *metrics) change(c state.Command) {
	kind := "store"
	switch {
	case c.Change != nil:
		kind = string(c.Change.Kind)
	case c.Unneeded != nil || c.Discard != nil:
		kind = "discard"
	case c.Node != nil || c.RemoveNode != nil:
		kind = "node"
	case c.AddChains != nil:
		kind = "add_chains"
	case c.AddGroups != nil:
		kind = "add_groups"
	case c.BeginSplit != nil:
		kind = "begin_split"
	case c.FinishSplit != nil:
		kind = "finish_split"
	case c.HandBack != nil:
		kind = "hand_back"
	}
	m.changes.WithLabelValues(kind).Inc()
}

var reportNames = [...]string{"unknown", "in_sync", "settled", "diverged", "unreachable", "behind", "clock", "damaged", "repaired", "joining", "handed_back", "split"}

func (m *metrics) report(k chain.ReportKind) prometheus.Counter {
	if int(k) >= len(reportNames) {
		k = 0
	}
	return m.reports.WithLabelValues(reportNames[k])
}

// count returns f of the newest state, or 0 if there is none.
func (s *Server) count(f func(*state.State) int) float64 {
	st := s.newest()
	if st == nil {
		return 0
	}
	return float64(f(st))
}

// syncing returns the number of replicas that are being filled.
func syncing(st *state.State) (n int) {
	for _, c := range st.Chains {
		n += len(c.Config.Syncing)
	}
	return n
}

// belowFactor returns the number of chains that are not fully replicated.
func (s *Server) belowFactor() float64 {
	st := s.newest()
	if st == nil || s.Map() == nil {
		return 1 // not NaN, which no alert would match, and not 0, which would look healthy
	}
	return float64(len(st.BelowFactor(s.obs.Confirm())))
}
