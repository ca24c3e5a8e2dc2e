package status

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// Print prints the findings with their details, and then the facts behind them. all lists every chain with a problem.
func Print(w io.Writer, st adminapi.Status, all bool) error {
	var b strings.Builder
	printOverview(&b, st, true)
	fmt.Fprintf(&b, "cluster %s, %smap version %d, feature level %d\n", st.Cluster, when(KnowsChains(st), fmt.Sprintf("factor %d, ", st.Factor)), st.MapVersion, st.Feature)
	if st.Restore == nil { // otherwise the nodes are those of the backup, and may no longer exist
		printNodes(&b, st)
	}
	if KnowsCluster(st) {
		printLayout(&b, st.Layout)
		printMasters(&b, st)
		printChains(&b, st, all)
		printCoding(&b, st)
		printPlan(&b, st)
		printScrub(&b, st.Stores)
		printReclaimable(&b, st)
		printEncryption(&b, st.Encryption)
		printExpiry(&b, st.Expiry)
		printUploads(&b, st.Uploads)
		printEvents(&b, st.Events)
		printReplication(&b, st.Replication)
		printForced(&b, st.Forced, all)
	}
	_, err := io.WriteString(w, phrase.Printable(b.String(), "\n"))
	return err
}

func printLayout(b *strings.Builder, l *adminapi.LayoutAdvice) {
	if l != nil && l.Present.Obstacle == nil {
		fmt.Fprintf(b, "layout, once all work has ended: %s\n", ForecastText(l.Present))
	}
}

func printNodes(b *strings.Builder, st adminapi.Status) {
	rows := [][]string{{"NODE", "HOST", "ADDRESS", "ROLES", "VOTER", "STATE"}}
	for _, n := range st.Nodes {
		rows = append(rows, []string{fmt.Sprintf("%.8s", n.ID), n.Host, n.Address, strings.Join(n.Roles, ","), phrase.YesNo(n.Voter), NodeState(n)})
	}
	if len(st.Nodes) > 0 {
		fmt.Fprintf(b, "nodes: %d\n%s", len(st.Nodes), phrase.FormatTable("  ", rows))
	}
}

func printMasters(b *strings.Builder, st adminapi.Status) {
	fmt.Fprintf(b, "masters: %d of %d voters ready%s\n", st.VotersReady, st.VotersWanted, when(st.Leader == "", ", NO LEADER"))
	if hasWitness(st) && st.Witness.Problem+st.Witness.Error == "" {
		fmt.Fprintf(b, "  witness %s: the server goes on as long as one up-to-date disk with a master is left\n", st.Witness.Dir)
	}
	for _, m := range st.Masters {
		place := "on " + hostOf(st, m.Node)
		if i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.ID == m.Store }); i >= 0 && !HasSeveralNodes(st) {
			place = st.Stores[i].Path
		}
		if m.Role != master.RoleSpare || !HasSeveralNodes(st) {
			fmt.Fprintf(b, "  %-9s %.8s %s%s\n", m.Role, m.Store, place, when(m.Reason != "", " ("+m.Reason+")"))
		}
	}
}

// printChains prints how many chains and positions there are, and those with a problem.
func printChains(b *strings.Builder, st adminapi.Status, all bool) {
	if !KnowsChains(st) {
		fmt.Fprintf(b, "chains: unknown%s\n", when(st.Unwritable > 0, fmt.Sprintf("; %d in this node's map have a member that is absent, and accept no writes", st.Unwritable)))
		return
	}
	c := withoutPositions(st)
	fmt.Fprintf(b, "chains: %d (%d tablets, %d data), below factor %d, above factor %d, unwritable %d, full %d\n",
		c.Chains, c.Tablets, c.DataChains, c.Below, c.Above, c.Unwritable, c.Full)
	printLines(b, "  ",
		when(c.Confirming > 0, "below factor includes "+phrase.CountOf(c.Confirming, "chain")+" with all members, which are confirming a change"),
		when(c.ChunksBelow > 0, fmt.Sprintf("%s%s (%s) with fewer than %s",
			when(c.Uncounted > 0, "at least "), phrase.CountText(c.ChunksBelow, "chunk", "chunks"), phrase.FormatSize(c.BytesBelow), copiesText(c.Factor))),
		when(c.TabletsBelow > 0, fmt.Sprintf("%s (names and small objects) with fewer than %s", phrase.CountOf(c.TabletsBelow, "tablet"), copiesText(TabletFactor(st)))),
		when(c.Uncounted > 0, "the chunks of "+phrase.CountOf(c.Uncounted, "chain")+" cannot be counted now: replicas do not respond, are being compared, or are damaged"),
	)
	printTablets(b, st.Notable)
	printTrouble(b, c.Trouble, all)
	if st.Coding != nil {
		fmt.Fprintf(b, "positions: %d, incomplete %d\n", st.Chains-c.Chains, st.Below-c.Below)
		printTrouble(b, filter(st.Trouble, IsPosition), all)
	}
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
		if byNext[c.Next] == nil {
			order = append(order, c.Next)
		}
		byNext[c.Next] = append(byNext[c.Next], c)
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

// printPlan prints the next changes of the masters, or their reasons for making none.
func printPlan(b *strings.Builder, st adminapi.Status) {
	const most = 10
	fmt.Fprintf(b, "plan: %s\n", phrase.CountOf(len(st.Plan), "change"))
	printLines(b, "  ", st.Plan[:min(len(st.Plan), most)]...)
	if len(st.Plan) == 0 {
		printLines(b, "  ", st.PlanNotes...)
	}
}
