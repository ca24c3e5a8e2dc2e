package status

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master/state"
)

// truth is what the generator has done to a world.
type truth struct {
	// causes has the kinds of the faults of each disk, or of its host.
	causes map[string][]Kind
	// isHealthy is set if nothing is away, missing, damaged, full or changing.
	isHealthy bool
}

// randomWorld returns a server or a cluster with up to one fault for each disk, and with the copies and the forecast that follow.
func randomWorld(r *rand.Rand) (*world, truth) {
	disks, isCluster := 3+r.IntN(4), r.IntN(3) == 0
	w, tr := newServer(disks), truth{causes: map[string][]Kind{}, isHealthy: true}
	if isCluster {
		w = newCluster(disks)
	}
	var working, away []int
	for i := range disks {
		s, kind, isAwaited := &w.st.Stores[i], Kind(""), true
		switch fault := r.IntN(24); {
		case fault == 0 && isCluster && i > 0:
			w.stopHost(i)
			kind = kindHostDown
		case fault == 1:
			w.lose(i)
			kind = diskMissing
		case fault == 2:
			w.lose(i)
			s.Away.Broken, kind = true, diskFailed
		case fault == 3:
			w.lose(i)
			w.view(i, func(v *StoreView) { v.Lost.State = datadir.Unmounted })
			kind = diskUnmounted
		case fault == 4:
			w.view(i, func(v *StoreView) { v.Hanging = new(time.Minute) })
			kind = diskSilent
		case fault == 5:
			w.fill(i)
			kind = KindFull
		case fault == 6:
			w.space(i).Damaged, kind = 1, diskDamaged
		case fault == 7:
			w.view(i, func(v *StoreView) { v.Slow = new(time.Minute) })
			kind, isAwaited = diskSlow, false
		case fault == 8:
			w.space(i).DamagedReads, kind, isAwaited = 1, diskHadDamage, false
		case fault == 9:
			w.space(i).Failing, s.Intent, kind, isAwaited = true, chain.IntentDrain, diskFailing, false
		}
		if kind != "" {
			tr.causes[s.ID.String()], tr.isHealthy = []Kind{kind}, tr.isHealthy && !isAwaited
		}
		if s.Alive {
			working = append(working, i)
		} else {
			away, s.Away.WaitLeft = append(away, i), time.Duration(r.IntN(2))*time.Hour
		}
	}
	if disks > 3 && r.IntN(2) == 0 {
		w.code(uint8(disks-2), 2).Down = make([]chain.ChainID, len(away))
	}
	isShort := len(away) > 0 || r.IntN(3) == 0
	if isShort {
		members := working[:min(len(working), r.IntN(2)+1)]
		c := w.shorten(members...)
		if tr.isHealthy = false; len(members) == 1 {
			w.st.Stores[members[0]].OnlyCopy = 1
		}
		if len(working) > 2 && r.IntN(2) == 0 {
			w.st.Stores[working[2]].Replaces, c.Config.Syncing = chain.StoreID{99}, []chain.ReplicaID{{Store: w.st.Stores[working[2]].ID, Incarnation: 1}}
			copies := &adminapi.Copies{Repairs: 1, BytesLeft: gib, Basis: string([]redundancy.Basis{redundancy.Measuring, redundancy.Stalled}[r.IntN(2)])}
			w.then(func(st *adminapi.Status) { st.Copies = copies })
		}
	}
	if w.st.Leader.IsZero() || r.IntN(8) == 0 {
		return w, tr
	}
	l := w.forecast()
	if r.IntN(3) == 0 {
		l.IsBetter, l.Best.Layout.Code, l.Best.Total, l.Best.Survives.Host = true, chain.DefaultCode, 30*gib, isCluster
	}
	if isShort && r.IntN(2) == 0 {
		kinds := []state.ObstacleKind{state.TooFewDisks, state.DiskTooSmall, state.NoRoom, state.NoPlace}
		small := w.st.Stores[working[0]].ID
		l.Present.Obstacle = &state.Obstacle{Kind: kinds[r.IntN(len(kinds))], Store: small, Has: 3, Needs: 4}
		if l.Present.Obstacle.Kind == state.DiskTooSmall && slices.Contains(tr.causes[small.String()], KindFull) {
			delete(tr.causes, small.String()) // that is why it is full
		}
	}
	if w.st.Coding != nil && r.IntN(4) == 0 {
		tr.isHealthy = false
		w.then(func(st *adminapi.Status) { st.Coding.Leaving = &adminapi.Leaving{Codes: []chain.Code{{K: 2, M: 1}}} })
	}
	return w, tr
}

// contradictions has pairs of statements that no status may both make.
var contradictions = [][2]string{
	{`Wait for the repair`, `No repair|repair needs a disk|has stalled|Nothing is repaired|too small|cannot take the missing|only \d+ can take`},
	{`Room for about`, `uploads can fail|writes can fail|not written|too small|works only up to`},
	{`All files can be read`, `cannot be read\.|unreadable|No file can`},
	{`The repair is running`, `repair needs a disk|repair begins|too small|only \d+ can take`},
	{`being filled`, `is missing|are missing|has failed|have failed|is down`},
	{`and survive the loss`, `may not survive|may already make`},
	{`catena layout apply`, `is missing|has failed|too small|Wait until this`},
	{`have three copies`, `copies are not in place`},
}

func TestFindingsOfGeneratedStatuses(t *testing.T) {
	var patterns [][2]*regexp.Regexp
	for _, c := range contradictions {
		patterns = append(patterns, [2]*regexp.Regexp{regexp.MustCompile(c[0]), regexp.MustCompile(c[1])})
	}
	wait, kinds := regexp.MustCompile(`(?i)(^| )wait`), map[Kind]int{}
	seeds := uint64(5000)
	if longtest.Short() {
		seeds = 1000
	}
	for seed := range seeds {
		w, tr := randomWorld(rand.New(rand.NewPCG(seed, 5)))
		sent := w.status()
		wire, err := json.Marshal(sent)
		require.NoError(t, err)
		var st adminapi.Status
		require.NoError(t, json.Unmarshal(wire, &st))
		plain, verbose, o := plainText(t, st), verboseText(t, st), OverviewOf(st)
		name := fmt.Sprintf("seed %d:\n%s", seed, plain)

		require.Equal(t, plainText(t, sent), plain, "the JSON has all")
		require.ElementsMatch(t, st.Findings, slices.Concat(o.Problems, o.Consequences, o.Notes), "the console has all")
		require.Equal(t, tr.isHealthy, CheckAwaited(st, false) == nil, name)
		require.True(t, tr.isHealthy || o.Level > Good, name)
		requirePlainWords(t, plain)
		for _, p := range patterns {
			require.False(t, p[0].MatchString(plain) && p[1].MatchString(plain), "%s beside %s, %s", p[0], p[1], name)
		}

		causes, steps, titles := map[string][]Kind{}, 0, map[string]bool{}
		for _, f := range st.Findings {
			kinds[f.Kind]++
			require.False(t, titles[f.Title], name)
			titles[f.Title] = true
			said := nonEmpty(slices.Concat([]string{f.Title, f.Step, f.Command}, f.Lines)...)
			for _, text := range said {
				require.True(t, strings.Contains(plain, text) && strings.Contains(verbose, text), "%q is missing, %s", text, name)
			}
			if wait.MatchString(strings.Join(said, " ")) {
				require.True(t, f.EndsByItself && presentObstacle(st) == nil, name)
			}
			steps += len(nonEmpty(f.Step))
			if _, isFault := diskFaults[f.Kind]; isFault || f.Kind == kindHostDown {
				for _, id := range f.Stores {
					causes[id] = append(causes[id], f.Kind)
					require.Contains(t, st.Stores[slices.Index(idsOf(st.Stores), id)].Next, f.Step, name)
				}
			}
		}
		require.Equal(t, tr.causes, causes, name)
		require.Equal(t, steps, strings.Count(verbose, "Next: "), "the full report has no steps of its own")
		require.Equal(t, presentObstacle(st) != nil, hasKind(st.Findings, kindObstacle), name)

		st.Findings, st.Layout = nil, nil // as from release 0.4
		earlier := plainText(t, st)
		require.Equal(t, tr.isHealthy, CheckAwaited(st, false) == nil, name)
		for _, s := range filter(st.Stores, func(s adminapi.Store) bool { return s.Remedy != nil && tr.causes[s.ID] != nil }) {
			for _, text := range append(s.Remedy.Cautions, s.Remedy.Step) {
				require.Contains(t, earlier, text, name)
			}
		}
	}
	for _, kind := range []Kind{kindObstacle, kindHostDown, kindLastCopy, KindMoving, "copies_missing", "host_loss", "better_layout", "recovery"} {
		require.NotZero(t, kinds[kind], "no status had %s", kind)
	}
}
