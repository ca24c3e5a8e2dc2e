package status

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// Print prints the full report. all lists every chain with a problem.
func Print(w io.Writer, st adminapi.Status, all bool) error {
	var b strings.Builder
	printSections(&b, st, all)
	_, err := io.WriteString(w, phrase.Printable(b.String(), "\n"))
	return err
}

func printSections(b *strings.Builder, st adminapi.Status, all bool) {
	printCutOff(b, st)
	fmt.Fprintf(b, "%s\ncluster %s, %s\n", st.Software, st.Cluster, mapText(st))
	printFactor(b, st)
	if st.Restore != nil { // the nodes, stores and chains are those of the backup, and may no longer exist
		printRestore(b, st.Restore)
		b.WriteString("data, nodes and stores: unknown until the restore has ended\n")
		return
	}
	if nodeWithLeader(st) != nil {
		printNodes(b, st)
		return
	}
	printBrokenLinks(b, st)
	printSummary(b, st, time.Now())
	printMaintenance(b, st)
	printTrust(b, st)
	printSettingDifferences(b, st)
	printUnknownSettings(b, st)
	printIgnoredSettings(b, st)
	chains := withoutPositions(st)
	printMasterSection(b, st)
	printNodes(b, st)
	printStores(b, st)
	printScrub(b, st.Stores)
	printChains(b, chains)
	printTrouble(b, chains.Trouble, all)
	printPositions(b, st, all)
	b.WriteString(missingDataAdvice(st))
	printAccessProblems(b, st)
	b.WriteString(EncryptionText(st.Encryption))
	printExpiry(b, st.Expiry)
	printUploads(b, st)
	printUploadError(b, st)
	printMigrations(b, st)
	printEvents(b, st)
	printReplication(b, st)
	printPlan(b, st)
	if st.Paused && CopiesIn(st).Stopped == 0 { // otherwise the summary says so
		b.WriteString(PausedNote)
	}
	printForced(b, st.Forced, all)
	printHold(b, st)
}

func printIgnoredSettings(b *strings.Builder, st adminapi.Status) {
	for _, line := range st.IgnoredSettings {
		fmt.Fprintf(b, "settings: %s\n", line)
	}
}

func printMasterSection(b *strings.Builder, st adminapi.Status) {
	if HasSeveralNodes(st) {
		printClusterMasters(b, st)
	} else {
		printMasters(b, withoutPositions(st))
	}
}

// printFactor warns of a single copy, and says when the factor grows. A server without a network is not waiting for hosts.
func printFactor(b *strings.Builder, st adminapi.Status) {
	if n := liveStores(st); st.Factor == 1 && n > 1 {
		b.WriteString("EACH OBJECT HAS ONLY ONE COPY: the loss of a disk loses its objects.")
		if st.FactorGrowth == "" || st.StorageHosts < 2 { // otherwise the command would cancel the growth, or ignore a lack of space
			fmt.Fprintf(b, " `catena factor %d` creates more copies", min(n, 3))
		}
		b.WriteByte('\n')
	}
	if st.FactorGrowth != "" && len(st.Nodes) > 0 {
		fmt.Fprintf(b, "%s; any `catena factor N` cancels that\n", st.FactorGrowth)
	}
}

// liveStores returns how many stores work.
func liveStores(st adminapi.Status) (n int) {
	for _, s := range st.Stores {
		if s.State == "live" {
			n++
		}
	}
	return n
}

// printChains prints how many chains there are, and how many have a problem.
func printChains(b *strings.Builder, st adminapi.Status) {
	if !KnowsChains(st) && st.Leader != "" && len(st.Nodes) > 0 {
		b.WriteString("\nchains: none until three stores have joined\n")
		return
	}
	if !KnowsChains(st) {
		b.WriteString("\nchains: unknown until the masters have a leader\n")
		if st.Unwritable > 0 {
			fmt.Fprintf(b, "  %d chains in this node's map have a member that is absent, and accept no writes: start the absent nodes\n", st.Unwritable)
		}
		return
	}
	fmt.Fprintf(b, "\nchains: %d (%d tablets, %d data), below factor %d, above factor %d, unwritable %d, full %d\n",
		st.Chains, st.Tablets, st.DataChains, st.Below, st.Above, st.Unwritable, st.Full)
	if st.Confirming > 0 {
		fmt.Fprintf(b, "  below factor includes %s with all members, which are confirming a change\n", phrase.CountOf(st.Confirming, "chain"))
	}
	printSoleCopies(b, st)
	printTablets(b, st.Notable)
	printSpread(b, st)
}

// printSpread warns of chains with several copies on one host.
func printSpread(b *strings.Builder, st adminapi.Status) {
	if st.SharingHost > 0 {
		fmt.Fprintf(b, "  %s, and can stop if it fails: stop no host that has copies; the copies move once enough hosts work, are not drained, and have room\n"+
			"    a store has room while an eighth of its space, and at least 256 MiB, stays free\n", sharingText(st))
	}
	if hasTooFewHosts(st) {
		fmt.Fprintf(b, "  %d copies need %d hosts with stores, but the cluster has %d: chains can stop if one host does; add hosts, cancel a drain, or check their --host\n", st.Factor, hostsNeeded(st), storageHosts(st))
	}
}

// KnowsChains reports whether the server has read the log of the masters since its start. Before that, the
// numbers of chains are 0, except for Unwritable in a cluster.
func KnowsChains(st adminapi.Status) bool { return st.Chains > 0 }

// mapText returns the factor and the version of the map. Both are in the log of the masters, which
// only a leader can read.
func mapText(st adminapi.Status) string {
	if !KnowsChains(st) && len(st.Nodes) > 0 {
		return fmt.Sprintf("map version %d", st.MapVersion)
	}
	if !KnowsChains(st) {
		return "no map yet"
	}
	return fmt.Sprintf("factor %d, map version %d", st.Factor, st.MapVersion)
}

// mastersWithFiles returns the stores whose masters can start. The files of an absent node count as in place.
func mastersWithFiles(st adminapi.Status) (stores []string) {
	for _, m := range st.Masters {
		if m.Role != master.RoleDead && m.Role != master.RoleSpare {
			stores = append(stores, m.Store)
		}
	}
	return stores
}

// canStartWith reports whether that many masters are a majority at the next start, or the witness lists one. After a restore, fewer voters are
// recorded than wanted.
func canStartWith(st adminapi.Status, masters int) bool {
	return isListed(st) || 2*masters > cmp.Or(st.VotersRecorded, st.VotersWanted)
}

// drainedVoterAdvice returns a line about a working store that would fill a vacancy among the voters but for its drain, or "".
func drainedVoterAdvice(st adminapi.Status) string {
	isSpare := func(s adminapi.Store) bool {
		return s.Serves() && slices.ContainsFunc(st.Masters, func(m adminapi.Master) bool { return m.Store == s.ID && m.Role == master.RoleSpare })
	}
	spares := slices.DeleteFunc(slices.Clone(st.Stores), func(s adminapi.Store) bool { return !isSpare(s) })
	if st.Leader == "" || st.VotersReady >= st.VotersWanted || len(spares) == 0 ||
		slices.ContainsFunc(spares, func(s adminapi.Store) bool { return s.Intent == "" }) {
		return ""
	}
	return fmt.Sprintf("  store %.8[1]s does not vote because of its drain, so one more failure can stop everything: "+
		"add a store, or run `catena store drain --cancel %.8[1]s`\n", spares[0].ID)
}

func printMasters(b *strings.Builder, st adminapi.Status) {
	paths := map[string]string{}
	for _, s := range st.Stores {
		paths[s.ID] = s.Path
	}
	fmt.Fprintf(b, "masters: %d of %d voters ready", st.VotersReady, st.VotersWanted)
	switch {
	case st.Leader == "":
		down := "chains cannot change their members"
		switch {
		case !KnowsChains(st):
			down = "nothing can be read or written"
		case st.Unwritable > 0:
			down = fmt.Sprintf("%d of %d chains accept no writes", st.Unwritable, st.Chains)
		}
		fmt.Fprintf(b, ", NO LEADER: %s until most voters are back; the advice about the stores says how", down)
	case st.VotersReady < st.VotersWanted:
		b.WriteString("; do not remove a disk until all are ready, unless the advice about its store says so")
	case mostDamaged(st.Stores) >= 0:
		fmt.Fprintf(b, "; store %.8s returned damaged data: do not remove another disk before it, unless the advice about that disk says so",
			st.Stores[mostDamaged(st.Stores)].ID)
	}
	b.WriteByte('\n')
	b.WriteString(drainedVoterAdvice(st))
	printWitness(b, st)
	if needsBothDisks(st) && st.Witness == nil {
		b.WriteString("  the server cannot start without either of them: add a directory on a third disk before you remove or replace one\n")
	}
	if KnowsChains(st) && !canStartWith(st, len(mastersWithFiles(st))) {
		b.WriteString("  THE SERVER CANNOT START AGAIN unless the files of most masters are in place\n" +
			"    if they are lost for good, stop the server, and run `catena recover DIR...` with the directories that are left\n")
	}
	for _, m := range st.Masters {
		fmt.Fprintf(b, "  %-9s %s %s%s\n", m.Role, m.Store[:8], paths[m.Store], masterReason(m))
	}
}

// masterReason returns why a master does not run, for the end of its line. It reads the text, because nodes of
// release 0.3 report nothing else.
func masterReason(m adminapi.Master) string {
	switch {
	case m.Reason == "":
		return ""
	case strings.HasPrefix(m.Reason, "its store failed: "):
		return " (its store failed)" // the list of stores shows the cause
	}
	return " (" + m.Reason + ")"
}

// printTrouble prints the chains with a problem, grouped by what happens next, or each with its
// replicas if all is set.
func printTrouble(b *strings.Builder, chains []adminapi.Chain, all bool) {
	if all {
		for _, c := range chains {
			fmt.Fprintf(b, "  chain %d (%s), epoch %s, min_ack %d: serving %v, joining %v, complete %v, former [%s]\n    %s\n",
				c.ID, c.Kind, c.Epoch, c.MinAck, c.Serving, c.Syncing, c.Recoverable, formerMembers(&c), c.Next)
		}
		return
	}
	byNext := map[string][]adminapi.Chain{}
	var order []string
	for _, c := range chains {
		next := c.Next
		if strings.HasPrefix(next, "next: ") {
			next = "see the plan"
		}
		if byNext[next] == nil {
			order = append(order, next)
		}
		byNext[next] = append(byNext[next], c)
	}
	rank := func(next string) int { // chains that are down come first, and then the largest groups
		if slices.ContainsFunc(byNext[next], func(c adminapi.Chain) bool { return c.Down }) {
			return len(chains) + len(byNext[next])
		}
		return len(byNext[next])
	}
	slices.SortStableFunc(order, func(a, b string) int { return rank(b) - rank(a) })
	const most = 10
	for _, next := range order[:min(len(order), most)] {
		fmt.Fprintf(b, "  %s: %s\n", chainNames(byNext[next]), next)
	}
	if n := len(order) - most; n > 0 {
		fmt.Fprintf(b, "  and %d more lines: `catena status --chains` lists every chain\n", n)
	}
}

// formerMembers returns the former members of a chain, newest first, with the last epoch in which each served.
func formerMembers(c *adminapi.Chain) string {
	var names []string
	for i, r := range c.Former {
		name := r.String()
		if i < len(c.FormerUntil) && !c.FormerUntil[i].IsZero() {
			name += fmt.Sprintf(" until epoch %s", c.FormerUntil[i])
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// chainNames lists the first chains and the number of the others. For positions, it lists their groups.
func chainNames(chains []adminapi.Chain) string {
	const most = 8
	var names []string
	for _, c := range chains {
		names = append(names, fmt.Sprint(cmp.Or(c.Group, c.ID)))
	}
	names = slices.Compact(names)
	out := "chain "
	if slices.ContainsFunc(chains, IsPosition) {
		out = "positions in coding group "
	}
	out += strings.Join(names[:min(len(names), most)], ", ")
	if n := len(names) - most; n > 0 {
		out += fmt.Sprintf(" and %d more", n)
	}
	return out
}
