package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// Overview is the status in plain words. `catena status` and the console show the same one.
type Overview struct {
	// Level is Good only if `catena status --wait` would not wait.
	Level Level
	// Effect states whether files can be read and written, and how many copies they have.
	Effect string
	// Problems has one finding for each fault, the most urgent first. Notes has the findings that are no news.
	Problems, Notes []Finding
	// Cautions apply whichever problem is solved first.
	Cautions []string
	// Progress describes the repair or the moves, if there are any.
	Progress string
	// Room is how much more fits. It is nil if that is unknown, or if writes fail for another reason than space.
	Room *adminapi.Usable
	// Details explains Effect and Progress in the terms of the protocol.
	Details []string
}

// Headline returns the most urgent problem, and the effect of all of them.
func (o Overview) Headline() string {
	if len(o.Problems) == 0 {
		return o.Effect
	}
	cause, what := o.Problems[0].Title, o.Problems[0].diskFault
	alike, more := 0, 0
	for _, f := range o.Problems[1:] {
		if what.level != Good && f.diskFault == what {
			alike += len(f.Stores)
		} else {
			more++
		}
	}
	if alike > 0 {
		cause += " " + phrase.Sentence(spelled(alike, "more disk "+what.one, "more disks "+what.many))
	}
	if more > 0 {
		cause += fmt.Sprintf(" There %s %s.", byCount(more, "is", "are"), spelled(more, "more problem", "more problems"))
	}
	return cause + " " + o.Effect
}

// KnowsCluster reports whether the nodes, stores and chains of a status are current.
func KnowsCluster(st adminapi.Status) bool { return st.Restore == nil && nodeWithLeader(st) == nil }

// OverviewOf explains a status.
func OverviewOf(st adminapi.Status) Overview {
	if !KnowsCluster(st) {
		return Overview{Level: Danger, Effect: unknownEffect, Problems: []Finding{whyUnknown(st)}}
	}
	o := Overview{Cautions: cautionsOf(st), Progress: progressText(st), Details: dataDetails(st)}
	o.Level, o.Effect = effectOf(st)
	if st.Unwritable == 0 && cutOffText(st) == "" {
		o.Room = st.Usable
	}
	causes := slices.Concat(hostFindings(st), networkFindings(st), diskFindings(st))
	all := slices.Concat(lossFindings(st), causes, unexplainedFindings(st, o.Level), keyFindings(st), serviceFindings(st), setupFindings(st), hintFindings(st))
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(b.Level, a.Level) })
	for _, f := range all {
		if f.IsNews() {
			o.Problems = append(o.Problems, f)
		} else {
			o.Notes = append(o.Notes, f)
		}
		if f.Level >= Warning {
			o.Level = max(o.Level, f.Level)
		}
	}
	if CheckAwaited(st, false) != nil {
		o.Level = max(o.Level, Notice)
	}
	return o
}

func whyUnknown(st adminapi.Status) Finding {
	if st.Restore == nil {
		return Finding{
			Level: Danger, Title: "This host is cut off from the cluster.", Details: linesOf(st, printCutOff, printNodeProblems),
			Step: fmt.Sprintf("Check the network and the firewalls. Meanwhile, send clients to host %s, and run `catena status` there.", nodeWithLeader(st).Host),
		}
	}
	f := Finding{Level: Danger, Title: "The cluster is being restored.", Step: "Wait while it asks the disks what they have."}
	f.Details = linesOf(st, func(b *strings.Builder, st adminapi.Status) { printRestore(b, st.Restore) })
	if st.Restore.Error != "" {
		f.Lines = append(f.Lines, "The last attempt has failed, and is repeated: "+st.Restore.Error)
	}
	for _, a := range st.Restore.Awaited {
		f.Lines = append(f.Lines, fmt.Sprintf("It waits for disk %.8s on %s, which may have newer writes.", a.Store, cmp.Or(a.Host, "an unknown host")))
		f.Step = "Start Catena with these disks. Only if they are lost for good, stop this server and run `catena recover DIR...`."
	}
	return f
}

func dataDetails(st adminapi.Status) []string {
	return linesOf(st, printCutOff, func(b *strings.Builder, st adminapi.Status) {
		printSummary(b, st, time.Now())
		printMasterSection(b, st)
		printChains(b, withoutPositions(st))
		printTrouble(b, withoutPositions(st).Trouble, false)
		printPositions(b, st, false)
	})
}

// cautionsOf returns what an operator must not do in this state, and the ways out that can cost data.
func cautionsOf(st adminapi.Status) (out []string) {
	add := func(applies bool, text string) {
		if applies {
			out = append(out, text)
		}
	}
	var last []adminapi.Store
	for _, s := range st.Stores {
		if s.Serves() && s.OnlyCopy > 0 && (st.Factor > 1 || s.NeededShards > 0 || hasDownChains(st)) {
			last = append(last, s)
		}
	}
	isShort := st.Leader == "" || st.VotersReady < st.VotersWanted || lacksRedundancy(st)
	cannotStart := !HasSeveralNodes(st) && KnowsChains(st) && !canStartWith(st, len(mastersWithFiles(st)))
	hasDiskLeft := HasSeveralNodes(st) || slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Serves() })
	add(cutOffText(st) != "", "If the other hosts run, the cluster may work without this one. Run `catena status` there before you recover anything.")
	add(len(last) > 0, "Do not touch "+disksText(st, last)+": some files cannot be read without "+byCount(len(last), "it.", "them."))
	add(isShort && HasSeveralNodes(st), "Until this is over, stop no host and remove no disk that works.")
	add(isShort && !HasSeveralNodes(st), "Until this is over, remove no disk that works.")
	add(cannotStart, "The server cannot start again until most of its disks are back.")
	add((cannotStart || st.Leader == "") && hasDiskLeft, "Nothing is repaired until most hosts and disks work. Only if they are lost for good, stop this server and run `catena recover DIR...`.")
	add(st.Leader != "" && hasUnreadable(st), "Only if the missing disks are lost for good, `catena lost` and `catena status --verbose` show how to go on without them.")
	add(replacedMayHelp(st) && len(StoresInUse(st.Stores)) < len(st.Stores) && !slices.ContainsFunc(st.Stores, isWantedBack),
		"A replaced disk may still have the unreadable files. To use it again, start once with its directory and `--replaced-store DIR`.")
	add(len(linesOf(st, printSoleCopies)) > 0 && st.Coding == nil,
		fmt.Sprintf("To accept writes with one copy, run `catena factor 2`, and `catena factor %d` when the disks are replaced. Until then, the loss of one more disk loses the new files too.", st.Factor))
	return slices.Concat(out, hostRemovals(st), sentences(linesOf(st, printKeptStores)...))
}

// hostRemovals returns how to go on without each host that is down, unless files may depend on its return.
func hostRemovals(st adminapi.Status) (out []string) {
	if st.Leader == "" || hasUnreadable(st) {
		return nil
	}
	// A remedy has a step or a caution if a store needs more than the start of its host.
	needsCare := func(s adminapi.Store) bool {
		advice := storeAdviceOf(s)
		return s.OnlyCopy > 0 || advice.Step != "" || len(advice.Lines) > 0
	}
	for _, n := range st.Nodes {
		if !isDown(n) || n.Locked || n.Intent != "" || isInMaintenance(n) || slices.ContainsFunc(StoresOfNode(st, n), needsCare) {
			continue
		}
		out = append(out, fmt.Sprintf("Only if host %s is lost for good, run `catena node remove %.8s`. If too few hosts remain, first add one with `--join`.", n.Host, n.ID))
	}
	return out
}

// progressText describes the copies that run, or why missing ones do not.
func progressText(st adminapi.Status) string {
	c := CopiesIn(st)
	if c.Repairs+c.Moves == 0 {
		return idleRepairText(st)
	}
	text := "Files are moving between disks"
	if c.Repairs > 0 {
		text = "The repair is running"
	}
	switch basis := redundancy.Basis(c.Basis); {
	case basis == redundancy.Stalled:
		text = "Copying has stalled: a disk has received nothing for half a minute"
	case WhyNoEstimate(withoutPositions(st)) != "":
		text = "Copying is planned, but may have to wait for the problems to end"
	case c.BytesLeft > 0:
		text += fmt.Sprintf(": %s left, about %s", phrase.FormatSize(c.BytesLeft), phrase.AboutTime(st.CopySeconds))
		if basis == redundancy.Measuring || basis == redundancy.Assumed {
			text += " at a first guess"
		}
	}
	if countUnplanned(withoutPositions(st)) > 0 {
		text += ". The working disks cannot take all missing copies"
	}
	if st.Repair.Cap > 0 {
		text += fmt.Sprintf(". A cap limits each disk to %s/s, and `catena repair set --cap none` lifts it", phrase.FormatSize(st.Repair.Cap))
	}
	return text + "."
}

func idleRepairText(st adminapi.Status) string {
	if !lacksRedundancy(st) || st.Leader == "" || hasUnreadable(st) {
		return ""
	}
	needed := TabletFactor(st)
	if st.Coding != nil {
		needed = max(needed, chain.Coding{Codes: st.Coding.Codes}.Width())
	}
	if countUsable(st.Stores) < needed {
		return "The repair waits for a disk to return, or for a new one."
	}
	for _, s := range st.Stores {
		if !s.WaitedUntil.IsZero() {
			return "The repair waits until " + s.WaitedUntil.Format(time.RFC3339) + " for the absent disks to return."
		}
	}
	return "No repair is running now."
}
