package status

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file says what the faults of a cluster mean for its files. It speaks of "all files" only if the status shows no exception.

const unknownEffect = "This host cannot tell whether your files are safe, and reads and writes can fail."

// effectOf returns the sentences on reads, writes and copies, and their urgency.
func effectOf(st adminapi.Status) (Level, string) {
	switch {
	case !KnowsCluster(st), isCutOff(st):
		return Danger, unknownEffect
	case isNew(st):
		return Warning, "No file can be stored yet."
	case !KnowsChains(st) && !HasSeveralNodes(st):
		return Danger, "No file can be read or written now."
	case !KnowsChains(st) && accessLimit(st) == "":
		return Danger, "The disks still serve, but the copies cannot be counted now."
	case !KnowsChains(st):
		return Danger, unknownEffect
	}
	level, copies := redundancyOf(st)
	if limit := accessLimit(st); limit != "" {
		if level == Good || hasUnreadable(st) {
			return Danger, limit
		}
		return Danger, limit + " " + phrase.Sentence(copies.subject+" "+copies.predicate)
	}
	if st.MissingReads > 0 || st.Encryption != nil && st.Encryption.Lost > 0 {
		return max(level, Warning), "Some files may be unreadable. " + phrase.Sentence(copies.subject+" "+copies.predicate)
	}
	text := "All files can be read and written"
	if hasReadOnlyBuckets(st) {
		text = "All files can be read"
	}
	if level == Danger {
		text += ", but "
	} else {
		text += ", and "
	}
	if copies.subject == someFiles {
		text += "some "
	}
	return level, text + copies.predicate + "."
}

// isNew reports whether the cluster still waits for its first hosts or disks.
func isNew(st adminapi.Status) bool {
	return st.AwaitedPeers > 0 || !KnowsChains(st) && st.Leader != ""
}

// accessLimit describes which requests fail or wait. It is empty if none is known to.
func accessLimit(st adminapi.Status) string {
	chains, andWrites := withoutPositions(st), "."
	if chains.Unwritable > 0 || isFull(st) {
		andWrites = ", and writes can fail."
	}
	switch {
	case countDown(chains) > 0 && countDown(chains) == chains.Chains, lacksGateway(st):
		return "No file can be read or written now."
	case hasUnreadable(st), hasDamagedFiles(st):
		return "Some files cannot be read" + andWrites
	case hasUnreleasedLoss(st.Forced): // only `catena lost` knows whether they have been healed or replaced since
		return "Some files may be unreadable" + andWrites
	case chains.Unwritable > countSoleCopies(chains), hasKeyProblems(st), len(brokenLinks(st)) > 0:
		return "Reads and writes can fail."
	case slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.IsStalled() }):
		return "Reads and writes can hang or fail."
	case chains.Unwritable > 0 && chains.Unwritable == chains.Chains:
		return "Files can be read, but not written."
	case chains.Unwritable > 0:
		return "Files can be read, but writes can fail."
	case isFull(st):
		return "Files can be read, but uploads can fail."
	}
	return ""
}

// clause is a statement about files.
type clause struct{ subject, predicate string }

const (
	storedFiles = "stored files"
	someFiles   = "some files"
)

// redundancyOf describes the copies of the files, or with a code, the losses that they survive.
func redundancyOf(st adminapi.Status) (Level, clause) {
	chains := withoutPositions(st)
	fewest := st.Factor
	for fewest > 1 && countChainsBelow(chains, fewest) > 0 {
		fewest--
	}
	switch c := st.Coding; {
	case !lacksRedundancy(st) && fewest == st.Factor && mayLackCopies(st):
		return Warning, clause{someFiles, "may have fewer copies than they should"}
	case c != nil && c.Groups > c.GivenUp:
		return codedRedundancy(st, min(c.Margin, fewest-1))
	case fewest == st.Factor && IsDegraded(st):
		return Warning, clause{someFiles, "have fewer than " + spelled(st.Factor, "intact copy", "intact copies")}
	case fewest == st.Factor:
		return Good, clause{storedFiles, "have " + spelled(st.Factor, "copy", "copies")}
	}
	level, count := Warning, spelled(fewest, "copy", "copies")
	if fewest == 1 {
		level, count = Danger, "only one copy"
	}
	if slices.ContainsFunc(st.Stores, hasDamage) {
		count = "at most " + spelled(fewest, "copy", "copies")
	}
	predicate := fmt.Sprintf("have %s instead of %s", count, numberWord(st.Factor))
	switch {
	case countChainsBelow(chains, fewest+1) == chains.Chains:
		return level, clause{storedFiles, predicate}
	case IsDegraded(st):
		return level, clause{someFiles, predicate}
	}
	return level, clause{someFiles, "may " + predicate} // the incomplete chains may be empty
}

// codedRedundancy describes a cluster with a code. spare is the number of stores that its shards and its copies can lose.
func codedRedundancy(st adminapi.Status, spare int) (Level, clause) {
	one, many := "disk", "disks"
	if len(storesByDisk(st)) < len(StoresInUse(st.Stores)) { // one disk can take several stores with it
		one, many = "directory", "directories"
	}
	switch {
	case spare <= 0 && lacksRedundancy(st):
		return Danger, clause{someFiles, "may not survive the loss of one more " + one}
	case spare <= 0:
		return Warning, clause{someFiles, "may not survive the loss of a " + one}
	case slices.ContainsFunc(st.Stores, hasDamage):
		return Warning, clause{someFiles, "are less protected than they should be"}
	case lacksRedundancy(st):
		return Warning, clause{storedFiles, "survive the loss of " + spelled(spare, "more "+one, "more "+many)}
	}
	return Good, clause{storedFiles, "survive the loss of " + spelled(spare, one, many)}
}

// lacksRedundancy reports whether copies or shards are known to be missing.
func lacksRedundancy(st adminapi.Status) bool {
	return IsDegraded(st) || st.Coding != nil && st.Coding.Degraded > 0
}

func mayLackCopies(st adminapi.Status) bool {
	return st.Uncounted > 0 || st.Coding != nil && st.Coding.Uncounted > 0 || slices.ContainsFunc(st.Stores, hasDamage)
}

// hasUnreadable reports whether too few stores work for some files. A group that was given up has no files, even if it lacks disks.
func hasUnreadable(st adminapi.Status) bool {
	return countDown(withoutPositions(st)) > 0 || st.Coding != nil && st.Coding.Unreadable > st.Coding.GivenUp || st.Factor == 1 && st.ChunksBelow > 0
}

func hasDamagedFiles(st adminapi.Status) bool {
	return len(damagedKeys(st.DamagedObjects, false)) > 0 || len(st.MalformedRows) > 0
}

// lacksGateway reports whether the cluster has gateways, and all of them are down.
func lacksGateway(st adminapi.Status) bool {
	isGateway := func(n adminapi.Node) bool { return slices.Contains(n.Roles, chain.RoleGateway.String()) }
	serves := func(n adminapi.Node) bool { return isGateway(n) && !isDown(n) }
	return slices.ContainsFunc(st.Nodes, isGateway) && !slices.ContainsFunc(st.Nodes, serves)
}

// hasReadOnlyBuckets reports whether a migration, or the site's part in a pair, refuses the writes of clients.
func hasReadOnlyBuckets(st adminapi.Status) bool {
	if o := st.Replication; o != nil {
		closed := []string{adminapi.SiteRetired, adminapi.SiteHandedOver, adminapi.SiteHandingOver, adminapi.SiteResuming}
		if o.Standby != nil && o.Standby.State != adminapi.SitePromoted || o.Source != nil && slices.Contains(closed, o.Source.State) {
			return true
		}
	}
	return len(migrationLines(st)) > 0
}
