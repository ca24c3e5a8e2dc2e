package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin"
	"catena/master"
)

func statusCommand(env environment) *cobra.Command {
	var flags *adminFlags
	var asJSON, all, ignoreDamage bool
	var wait time.Duration
	c := &cobra.Command{
		Use: "status", Short: "Show nodes, stores, masters and chains, and what to do about problems",
		Long: "Show the masters, the nodes, the stores with their space, the chains with a problem, and the changes that the server plans.\n" +
			"For each problem, it says what to do.\n\n" +
			"--json prints the complete response to GET /v1/status. Fields keep their names and meanings; new ones may be added.\n" +
			"You can remove a disk when factor is at least 2, voters_ready is 3 or 5, no two of them are on that disk,\n" +
			"chains_below_factor is 0, and stores[].space.damaged_reads is 0 for all other disks.\n" +
			"stores[].state is live, absent, failed or replaced. space.free_bytes counts each device once.\n" +
			"docs/reference/admin-api.md in the source describes all fields. The exit code is 0 if the server responded, even if it reports problems, and 1 if not." + adminHelp,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := flags.awaitHealth(c.Context(), wait, ignoreDamage); err != nil {
				return err
			}
			return flags.call(c.Context(), func(ctx context.Context, cl admin.Client) error {
				if asJSON {
					return printStatusJSON(ctx, env.stdout, cl)
				}
				st, err := cl.Status(ctx)
				if err != nil {
					return err
				}
				return printStatus(env.stdout, st, all)
			})
		},
	}
	flags = addAdminFlags(c, env)
	c.Flags().BoolVar(&asJSON, "json", false, "print the complete status as JSON")
	c.Flags().BoolVar(&all, "chains", false, "list every chain with a problem, with its replicas")
	c.Flags().DurationVar(&wait, "wait", 0, "first wait up to this long until all nodes and stores work and have room, and all voters and copies are in place; the exit code is 1 if they do not")
	c.Flags().BoolVar(&ignoreDamage, "ignore-damaged", false, "with --wait: do not wait for the repair of damaged objects and chunks")
	return c
}

// printStatusJSON prints the server's response. It does not decode it into admin.Status, which
// would drop the fields of a newer server.
func printStatusJSON(ctx context.Context, w io.Writer, cl admin.Client) error {
	raw, err := cl.StatusJSON(ctx)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	if err := json.Indent(&b, raw, "", "  "); err != nil {
		return err
	}
	b.WriteByte('\n')
	_, err = b.WriteTo(jsonEscaper{w})
	return err
}

// printStatus prints the status as text. all lists every chain with a problem.
func printStatus(w io.Writer, st admin.Status, all bool) error {
	var b strings.Builder
	printSections(&b, st, all)
	_, err := io.WriteString(w, printable(b.String(), "\n"))
	return err
}

func printSections(b *strings.Builder, st admin.Status, all bool) {
	fmt.Fprintf(b, "%s\ncluster %s, %s\n", st.Software, st.Cluster, mapText(st))
	if n := liveStores(st); st.Factor == 1 && n > 1 {
		fmt.Fprintf(b, "EACH OBJECT HAS ONLY ONE COPY: the loss of a disk loses its objects. `catena factor %d` creates more copies\n", min(n, 3))
	}
	if st.Restore != nil { // the nodes, stores and chains are those of the backup, and may no longer exist
		printRestore(b, st.Restore)
		b.WriteString("data, nodes and stores: unknown until the restore has ended\n")
		return
	}
	if other := nodeWithLeader(st); other != nil {
		printCutOff(b, st, other)
		return
	}
	printBrokenLinks(b, st)
	printSummary(b, st, time.Now())
	for _, line := range st.IgnoredSettings {
		fmt.Fprintf(b, "settings: %s\n", line)
	}
	chains := withoutPositions(st)
	if hasSeveralNodes(st) {
		printClusterMasters(b, st)
	} else {
		printMasters(b, chains)
	}
	printNodes(b, st)
	printStores(b, st)
	printScrub(b, st.Stores)
	printChains(b, chains)
	printTrouble(b, chains.Trouble, all)
	printPositions(b, st, all)
	b.WriteString(missingDataAdvice(st))
	printAccessProblems(b, st)
	printExpiry(b, st.Expiry)
	printPlan(b, st)
	if st.Paused && copiesIn(st).Stopped == 0 { // otherwise the summary says so
		b.WriteString(pausedNote)
	}
	printForced(b, st.Forced, all)
}

// liveStores returns how many stores work.
func liveStores(st admin.Status) (n int) {
	for _, s := range st.Stores {
		if s.State == "live" {
			n++
		}
	}
	return n
}

// printChains prints how many chains there are, and how many have a problem.
func printChains(b *strings.Builder, st admin.Status) {
	if !knowsChains(st) && st.Leader != "" && len(st.Nodes) > 0 {
		b.WriteString("\nchains: none until three stores have joined\n")
		return
	}
	if !knowsChains(st) {
		b.WriteString("\nchains: unknown until the masters have a leader\n")
		if st.Unwritable > 0 {
			fmt.Fprintf(b, "  %d chains in this node's map have a member that is absent, and accept no writes: start the absent nodes\n", st.Unwritable)
		}
		return
	}
	fmt.Fprintf(b, "\nchains: %d (%d tablets, %d data), below factor %d, above factor %d, unwritable %d, full %d\n",
		st.Chains, st.Tablets, st.DataChains, st.Below, st.Above, st.Unwritable, st.Full)
	if st.Confirming > 0 {
		fmt.Fprintf(b, "  below factor includes %s with all members, which are confirming a change\n", countOf(st.Confirming, "chain"))
	}
	printTablets(b, st.Notable)
	if st.SharingHost > 0 {
		fmt.Fprintf(b, "  %s, and can stop if it fails: stop no host that has copies; the copies move once enough hosts work, are not drained, and have room\n"+
			"  a store has room while an eighth of its space, and at least 256 MiB, stays free\n", sharingText(st))
	}
	if hasTooFewHosts(st) {
		fmt.Fprintf(b, "  %d copies need %d hosts with stores, but the cluster has %d: chains can stop if one host does; add hosts, cancel a drain, or check their --host\n", st.Factor, st.Factor, storageHosts(st))
	}
}

// knowsChains reports whether the server has read the log of the masters since its start. Before that, the
// numbers of chains are 0, except for Unwritable in a cluster.
func knowsChains(st admin.Status) bool { return st.Chains > 0 }

// mapText returns the factor and the version of the map. Both are in the log of the masters, which
// only a leader can read.
func mapText(st admin.Status) string {
	if !knowsChains(st) && len(st.Nodes) > 0 {
		return fmt.Sprintf("map version %d", st.MapVersion)
	}
	if !knowsChains(st) {
		return "no map yet"
	}
	return fmt.Sprintf("factor %d, map version %d", st.Factor, st.MapVersion)
}

// mastersWithFiles returns the stores whose masters can start. The files of an absent node count as in place.
func mastersWithFiles(st admin.Status) (stores []string) {
	for _, m := range st.Masters {
		if m.Role != master.RoleDead && m.Role != master.RoleSpare {
			stores = append(stores, m.Store)
		}
	}
	return stores
}

// canStartWith reports whether that many masters are a majority at the next start. After a restore, fewer voters are
// recorded than wanted.
func canStartWith(st admin.Status, masters int) bool {
	return 2*masters > cmp.Or(st.VotersRecorded, st.VotersWanted)
}

// drainedVoterAdvice returns a line about a working store that would fill a vacancy among the voters but for its drain, or "".
func drainedVoterAdvice(st admin.Status) string {
	isSpare := func(s admin.Store) bool {
		return s.Serves() && slices.ContainsFunc(st.Masters, func(m admin.Master) bool { return m.Store == s.ID && m.Role == master.RoleSpare })
	}
	spares := slices.DeleteFunc(slices.Clone(st.Stores), func(s admin.Store) bool { return !isSpare(s) })
	if st.Leader == "" || st.VotersReady >= st.VotersWanted || len(spares) == 0 ||
		slices.ContainsFunc(spares, func(s admin.Store) bool { return s.Intent == "" }) {
		return ""
	}
	return fmt.Sprintf("  store %.8[1]s does not vote because of its drain, so one more failure can stop everything: "+
		"add a store, or run `catena store drain --cancel %.8[1]s`\n", spares[0].ID)
}

func printMasters(b *strings.Builder, st admin.Status) {
	paths := map[string]string{}
	for _, s := range st.Stores {
		paths[s.ID] = s.Path
	}
	fmt.Fprintf(b, "masters: %d of %d voters ready", st.VotersReady, st.VotersWanted)
	switch {
	case st.Leader == "":
		down := "chains cannot change their members"
		switch {
		case !knowsChains(st):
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
	if st.VotersWanted == 2 {
		b.WriteString("  the server cannot start without either of them: add a directory on a third disk before you remove or replace one\n")
	}
	if knowsChains(st) && !canStartWith(st, len(mastersWithFiles(st))) {
		b.WriteString("  THE SERVER CANNOT START AGAIN unless the files of most masters are in place\n" +
			"    run `catena backup FILE` before you stop it, whatever the advice below says: if those files are lost for good, " +
			"`catena restore` needs that backup to use the other disks\n")
		if st.Unwritable < st.Chains {
			b.WriteString("    if they may be lost for good, also copy the objects that can still be read to another cluster first\n")
		}
	}
	for _, m := range st.Masters {
		fmt.Fprintf(b, "  %-9s %s %s%s\n", m.Role, m.Store[:8], paths[m.Store], masterReason(m))
	}
}

// masterReason returns why a master does not run, for the end of its line.
func masterReason(m admin.Master) string {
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
func printTrouble(b *strings.Builder, chains []admin.Chain, all bool) {
	if all {
		for _, c := range chains {
			fmt.Fprintf(b, "  chain %d (%s), epoch %s, min_ack %d: serving %v, joining %v, complete %v, former [%s]\n    %s\n",
				c.ID, c.Kind, c.Epoch, c.MinAck, c.Serving, c.Syncing, c.Recoverable, formerMembers(&c), c.Next)
		}
		return
	}
	byNext := map[string][]admin.Chain{}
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
		if slices.ContainsFunc(byNext[next], func(c admin.Chain) bool { return c.Down }) {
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
func formerMembers(c *admin.Chain) string {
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

// aboutTime rounds seconds to the unit that suits them.
func aboutTime(seconds int64) string {
	switch minutes := (seconds + 30) / 60; {
	case seconds <= 1:
		return "a second"
	case seconds < 180:
		return fmt.Sprintf("%d seconds", seconds)
	case minutes < 180:
		return fmt.Sprintf("%d minutes", minutes)
	default:
		return fmt.Sprintf("%d hours", (minutes+30)/60)
	}
}

// chainNames lists the first chains and the number of the others. For positions, it lists their groups.
func chainNames(chains []admin.Chain) string {
	const most = 8
	var names []string
	for _, c := range chains {
		names = append(names, fmt.Sprint(cmp.Or(c.Group, c.ID)))
	}
	names = slices.Compact(names)
	out := "chain "
	if slices.ContainsFunc(chains, isPosition) {
		out = "positions in coding group "
	}
	out += strings.Join(names[:min(len(names), most)], ", ")
	if n := len(names) - most; n > 0 {
		out += fmt.Sprintf(" and %d more", n)
	}
	return out
}

// idlePlanText returns why the masters have no next step.
func idlePlanText(st admin.Status) string {
	isDraining := slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return s.Intent != "" && s.Replicas > 0 })
	switch {
	case st.Full > 0 && isDraining:
		return "a drain is unfinished; see `catena plan`, and the advice about the full stores"
	case st.Full > 0 && st.Below > 0:
		return "waiting; see the advice about the full stores, and the chains above"
	case st.Full > 0:
		return "nothing to change; see the advice about the full stores"
	case slices.ContainsFunc(st.Trouble, func(c admin.Chain) bool { return len(c.Syncing) > 0 && !c.Down }):
		return "waiting for the copies in progress"
	case st.Coding != nil && st.Coding.Rebuilding > 0 && st.Coding.Unreadable == 0:
		return "waiting for the rebuilds in progress"
	case st.Paused && movesLeft(st) > 0:
		return "waiting for `catena plan resume`"
	case movesLeft(st) > 0:
		return "between two steps; `catena plan` shows the remaining moves"
	case st.Below > 0:
		return "waiting; the chains above say for what"
	case isDraining:
		return "a drain is unfinished; `catena plan` says what it waits for"
	}
	return "nothing to change"
}

func printPlan(b *strings.Builder, st admin.Status) {
	const most = 10
	plan := st.Plan
	if st.Leader == "" {
		b.WriteString("plan: nothing changes until the masters have a leader\n")
		return
	}
	if len(plan) == 0 {
		fmt.Fprintf(b, "plan: %s\n", idlePlanText(st))
		for _, note := range st.PlanNotes {
			fmt.Fprintf(b, "  %s\n", note)
		}
		return
	}
	fmt.Fprintf(b, "plan: %s\n", countOf(len(plan), "change"))
	for _, line := range plan[:min(len(plan), most)] {
		fmt.Fprintf(b, "  %s\n", line)
	}
	if n := len(plan) - most; n > 0 {
		fmt.Fprintf(b, "  and %d more\n", n)
	}
}
