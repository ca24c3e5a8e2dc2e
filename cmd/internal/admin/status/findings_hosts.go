package status

import (
	"cmp"
	"fmt"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// This file finds the hosts and links that are at fault. The disks and the voter of a host that is down are no findings of their own.

const seeDetails = "If this lasts, `catena status --verbose` says why."

// whyUnknown returns the finding of a node that does not know the state of the cluster.
func whyUnknown(st adminapi.Status) Finding {
	if st.Restore == nil {
		return Finding{
			Kind: "cut_off", Level: Danger, IsAwaited: true, Title: "This host is cut off from the cluster.",
			Step: fmt.Sprintf("Check the network and the firewalls. Meanwhile, send clients to host %s, and run `catena status` there.", nodeWithLeader(st).Host),
		}
	}
	f := Finding{Kind: "restoring", Level: Danger, IsAwaited: true, EndsByItself: true, Title: "The cluster is being restored.", Step: "Wait while it asks the disks what they have."}
	if st.Restore.Error != "" {
		f.Lines = append(f.Lines, "The last attempt has failed, and is repeated: "+st.Restore.Error)
		f.Step, f.EndsByItself = "If this lasts, remove the cause.", false
	}
	for _, a := range st.Restore.Awaited {
		f.Lines = append(f.Lines, fmt.Sprintf("It needs disk %.8s on %s, which may have newer writes.", a.Store, cmp.Or(a.Host, "an unknown host")))
		f.Details = append(f.Details, fmt.Sprintf("Store %.8s is in %s: %s.", a.Store, phrase.CountOf(a.Chains, "chain"), a.Reason))
		f.Step, f.EndsByItself = "Start Catena with these disks. Only if they are lost for good, run `catena recover`.", false
	}
	return f
}

// hostFault returns what is wrong with a node, and the step that ends it. The fault is zero if nothing is.
func hostFault(st adminapi.Status, n adminapi.Node) (Kind, fault, string) {
	const start = "Start Catena there with its directories as they are. If it runs, check the network."
	down := fault{Danger, "is down", "are down", ""}
	isLeaving := n.Intent == adminapi.ActionRemove && st.Leader != "" && st.Unwritable == 0 && !hasUnreadable(st)
	switch {
	case n.Locked && n.Intent == adminapi.ActionRemove:
		return "host_locked", fault{Warning, "is locked out, and is being removed", "are locked out, and are being removed", ""}, "Add hosts, if too few are left for the missing copies."
	case n.Locked:
		return "host_locked", fault{Danger, "is locked out", "are locked out", ""},
			fmt.Sprintf("Replace its copies with `catena node remove %.8s`, or let it return with `catena node unlock %.8[1]s`.", n.ID)
	case n.Unheard, n.Alive && n.Error != "":
		return "host_unreachable", fault{Danger, "does not respond to all others", "do not respond to all others", ""},
			"Check that Catena runs there, and check the firewalls and `--advertise`. Do not remove a host that runs."
	case n.Alive:
		return "", fault{}, ""
	case isCutOff(st):
		return kindHostDown, fault{Danger, "is down, or cut off from this one", "are down, or cut off from this one", ""}, start
	case n.Drained:
		return kindHostDown, fault{Notice, "is drained and switched off", "are drained and switched off", ""}, fmt.Sprintf("If it will not return, run `catena node remove %.8s`.", n.ID)
	case isInMaintenance(n):
		return kindHostDown, fault{Warning, "is down for maintenance", "are down for maintenance", ""}, "Start Catena there as soon as the work is done."
	case isLeaving:
		return kindHostDown, down, "Keep its disks " + untilWhole + ". Add hosts, if too few are left for the missing copies."
	case slices.ContainsFunc(st.Nodes, func(o adminapi.Node) bool { return o.Host == n.Host && o.Alive }):
		return kindHostDown, fault{Danger, "has a Catena process that is down", "have Catena processes that are down", ""}, start
	}
	return kindHostDown, down, start
}

// hostFindings returns one finding for all hosts that have the same fault and need the same step. removals says how to go on
// without each host that is down, unless files may depend on its return.
func hostFindings(st adminapi.Status, d *adviser) (out, removals findings) {
	index := map[string]int{}
	for _, n := range slices.SortedStableFunc(slices.Values(st.Nodes), func(a, b adminapi.Node) int { return cmp.Compare(a.Host, b.Host) }) {
		kind, what, step := hostFault(st, n)
		if kind == "" {
			continue
		}
		own := nodeAdvice(st, d, n)
		needsCare := own.Step != "" || len(own.Lines) > 0 || slices.ContainsFunc(StoresOfNode(st, n), func(s adminapi.Store) bool { return s.OnlyCopy > 0 })
		removals.addIf(kind == kindHostDown && n.Intent == "" && !isInMaintenance(n) && !needsCare && st.Leader != "" && !hasUnreadable(st), caution("host_removal",
			fmt.Sprintf("Only if host %s is lost for good, run `catena node remove %.8s`. If too few hosts remain, first add one with `--join`.", n.Host, n.ID)))
		step = cmp.Or(own.Step, step)
		key := what.one + step + own.Command
		if _, ok := index[key]; !ok {
			index[key] = len(out)
			out = append(out, Finding{Kind: kind, Level: what.level, Step: step, Command: own.Command, IsAwaited: !n.Alive || n.Error != ""})
		}
		f := &out[index[key]]
		f.Hosts, f.Stores = appendNew(f.Hosts, n.Host), append(f.Stores, own.Stores...)
		f.Lines, f.Details = appendNew(f.Lines, own.Lines...), appendNew(f.Details, own.Details...)
		f.Title = phrase.Sentence(named("host", f.Hosts) + " " + byCount(len(f.Hosts), what.one, what.many))
	}
	return out, removals
}

// nodeAdvice combines the advice about a node's stores. It has a step only if one of them needs more than the start of the host.
func nodeAdvice(st adminapi.Status, d *adviser, n adminapi.Node) (f Finding) {
	hasNewest := false
	for i, s := range st.Stores {
		if s.Node != n.ID || s.State == "replaced" {
			continue
		}
		advice := earlierAdvice(kindHostDown, s)
		if d != nil {
			advice = d.subject(i).hostAdvice()
		}
		f.Stores, f.Lines, f.Details = append(f.Stores, s.ID), append(f.Lines, advice.Lines...), append(f.Details, advice.Details...)
		if advice.Step != "" && isDown(n) {
			f.Step, f.Command = advice.Step, advice.Command
		}
		hasNewest = hasNewest || s.OnlyChains() > 0 && !s.Stale
	}
	isOtherLoss := func(s adminapi.Store) bool { return s.Host != n.Host && !s.Serves() && !s.Drained }
	f.Lines = append(f.Lines, nonEmpty(
		when(hasNewest && slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Stale }), "Begin with host "+n.Host+", which has the newest copies."),
		when(isInMaintenance(n) && slices.ContainsFunc(StoresInUse(st.Stores), isOtherLoss), "Disks of other hosts are away too, so bring it back as soon as you can."),
		when(n.Intent == adminapi.ActionRemove && !n.Locked,
			fmt.Sprintf("Host %s is being removed, and deletes its data once that is copied. To keep it, first run `catena node drain --cancel %.8s`.", n.Host, n.ID)),
	)...)
	f.Details = append(f.Details, phrase.Sentence("node "+NodeName(n)+": "+NodeState(n)+when(n.Error != "", "; "+n.Error)))
	return f
}

func linkFindings(st adminapi.Status) (out findings) {
	var hosts []string
	for _, n := range st.Nodes {
		if len(n.CannotReach) > 0 && !n.Unheard {
			hosts = appendNew(hosts, n.Host)
		}
	}
	out.addIf(len(hosts) > 0, Finding{
		Kind: KindLinkBroken, Level: Danger, IsAwaited: true, Title: phrase.Sentence(named("host", hosts) + " cannot connect to all others"), Hosts: hosts,
		Details: sentences(brokenLinks(st)...), Step: "Check the firewalls and `--advertise`, and send clients elsewhere. Do not remove a host that runs.",
	})
	return out
}

// leaderFindings returns the faults of the masters. They are consequences if a host or disk with a voter is away.
func leaderFindings(st adminapi.Status) (out findings) {
	if isNew(st) {
		return findings{{
			Kind: "new_cluster", Level: Warning, IsAwaited: true, Title: "The new cluster needs more hosts or disks.",
			Step: "Start the others, and check that they can reach this one.", Details: sentences(when(st.AwaitedPeers > 0, awaitedPeersText(st))),
		}}
	}
	isExplained := hasDiskAway(st) || len(brokenLinks(st)) > 0 || slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.Voter && isDown(n) })
	for _, m := range st.Masters {
		isOnDisk := slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.ID == m.Store })
		out.addIf(m.Role == master.RoleDead && !isOnDisk && HasSeveralNodes(st), Finding{
			Kind: "host_records_stopped", Level: Warning, Title: "Host " + hostOf(st, m.Node) + " no longer keeps the cluster's own records.",
			Hosts: []string{hostOf(st, m.Node)}, Lines: sentences(m.Reason),
			Step: fmt.Sprintf("Fix this error, and restart Catena there. If its disk is lost, join a new host with the role master, and run `catena node remove %.8s`.", m.Node),
		})
	}
	hasStopped := len(out) > 0 || slices.ContainsFunc(st.Masters, func(m adminapi.Master) bool { return m.Role == master.RoleDead })
	f := Finding{Kind: "records_incomplete", Level: Warning, IsAwaited: true, IsConsequence: isExplained || hasStopped}
	switch {
	case st.Leader == "":
		f.Kind, f.Level, f.Title = "no_leader", Danger, "The cluster has no leader to coordinate it."
	case st.VotersReady < st.VotersWanted:
		f.Title = "The cluster's own records have fewer copies than they should."
	case st.VotersReady > st.VotersWanted:
		f.Level, f.IsConsequence, f.EndsByItself, f.Title = Notice, true, true, "A copy of the cluster's own records is moving."
	default:
		return out
	}
	if f.Lines = drainedVoterLines(st); !f.IsConsequence && len(f.Lines) == 0 {
		f.Step = "Look again in a minute. " + seeDetails
	}
	// The finding about a disk or host that is away covers its voter.
	out.addIf(!hasDiskAway(st) || len(f.Lines) > 0, f)
	return out
}

// drainedVoterLines returns a line about a working store that would fill a vacancy among the voters but for its drain.
func drainedVoterLines(st adminapi.Status) []string {
	spares := filter(st.Stores, func(s adminapi.Store) bool {
		return s.Serves() && slices.ContainsFunc(st.Masters, func(m adminapi.Master) bool { return m.Store == s.ID && m.Role == master.RoleSpare })
	})
	if st.Leader == "" || st.VotersReady >= st.VotersWanted || len(spares) == 0 || slices.ContainsFunc(spares, func(s adminapi.Store) bool { return s.Intent == "" }) {
		return nil
	}
	return []string{fmt.Sprintf("Disk %s takes none because of its drain, so one more failure can stop everything: add a disk, or run `catena store drain --cancel %.8s`.",
		diskPlace(st, spares[0]), spares[0].ID)}
}
