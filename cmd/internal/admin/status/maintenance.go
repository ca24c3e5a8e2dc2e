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
	add(&out.Risks, m.Unreadable > 0, "%d of its %d chains would have no copy that is known to be complete, so their objects could not be read", m.Unreadable, m.Chains)
	add(&out.Risks, m.Unwritable > 0, "%d of its %d chains would have too few copies to accept writes, and some reads would fail too", m.Unwritable, m.Chains)
	add(&out.Risks, m.UnreadableGroups > 0, "%d of its %d coding groups would have too few shards, so their objects could not be read", m.UnreadableGroups, m.Groups)
	add(&out.Risks, m.LosesMajority(), "only %d of %d voters would run, so the masters would have no leader, and no chain could go on without a lost member", m.VotersLeft, m.Voters)
	add(&out.Risks, m.LosesGateways(), "no gateway would be left to serve S3")
	add(&out.Notes, out.Safe && m.Chains > 0, "reads and writes of its %s continue with fewer copies", phrase.CountOf(m.Chains, "chain"))
	add(&out.Notes, out.Safe && m.Groups > 0, "reads of its %s continue, but they take no new objects", phrase.CountOf(m.Groups, "coding group"))
	add(&out.Notes, m.BareGroups > 0, "one more failure would make objects in %s unreadable until the host is back", phrase.CountOf(m.BareGroups, "coding group"))
	add(&out.Notes, !m.LosesMajority(), "the masters keep a majority, with %d of %d voters", m.VotersLeft, m.Voters)
	for _, other := range m.InMaintenance {
		add(&out.Notes, true, "host %s is in maintenance, so it counts as stopped until %s", other, quoted(endCommand(other)))
	}
	add(&out.Notes, len(m.Absent) > 0, "nodes or stores are already down on %s; see `catena status`", phrase.ShortList(m.Absent))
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
