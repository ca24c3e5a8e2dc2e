package status

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master"
)

func remedyText(r adminapi.Remedy) string { return r.Step + " " + strings.Join(r.Cautions, " ") }

func TestARemedyKeepsWhatTheFullAdviceKeeps(t *testing.T) {
	all := []fact{
		awaited, broken, complete, damaged, denied, drained, full, gone, hidden, hung, facts(leaderless, whyKeep("wait")), nodeDown, otherFolder, otherStore, rebuilt,
		removed, starved, used, damagedElsewhere, liveStore, onlyCopy(1), givenUpWrites(1), keptReplicas(1), stuck("all is down"), whyKeep("wait"),
		lostAs(datadir.Missing), lostAs(datadir.Dead), lostAs(datadir.Damaged), lostAs(datadir.Unmounted), lostAs(datadir.OtherCluster),
	}
	keeps := regexp.MustCompile(`(?i)do not (empty|remove)|keep (it|the)|delete none`)
	random, replaced := rand.New(rand.NewPCG(1, 2)), 0
	for range 5000 {
		a := absent()
		for range random.IntN(5) {
			all[random.IntN(len(all))](a)
		}
		advice, r := absentAdvice.first(a), *a.remedy()
		if keeps.MatchString(advice) {
			require.Regexp(t, keeps, remedyText(r), advice)
			require.Empty(t, r.Action, advice)
		}
		for _, warning := range []string{"first copy its directory", "catena export", "/proc/PID/fd"} {
			if strings.Contains(advice, warning) && (a.hasOnlyCopy() || warning != "/proc/PID/fd") {
				require.Contains(t, remedyText(r), warning)
			}
		}
		if r.Action == ActionReplace {
			replaced++
			require.Regexp(t, "store replace|is filled from", advice)
		}
	}
	require.NotZero(t, replaced)
}

func TestRemediesOfADiskInUse(t *testing.T) {
	for want, change := range map[string]func(*subject){
		"access to /d1":           func(s *subject) { s.api.Inaccessible = true },
		"goes on without it":      func(s *subject) { s.api.HangingSince = time.Now() },
		"frozen file system":      func(s *subject) { s.api.HangingSince, s.node.Awaited = time.Now(), true },
		"Add a disk":              func(s *subject) { s.api.Space.Failing = true },
		"Wait until its files":    func(s *subject) { s.api.Space.Failing, s.api.Intent, s.api.Replicas = true, "drain", 1 },
		"Remove the disk":         func(s *subject) { s.api.Space.Failing, s.api.Intent = true, "drain" },
		"cannot do without it":    func(s *subject) { s.api.SlowSince, s.store.OnlyCopy = time.Now(), 1 },
		"replace any directory":   func(s *subject) { s.api.Space.Damaged = 1 },
		"Remove no other working": func(s *subject) { s.api.Space.DamagedReads = 1 },
	} {
		d := &adviser{
			st:    &master.Status{Leader: chain.StoreID{1}, Factor: 3, Stores: []master.StoreStatus{{Alive: true}}},
			views: &ClusterView{}, stores: []adminapi.Store{{Path: "/d1", Alive: true, Space: &adminapi.Space{Free: 1}}},
		}
		s := d.subject(&replacements{st: d.st, stores: d.stores, next: -1}, 0)
		change(s)
		s.api.Next = storeAdvice.all(s)
		require.Contains(t, remedyText(*s.remedy()), want)
		require.NotRegexp(t, jargon, remedyText(*s.remedy()))
	}
}

func TestAFullDiskAsksForDeletesLast(t *testing.T) {
	s := &adminapi.Store{Space: &adminapi.Space{Total: 1 << 30, Kept: minReserve}}
	for want, f := range map[string]fullness{
		"df -i": {lacksInodes: true}, "Look again": {freeing: true}, "freed enough": {releasing: 1 << 30},
		"drained disk": {drainedWithRoom: s}, "Other files take": {others: 1 << 29}, "frees nothing": {hasNoObjects: true},
	} {
		require.Contains(t, fullRemedy(s, f).Step, want)
		require.NotContains(t, fullRemedy(s, f).Step, "delete files")
	}
	require.Regexp(t, "delete files.*release-grace.*versions", remedyText(fullRemedy(s, fullness{hasNetwork: true, allowsVersions: true})))
}
