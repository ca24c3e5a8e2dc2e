package status

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

// world is what the masters and the nodes report about a cluster. Tests change it, and read the status that follows.
type world struct {
	st    *master.Status
	views *ClusterView
	// voters are those that the next start expects.
	voters []chain.StoreID
	// later has the changes to the merged status, for the facts that Merge does not supply.
	later []func(*adminapi.Status)
}

const gib = 1 << 30

// newServer returns a healthy server with three copies. The first three of its disks, /d0 and so on, have a voter.
func newServer(disks int) *world {
	w := &world{
		st: &master.Status{
			Leader: chain.StoreID{1}, Factor: 3, Chains: 2, Tablets: 1, DataChains: 1, VotersWanted: 3, VotersReady: 3, Feature: chain.NewestFeature, Version: 1,
		},
		views: &ClusterView{Nodes: map[chain.NodeID]*NodeView{{}: {Stores: map[chain.StoreID]StoreView{}}}},
	}
	for i := range disks {
		s := master.StoreStatus{Alive: true, Replicas: 2}
		s.ID, s.State = chain.StoreID{byte(i + 1)}, chain.StoreLive
		role := master.RoleSpare
		if i < 3 {
			role, w.voters = master.RoleFollower, append(w.voters, s.ID)
		}
		w.st.Stores, w.st.Voters = append(w.st.Stores, s), append(w.st.Voters, master.VoterStatus{Store: s.ID, Role: role})
		space := &adminapi.Space{Total: 10 * gib, Used: 5 * gib, Free: 4 * gib, Kept: gib, Device: fmt.Sprint("8:", i)}
		w.views.Nodes[chain.NodeID{}].Stores[s.ID] = StoreView{Path: fmt.Sprint("/d", i), Used: true, Space: space}
	}
	return w
}

// newCluster is like newServer, with each disk on a host of its own: h0 and so on.
func newCluster(hosts int) *world {
	w := newServer(hosts)
	stores := w.views.Nodes[chain.NodeID{}].Stores
	w.views = &ClusterView{Self: chain.NodeID{1}, Nodes: map[chain.NodeID]*NodeView{}, Errs: map[chain.NodeID]error{}}
	for i := range w.st.Stores {
		id, host := w.st.Stores[i].ID, fmt.Sprint("h", i)
		node := chain.Node{ID: id, Host: host, Address: host + ":9002", Roles: chain.AllRoles, Voter: i < 3, Feature: chain.NewestFeature}
		w.st.Nodes = append(w.st.Nodes, master.NodeStatus{Node: node, Alive: true})
		w.st.Stores[i].Node, w.st.Voters[i].Node = id, id
		w.views.Nodes[id] = &NodeView{Stores: map[chain.StoreID]StoreView{id: stores[id]}, Protections: map[string]string{}}
	}
	return w
}

func (w *world) view(i int, change func(*StoreView)) {
	v, node := w.views.store(w.st.Stores[i].ID)
	if node.Stores != nil {
		change(&v)
		node.Stores[w.st.Stores[i].ID] = v
	}
}

func (w *world) space(i int) *adminapi.Space {
	v, _ := w.views.store(w.st.Stores[i].ID)
	return v.Space
}

func (w *world) then(change func(*adminapi.Status)) { w.later = append(w.later, change) }

// lose takes a disk away, as if the start had lacked its directory.
func (w *world) lose(i int) {
	s := &w.st.Stores[i]
	s.Alive, s.State, s.Away = false, chain.StoreFailed, &master.Away{For: time.Hour}
	w.view(i, func(v *StoreView) { v.Used, v.Space = false, nil })
	w.stopVoter(i)
}

func (w *world) stopVoter(i int) {
	if v := &w.st.Voters[i]; v.Role == master.RoleFollower {
		v.Role = master.RoleDead
		w.st.VotersReady--
	}
	if w.st.VotersReady < 2 {
		w.st.Leader = chain.StoreID{}
	}
}

func (w *world) stopHost(i int) {
	w.lose(i)
	n := &w.st.Nodes[i]
	n.Alive, w.views.Errs[n.ID] = false, errors.New("dial tcp: refused")
	delete(w.views.Nodes, n.ID)
}

// fill makes a disk full of objects.
func (w *world) fill(i int) {
	w.st.Stores[i].Full, w.st.Refusing = true, 1
	w.space(i).Used, w.space(i).Free = 9*gib, 0
}

// shorten leaves the tablet with members on some disks.
func (w *world) shorten(disks ...int) *master.ChainStatus {
	var c master.ChainStatus
	c.Config = chain.Config{Chain: 1, Kind: chain.KindIndex, Factor: w.st.Factor, Epoch: chain.Epoch{N: 1}}
	for _, i := range disks {
		c.Config.Serving = append(c.Config.Serving, chain.ReplicaID{Store: w.st.Stores[i].ID, Incarnation: 1})
	}
	c.Down = len(disks) == 0
	w.st.Below, w.st.BelowFactor = []master.ChainStatus{c}, 1
	return &w.st.Below[0]
}

// code gives the cluster one group of a default code.
func (w *world) code(k, m uint8) *state.GroupStatus {
	code := chain.Code{K: k, M: m}
	w.st.Coding = &master.CodingStatus{
		Settings: chain.Coding{Code: code, IsDefault: true, Codes: []chain.Code{code}}, TabletFactor: 3, Voters: 3, Groups: []state.GroupStatus{{ID: 10, Code: code}},
	}
	return &w.st.Coding.Groups[0]
}

// forecast gives the masters a forecast in which the present layout is the best, and has room.
func (w *world) forecast() *state.LayoutAdvice {
	present := state.LayoutForecast{Layout: state.LayoutSpec{Factor: w.st.Factor}, Total: 20 * gib, Free: 5 * gib, Survives: state.Survival{Disks: int(w.st.Factor) - 1}}
	if w.st.Coding != nil {
		present.Layout.Code = w.st.Coding.Settings.Code
	}
	w.st.Layout = &state.LayoutAdvice{Present: present, Best: present}
	return w.st.Layout
}

// status takes the steps of the server.
func (w *world) status() adminapi.Status {
	st := Merge(w.st, w.views, nil)
	AddCapacity(&st, w.st.Layout, w.views)
	for _, change := range w.later {
		change(&st)
	}
	Diagnose(&st, w.st, w.views, w.voters)
	return st
}

func plainText(t *testing.T, st adminapi.Status) string {
	var b strings.Builder
	require.NoError(t, PrintOverview(&b, st))
	return b.String()
}

func verboseText(t *testing.T, st adminapi.Status) string {
	var b strings.Builder
	require.NoError(t, Print(&b, st, false))
	return b.String()
}

var (
	jargon   = regexp.MustCompile(`(?i)\b(stores?|nodes?|chains?|replicas?|tablets?|voters?|chunks?|masters|shards?|dial tcp)\b`)
	commands = regexp.MustCompile("`[^`]*`|(?m:^ +catena .*$)|/store\\b")
)

func requirePlainWords(t *testing.T, text string) {
	t.Helper()
	require.Empty(t, jargon.FindString(commands.ReplaceAllString(text, "")), text)
}

// example is a change to a world, and patterns that its status must and must not have.
type example struct {
	name        string
	change      func(*world)
	want, never string
}

// checkExamples requires want in the plain text, or in the full report if it begins with "verbose: ". Neither may have never.
func checkExamples(t *testing.T, base func() *world, examples []example) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			w := base()
			e.change(w)
			st := w.status()
			plain, verbose := plainText(t, st), verboseText(t, st)
			requirePlainWords(t, plain)
			if want, ok := strings.CutPrefix(e.want, "verbose: "); ok {
				require.Regexp(t, "(?s)"+want, verbose)
			} else {
				require.Regexp(t, "(?s)"+want, plain)
			}
			if e.never != "" {
				require.NotRegexp(t, e.never, verbose)
			}
		})
	}
}
