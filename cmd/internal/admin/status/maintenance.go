package status

import (
	"fmt"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// MaintenanceOf describes the masters' check of a stop.
func MaintenanceOf(host string, m *master.MaintenanceOutcome) adminapi.Maintenance {
	out := adminapi.Maintenance{Host: host, Safe: m.IsSafe(), Risks: []string{}, Notes: []string{}, Changed: m.Changed, Until: endOf(m.Left)}
	add := func(lines *[]string, applies bool, format string, args ...any) {
		if applies {
			*lines = append(*lines, fmt.Sprintf(format, args...))
		}
	}
	add(&out.Risks, m.Unreadable > 0, "some files would have no copy that is known to be complete, so they could not be read")
	add(&out.Risks, m.Unwritable > 0, "too few copies would run to accept all writes, and some reads would fail too")
	add(&out.Risks, m.UnreadableGroups > 0, "some coded files would have too few shards, so they could not be read")
	add(&out.Risks, m.LosesMajority(), "only %d of the %d copies of the cluster's own records would be available, which is no majority, so requests that need its disks would fail", m.VotersLeft, m.Voters)
	add(&out.Risks, m.LosesGateways(), "no server would be left to answer S3 requests")
	add(&out.Notes, out.Safe && m.Chains > 0, "reads and writes continue with fewer copies")
	add(&out.Notes, out.Safe && m.Groups > 0, "coded files stay readable; new ones go to other disks, or get copies for now")
	add(&out.Notes, m.BareGroups > 0, "one more failure would make some files unreadable until the host is back")
	add(&out.Notes, !m.LosesMajority(), "%d of the %d copies of the cluster's own records stay available, which is enough to direct repairs", m.VotersLeft, m.Voters)
	for _, other := range m.InMaintenance {
		add(&out.Notes, true, "host %s is in maintenance, so it counts as stopped until %s", other, quoted(endCommand(other)))
	}
	add(&out.Notes, len(m.Absent) > 0, "servers or disks are already down on %s; see `catena status`", phrase.ShortList(m.Absent))
	return out
}

// endOf returns when a remaining time ends, or zero if there is none.
func endOf(left time.Duration) time.Time {
	if left <= 0 {
		return time.Time{}
	}
	return ToSecond(time.Now().Add(left))
}

func endCommand(host string) string {
	return "catena node maintain " + phrase.ShellQuote(host) + " --end"
}

func isInMaintenance(n adminapi.Node) bool { return !n.MaintenanceUntil.IsZero() }
