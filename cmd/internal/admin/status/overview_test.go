package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

// scene is the status of three hosts with a disk each, and of two chains on all of them.
type scene struct{ adminapi.Status }

func newScene(changes ...func(*scene)) adminapi.Status {
	s := &scene{fixture.OnHosts("h1", "h2", "h3")}
	s.Node, s.Host, s.Chains, s.Tablets, s.VotersWanted, s.VotersReady = "h1", "h1", 2, 2, 3, 3
	for i := range s.Stores {
		s.Stores[i].ID, s.Stores[i].Path, s.Stores[i].Space = chain.StoreID{byte(i + 1)}.String(), "/d", &adminapi.Space{Device: "8:0"}
		s.Nodes[i].Voter = true
	}
	for _, change := range changes {
		change(s)
	}
	return s.Status
}

// shorten leaves some chains with members on the first stores.
func (s *scene) shorten(chains, members int, c adminapi.Chain) {
	for i := range members {
		c.Serving = append(c.Serving, adminapi.Replica{Store: chain.StoreID{byte(i + 1)}})
	}
	c.Recoverable = c.Serving
	s.Below, s.TabletsBelow, s.Trouble = chains, chains, slices.Repeat([]adminapi.Chain{c}, chains)
	if c.Unwritable {
		s.Unwritable = chains
	}
}

func (s *scene) stop(host int) {
	s.Nodes[host].Alive, s.Nodes[host].Error = false, "dial tcp: refused"
	s.Stores[host].State, s.Stores[host].Alive = "absent", false
	s.VotersReady--
}

func (s *scene) loseThirdHost() {
	s.stop(2)
	s.shorten(2, 2, adminapi.Chain{})
}

func (s *scene) code(c adminapi.Coding) {
	c.Groups, c.TabletFactor = 2, 3
	s.Coding = &c
}

// conditions are changes to a healthy status, in the order of their level. advice is a part of the plain text.
var conditions = []struct {
	level            Level
	headline, advice string
	apply            func(*scene)
}{
	{Good, "All files can be read and written, and have three copies.", "working", func(*scene) {}},
	{Good, "and survive the loss of two disks.", "", func(s *scene) { s.code(adminapi.Coding{Margin: 2}) }},
	{Good, "All files can be read, and have", "migrate finish", func(s *scene) { s.Migrations = []adminapi.Migration{{Bucket: "b"}} }},
	{Good, "All files", "--end", func(s *scene) { s.Nodes[1].MaintenanceUntil = time.Now() }},
	{Good, "All files", "plan resume", func(s *scene) { s.Paused = true }},
	{Good, "All files", "stolen disk", func(s *scene) { s.Encryption = &adminapi.Encryption{RootKey: "local:1"} }},
	{Notice, "have three copies", "", func(s *scene) { s.Below, s.Confirming = 1, 1 }},
	{Warning, "Disk h1:/d is nearly full. All files", "Add a disk", func(s *scene) { s.Stores[0].Space.NearlyFull = true }},
	{Warning, "Host h2 cannot write its state", "older copies", func(s *scene) { s.Nodes[1].StateDirError = "read-only" }},
	{Warning, "damaged or unverified", "catena scrub", func(s *scene) { s.Stores[0].Scrub = &adminapi.Scrub{Error: "I/O"} }},
	{Warning, "have one copy", "catena factor 3", func(s *scene) { s.Factor = 1 }},
	{Warning, "have three copies", "all of them fail", func(s *scene) { s.Stores[0].Space.Machine, s.Stores[1].Space.Machine = "m", "m" }},
	{Warning, "have three copies", "Stop no host", func(s *scene) { s.SharingHost = 1 }},
	{Warning, "have three copies", "no witness", func(s *scene) { s.Witness = &adminapi.Witness{Problem: "move it"} }},
	{Warning, "have three copies", "Another history.\n  Next: If its disk was replaced", func(s *scene) { s.Ignored = []adminapi.IgnoredDir{{Path: "/x", Reason: "another history"}} }},
	{Warning, "survive the loss", "not spread widely enough", func(s *scene) { s.code(adminapi.Coding{Margin: 2, Warnings: []string{"too few voters"}}) }},
	{Warning, "delete files early", "--debug-lifecycle-day", func(s *scene) { s.Expiry = &adminapi.Expiry{ShortDaySeconds: 1} }},
	{Warning, "is not complete", "Keep the previous", func(s *scene) { s.Encryption = &adminapi.Encryption{Notes: []string{"keep the previous key"}} }},
	{Warning, "Vault ends soon", "Replace the token", func(s *scene) { s.Encryption = &adminapi.Encryption{TokenWarnings: []string{"today"}} }},
	{Warning, "All files can be read, and", "read-only standby", func(s *scene) {
		s.Replication = &adminapi.ReplicationOverview{Standby: &adminapi.StandbyStatus{State: adminapi.SiteStandby}}
	}},
	{Warning, "some have fewer than three intact copies", "stop no host", func(s *scene) { s.ChunksBelow, s.Below = 1, 1 }},
	{Warning, "some may have fewer copies", "", func(s *scene) { s.Uncounted = 1 }},
	{Warning, "Disk h1:/d has damaged data", "", func(s *scene) { s.Stores[0].Space.Damaged = 1 }},
	{Warning, "own records", "stop no host", func(s *scene) { s.VotersReady = 2 }},
	{Warning, "may be unreadable", "catena fsck", func(s *scene) { s.MissingReads = 1 }},
	{Warning, "survive the loss of one more disk.", "", func(s *scene) { s.code(adminapi.Coding{Degraded: 1, Margin: 1}) }},
	{Warning, "Disk h3:/d is being filled from the others. All files can be read and written, and some have two copies instead of three.", "1.0GiB left, about 5 minutes", func(s *scene) {
		s.shorten(1, 2, adminapi.Chain{Syncing: []adminapi.Replica{{Store: chain.StoreID{3}}}})
		s.Stores[2].Replaces, s.Copies, s.CopySeconds = "old", &adminapi.Copies{Repairs: 1, BytesLeft: 1 << 30}, 300
	}},
	{Warning, "Host h3 is down for maintenance.", "work is done", func(s *scene) { s.loseThirdHost(); s.Nodes[2].MaintenanceUntil = time.Now() }},
	{Warning, "audit webhook", "a on h1: refused; 2 records are waiting", func(s *scene) {
		s.AuditWebhooks = []adminapi.AuditWebhook{{Name: "a", Host: "h1", Error: "refused", Waiting: 2}}
	}},
	{Warning, "has missed records", "3 records lost", func(s *scene) { s.AuditWebhooks = []adminapi.AuditWebhook{{Lost: 3}} }},
	{Warning, "No file can be stored yet", "Start the others", func(s *scene) { s.AwaitedPeers = 4 }},
	{Danger, "Host h3 is down. All files can be read and written, and have two copies instead of three.", "Next: Start Catena", (*scene).loseThirdHost},
	{Danger, "Host h3 is down.", "deletes its data", func(s *scene) { s.loseThirdHost(); s.Nodes[2].Intent = adminapi.ActionRemove }},
	{Danger, "Host h3 is down.", "Next: Keep its disks", func(s *scene) { s.loseThirdHost(); s.Nodes[2].Intent = adminapi.ActionRemove }},
	{Danger, "Host h3 is down. No file can be read", "", func(s *scene) { s.loseThirdHost(); s.Nodes[2].Roles = []string{"s3api"} }},
	{Danger, "Hosts h2 and h3 are down, or cut off from this one. This host cannot tell", "before you recover", func(s *scene) { s.stop(1); s.stop(2); s.Leader = "" }},
	{Danger, "key is unavailable. Reads and writes can fail.", "Vault is sealed", func(s *scene) { s.Encryption = &adminapi.Encryption{Problems: []string{"Vault is sealed"}} }},
	{Danger, "root key is gone", "do not restart", func(s *scene) { s.Encryption = &adminapi.Encryption{MissingFiles: []string{"/key"}} }},
	{Danger, "lost the pairing", "replicate pair", func(s *scene) {
		s.Replication = &adminapi.ReplicationOverview{Source: &adminapi.SourceStatus{NeedsPairing: true}}
	}},
	{Danger, "audit log", "--audit-log", func(s *scene) { s.AuditLogErrors = []string{"full"} }},
	{Danger, "Event target hook", "NEW EVENTS ARE LOST", func(s *scene) {
		s.Events = &adminapi.Events{Targets: []adminapi.Target{{ID: "hook"}}}
		hook := &s.Events.Targets[0]
		hook.Failing, hook.LastError, hook.Fill = true, "dial tcp", 1
	}},
	{Danger, "Disk h2:/d has failed.", "Advice of an earlier release", func(s *scene) { s.Stores[1].State, s.Stores[1].Next = "failed", "advice of an earlier release" }},
	{Danger, "does not respond. Reads and writes can hang", "dmesg", func(s *scene) { s.Stores[0].HangingSince = time.Now() }},
	{Danger, "is failing", "", func(s *scene) { s.Stores[0].Space.Failing = true }},
	{Danger, "Host h1 cannot connect", "firewalls", func(s *scene) { s.Nodes[0].CannotReach = []string{"h2"} }},
	{Danger, "may not survive the loss of one more disk", "", func(s *scene) { s.code(adminapi.Coding{Degraded: 1}) }},
	{Danger, "may not survive the loss of one more disk", "", func(s *scene) { s.code(adminapi.Coding{Margin: 2}); s.shorten(1, 1, adminapi.Chain{}) }},
	{Danger, "Files can be read, but not written. Stored files have only one copy instead of three.", "Do not touch disk h1:/d", func(s *scene) {
		s.shorten(2, 1, adminapi.Chain{Unwritable: true})
		s.Stores[0].OnlyCopy = 2
	}},
	{Danger, "Data was lost. Some files may be unreadable.", "catena lost release", func(s *scene) { s.Forced = []adminapi.Forced{{GivenUp: true, Kept: true}} }},
	{Danger, "Disks h1:/d and h2:/d are full. Files can be read, but uploads can fail.", "", func(s *scene) { s.Full, s.Stores[0].Full, s.Stores[1].Full = 1, true, true }},
	{Danger, "the copies cannot be counted", "stop no host", func(s *scene) { s.Leader, s.Chains = "", 0 }},
	{Danger, "no leader", "catena recover", func(s *scene) { s.Leader = "" }},
	{Danger, "Reads and writes can fail", "", func(s *scene) { s.shorten(1, 2, adminapi.Chain{Unwritable: true}) }},
	{Danger, "Some files cannot be read", `b "k"`, func(s *scene) { s.DamagedObjects = []adminapi.DamagedObject{{Bucket: "b", Key: "k"}} }},
	{Danger, "Some files cannot be read", "Do not delete", func(s *scene) { s.MalformedRows = []adminapi.MalformedRow{{}} }},
	{Danger, "Some files cannot be read", "catena recover", func(s *scene) { s.code(adminapi.Coding{Degraded: 1, Unreadable: 1, Margin: -1}) }},
	{Danger, "was replaced, but may have the last copy", "Use it again", func(s *scene) {
		s.shorten(1, 0, adminapi.Chain{Down: true})
		s.Stores[2].State, s.Stores[2].Next = "replaced", "use it again"
	}},
	{Danger, "No file can be read", "Keep all old disks", func(s *scene) { s.shorten(2, 0, adminapi.Chain{Down: true, Unwritable: true}) }},
	{Danger, "cut off from the cluster. This host cannot tell", "send clients to host h2", func(s *scene) { s.Leader, s.Nodes[1].HasLeader = "", true }},
	{Danger, "being restored. This host cannot tell", "Wait", func(s *scene) { s.Restore = &adminapi.Restore{} }},
}

func TestOneCauseIsOneProblemInPlainWords(t *testing.T) {
	for _, c := range conditions {
		t.Run(c.headline, func(t *testing.T) {
			st := newScene(c.apply)
			o, text := OverviewOf(st), plainText(t, st)
			require.Contains(t, o.Headline(), c.headline)
			require.Equal(t, c.level, o.Level)
			require.LessOrEqual(t, len(o.Problems), 1, text)
			require.True(t, strings.HasPrefix(text, o.Headline()), text)
			require.Contains(t, text, c.advice)
			requirePlainWords(t, text)
		})
	}
}

func TestNoConditionHidesAWorseOne(t *testing.T) {
	const allWorks = "All files can be read and written"
	for i, worse := range conditions {
		alone := OverviewOf(newScene(worse.apply))
		for _, other := range conditions[:i] {
			st := newScene(other.apply, worse.apply)
			both, name := OverviewOf(st), fmt.Sprintf("%q and %q", worse.headline, other.headline)
			require.GreaterOrEqual(t, both.Level, min(worse.level, Warning), name)
			if !isNew(st) && st.Factor > 1 && !isInMaintenance(st.Nodes[2]) { // each of these makes some faults less urgent
				require.GreaterOrEqual(t, both.Level, worse.level, name)
			}
			if len(alone.Problems) > 0 {
				require.NotEmpty(t, both.Problems, name)
			}
			if !strings.Contains(alone.Effect, allWorks) {
				require.NotContains(t, both.Effect, allWorks, name)
			}
		}
	}
}

func TestSeveralCausesEachHaveTheirStep(t *testing.T) {
	st := newScene((*scene).loseThirdHost)
	full := &st.Stores[0]
	st.Full, full.Full, full.Next, full.Remedy = 2, true, "its chains refuse", &adminapi.Remedy{Step: "Make room."}
	require.Equal(t, "Host h3 is down. There is one more problem. Files can be read, but uploads can fail. Stored files have two copies instead of three.", OverviewOf(st).Headline())
	require.Regexp(t, "\n  Next: Start Catena.*\n\nDisk h1:/d is full.\n  Next: Make room.\n", plainText(t, st))
}

func TestTheHeadlineCountsDisksWithTheSameFault(t *testing.T) {
	st := newScene()
	for i := range st.Stores {
		s := &st.Stores[i]
		s.State, s.Next, s.Remedy = "failed", "replace it", &adminapi.Remedy{Step: "Replace it.", Command: s.ID}
	}
	st.AuditLogErrors = []string{"full"}
	require.Contains(t, OverviewOf(st).Headline(), "Disk h1:/d has failed. Two more disks have failed. There is one more problem.")
}

func TestALostHostCanBeGivenUpUnlessFilesNeedIt(t *testing.T) {
	const removal = "catena node remove h3"
	require.Contains(t, plainText(t, newScene((*scene).loseThirdHost)), removal)
	for name, change := range map[string]func(*scene){
		"no leader":   func(s *scene) { s.Leader = "" },
		"only copy":   func(s *scene) { s.Stores[2].OnlyCopy = 1 },
		"unreadable":  func(s *scene) { s.code(adminapi.Coding{Unreadable: 1}) },
		"maintenance": func(s *scene) { s.Nodes[2].MaintenanceUntil = time.Now() },
		"caution": func(s *scene) {
			s.Stores[2].Next, s.Stores[2].Remedy = "keep it", &adminapi.Remedy{Cautions: []string{"Keep it."}}
		},
	} {
		require.NotContains(t, plainText(t, newScene((*scene).loseThirdHost, change)), removal, name)
	}
}

func TestARecoveryIsAdvisedOnlyWhileADiskIsLeft(t *testing.T) {
	for left := range 2 {
		st := newScene(func(s *scene) {
			s.Leader, s.Nodes = "", s.Nodes[:1]
			for i := left; i < len(s.Stores); i++ {
				s.Stores[i].State, s.Stores[i].Alive = "failed", false
			}
		})
		require.Equal(t, left > 0, strings.Contains(plainText(t, st), "catena recover"))
	}
}

func TestALoweredFactorIsRecalledOnceTheDisksAreBack(t *testing.T) {
	st := newScene()
	st.Factor, st.Nodes = 2, nil
	require.Contains(t, plainText(t, st), "catena factor 3")
	st.Stores = st.Stores[:2]
	require.NotContains(t, plainText(t, st), "catena factor 3")
}

func TestNoRoomIsPromisedWhileWritesFail(t *testing.T) {
	st := newScene()
	st.Usable = &adminapi.Usable{Copies: 3, Free: 1 << 30}
	require.Contains(t, plainText(t, st), "Room for about 1.0GiB")
	st.Unwritable = 1
	require.NotContains(t, plainText(t, st), "Room")
}

func TestNamesCannotForgeALineOfTheOverview(t *testing.T) {
	st := newScene((*scene).loseThirdHost)
	st.Nodes[2].Host, st.Stores[0].Path = fixture.Hostile+"\nforged", "\nforged"
	require.NotRegexp(t, "\nforged|\x1b|\r", plainText(t, st))
}

func TestFillIsThatOfDF(t *testing.T) {
	shared := adminapi.Space{Total: 1000, Withheld: 50, Used: 1, Free: 600, Kept: 100, FreeSegments: 40}
	require.Equal(t, adminapi.Fill{Used: 290, Available: 660, Percent: 31}, shared.Fill())
	require.Equal(t, 25, adminapi.Space{Used: 1, Free: 3}.Fill().Percent, "the size is unknown")
	require.Zero(t, adminapi.Space{}.Fill())
}
