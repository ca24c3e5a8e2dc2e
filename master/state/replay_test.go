package state

import (
	"compress/gzip"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

var (
	recordLogs  = flag.String("record-logs", "", "write the logs of this tree to a new `file`, testdata/logs-RELEASE.json.gz")
	recordLevel = flag.Uint("record-level", 0, "feature level of the recorded logs")
)

// recordedLog is a log of the masters, with the results that it had in the release that wrote it.
type recordedLog struct {
	Entries  []json.RawMessage `json:"entries"`
	Refused  []bool            `json:"refused"`
	Snapshot string            `json:"snapshot"`
}

// TestLogsOfReleasesReplayAlike guards the rules of Apply. Every start replays the log, and the replicas have already acted on the
// configurations that it gave. If a rule refuses an old command, the masters fall behind the replicas for good.
func TestLogsOfReleasesReplayAlike(t *testing.T) {
	names, err := filepath.Glob("testdata/logs-*.json.gz")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		for i, log := range readLogs(t, name) {
			t.Run(fmt.Sprint(filepath.Base(name), "/", i), func(t *testing.T) {
				st := &State{}
				for j, entry := range log.Entries {
					cmds, err := Decode(entry)
					require.NoError(t, err)
					refusal := st.Apply(uint64(j+1), cmds[0]).Refused
					require.Equal(t, log.Refused[j], refusal != "", "entry %d: %s: %s", j+1, cmds[0], refusal)
				}
				require.NoError(t, st.Check())
				want, err := DecodeSnapshot([]byte(log.Snapshot))
				require.NoError(t, err)
				require.Equal(t, published(t, want), published(t, st))
			})
		}
	}
}

// published returns the map of a state. It omits recoverable replicas on replaced stores, which the first release forgot later.
func published(t *testing.T, st *State) string {
	m := st.Map()
	for id, c := range m.Chains {
		c.Recoverable = slices.DeleteFunc(c.Recoverable, func(r chain.ReplicaID) bool { return st.Store(r.Store).State == chain.StoreReplaced })
		m.Chains[id] = c
	}
	b, err := json.MarshalIndent(m, "", " ")
	require.NoError(t, err)
	return string(b)
}

func readLogs(t *testing.T, name string) (logs []recordedLog) {
	f, err := os.Open(name)
	require.NoError(t, err)
	defer f.Close()
	r, err := gzip.NewReader(f)
	require.NoError(t, err)
	require.NoError(t, json.NewDecoder(r).Decode(&logs))
	return logs
}

// TestRecordLogs writes the sample of a release. Copy this file into the release's tree, and run it there.
func TestRecordLogs(t *testing.T) {
	var logs []recordedLog
	for seed := range uint64(24) {
		logs = append(logs, recordLog(t, seed))
	}
	if *recordLogs == "" {
		return
	}
	f, err := os.OpenFile(*recordLogs, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	require.NoError(t, err)
	w := gzip.NewWriter(f)
	require.NoError(t, json.NewEncoder(w).Encode(logs))
	require.NoError(t, w.Close())
	require.NoError(t, f.Close())
}

// logRecorder lets the planner run a cluster whose stores fail, return and are replaced at random.
type logRecorder struct {
	t   *testing.T
	rnd *rand.Rand
	st  State
	obs Observed
	log recordedLog
}

func recordLog(t *testing.T, seed uint64) recordedLog {
	r := &logRecorder{t: t, rnd: rand.New(rand.NewPCG(seed, 0)), obs: Observed{Stores: map[chain.StoreID]Health{}, Limits: DefaultLimits()}}
	init := &Init{Cluster: chain.ClusterID{1}, Tablets: 1, DataChains: 1 + r.rnd.IntN(2), Feature: uint32(*recordLevel)}
	for range 1 + seed%6 {
		init.Stores = append(init.Stores, r.newStore())
	}
	r.apply(Command{Init: init})
	var late []Command
	for range 60 {
		r.obs.Now = r.obs.Now.Add(r.rnd.Int64N(700) * chain.Second)
		r.disturb()
		r.report()
		cmds := Next(&r.st, r.obs)
		n := max(len(cmds)-r.rnd.IntN(4)/3, 0) // sometimes a command arrives after the next plan
		for _, cmd := range slices.Concat(cmds[:n], late) {
			r.apply(cmd)
		}
		late = cmds[n:]
	}
	snapshot, err := r.st.EncodeSnapshot()
	require.NoError(t, err)
	r.log.Snapshot = string(snapshot)
	return r.log
}

func (r *logRecorder) newStore() NewStore {
	n := len(r.obs.Stores) + 1
	s := NewStore{ID: chain.StoreID{byte(n)}, Domain: [4]string{"", "", fmt.Sprint("h", n/3), fmt.Sprint("d", n)}, Incarnation: 1}
	r.obs.Stores[s.ID] = Health{Alive: true, Since: r.obs.Now, Incarnation: 1}
	return s
}

func (r *logRecorder) apply(cmd Command) {
	index := len(r.log.Entries) + 1
	cmd.Op = chain.OpID{1, byte(index >> 8), byte(index)}
	entry, err := Encode([]Command{cmd})
	require.NoError(r.t, err)
	r.log.Entries = append(r.log.Entries, entry)
	r.log.Refused = append(r.log.Refused, r.st.Apply(uint64(index), cmd).Err() != nil)
	require.NoError(r.t, r.st.Check())
}

func (r *logRecorder) disturb() {
	s := r.st.Stores[r.rnd.IntN(len(r.st.Stores))]
	h := r.obs.Stores[s.ID]
	switch n := r.rnd.IntN(16); {
	case s.State == chain.StoreReplaced:
	case n < 4:
		r.obs.Stores[s.ID] = Health{Broken: n == 0, Since: r.obs.Now, Incarnation: h.Incarnation}
	case n < 10 && !h.Alive:
		r.obs.Stores[s.ID] = Health{Alive: true, Since: r.obs.Now, Incarnation: h.Incarnation + 1}
	case n == 10 && !h.Alive:
		r.obs.Offers = append(r.obs.Offers, Offer{Store: r.newStore(), Replaces: s.ID})
	case n == 11 && len(r.st.Stores) < 7:
		r.obs.Offers = append(r.obs.Offers, Offer{Store: r.newStore()})
	case n == 12:
		r.apply(Command{Factor: &SetFactor{Expect: r.st.Factor, Factor: uint8(1 + r.rnd.IntN(3))}})
	}
	isUp := func(m chain.ReplicaID) bool { return r.obs.up(&r.st, m.Store) }
	for _, c := range slices.Clone(r.st.Chains) {
		i := slices.IndexFunc(c.Former, func(f Former) bool { return isUp(f.Replica) })
		if i >= 0 && !slices.ContainsFunc(c.Config.Recoverable, isUp) {
			r.apply(Command{Change: &ChangeChain{
				Chain: c.Config.Chain, Expect: c.Config.Epoch, Kind: ChangeForce, Replicas: []chain.ReplicaID{c.Former[i].Replica}, Reason: "lost",
			}})
		}
	}
}

func (r *logRecorder) report() {
	r.obs.Reports = nil
	for _, c := range r.st.Chains {
		cfg := &c.Config
		add := func(kind chain.ReportKind, about chain.ReplicaID) {
			r.obs.Reports = append(r.obs.Reports, chain.Report{Kind: kind, Chain: cfg.Chain, Epoch: cfg.Epoch, From: cfg.Tail(), Replica: about})
		}
		add(chain.ReportSettled, cfg.Tail())
		for _, joiner := range cfg.Syncing {
			add([]chain.ReportKind{chain.ReportInSync, chain.ReportDiverged}[r.rnd.IntN(10)/9], joiner)
		}
	}
}
