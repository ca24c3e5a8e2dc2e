package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file prints the part of `catena status` about the stores.

func printStores(b *strings.Builder, st adminapi.Status) {
	if len(st.Nodes) > 0 {
		b.WriteString("\nstores\n")
	} else {
		fmt.Fprintf(b, "\nnode %s\n", st.Host)
	}
	t := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "  store\tstate\tchains\tused\tfree\tsize\tdevice\tdirectory\t")
	hidden, replaced, mayHelp := 0, false, replacedMayHelp(st)
	for _, s := range st.Stores {
		if s.Removed {
			continue
		}
		replaced = replaced || s.State == "replaced"
		if s.State == "replaced" && s.OnlyCopy == 0 && !beingReplaced(s, st) && !mayHelp {
			hidden++
			continue
		}
		used, free, size, device := "?", "?", "?", "?"
		if sp := s.Space; sp != nil {
			used, free, size, device = phrase.FormatSize(sp.Used), phrase.FormatSize(sp.Free), phrase.FormatSize(sp.Total), cmp.Or(sp.Device, "?")
		}
		chains := "?"
		if KnowsChains(st) {
			chains = fmt.Sprint(s.Replicas)
		}
		fmt.Fprintf(t, "  %s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", s.ID[:8], StateText(s), chains, used, free, size, device, Location(st, s))
	}
	_ = t.Flush() // into memory
	if hidden > 0 {
		fmt.Fprintf(b, "  %d replaced earlier, not shown here (see `catena store list --all`)\n", hidden)
	}
	if replaced && mayHelp {
		b.WriteString("  chains are down, and a replaced store may still have their data: to use it again, start once with its directory and --replaced-store DIR\n")
	}
	printKeptStores(b, st)
	printDirs(b, st.Ignored, st.StateDirError)
	printSpace(b, st)
	printAdvice(b, st.Stores)
	for _, s := range st.Stores {
		printSoftLimit(b, s)
		printReclaimable(b, st, s)
	}
}

// printKeptStores names the removed stores that may have the last copies of chains that are down. Those that were
// already removed when their node started are among the directories of printDirs.
func printKeptStores(b *strings.Builder, st adminapi.Status) {
	for _, s := range st.Stores {
		if s.Deleting && hasDownChains(st) {
			fmt.Fprintf(b, "  removed store %.8s (%s) may still have data of the chains that are down, and deletes it once all chains are complete; "+
				"no command can use it again; to keep it, unmount or copy it before you use `catena force`\n", s.ID, Location(st, s))
		}
	}
}

func hasDownChains(st adminapi.Status) bool {
	return slices.ContainsFunc(st.Trouble, func(c adminapi.Chain) bool { return c.Down })
}

// printDirs prints the directories that the server cannot use.
func printDirs(b *strings.Builder, ignored []adminapi.IgnoredDir, stateDirError string) {
	for _, d := range ignored {
		below := ""
		if d.Covered {
			below = "below the mount point of "
		}
		fmt.Fprintf(b, "  directory %s%s is not used: %s\n", below, d.Path, d.Reason)
	}
	if len(ignored) > 0 {
		b.WriteString("    (checked at startup)\n")
	}
	if stateDirError != "" {
		fmt.Fprintf(b, "  the state directory cannot be written: %s\n"+
			"    a later start may create a new cluster if no disk is mounted, or use older copies of the directories\n"+
			"    make it writable or set another one with --state-dir, and restart\n", stateDirError)
	}
}

// replacedMayHelp reports whether chains are down that a replaced store may bring back. Chains that accept no writes while
// they are being filled need none. If stores in use are away, their advice comes first: often, a restart is enough.
func replacedMayHelp(st adminapi.Status) bool {
	away := func(s adminapi.Store) bool { return s.State == "absent" || s.State == "failed" }
	return hasDownChains(st) && !slices.ContainsFunc(st.Stores, away)
}

// beingReplaced reports whether the store in the place of a replaced one is still syncing.
func beingReplaced(old adminapi.Store, st adminapi.Status) bool {
	i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.Replaces == old.ID })
	if i < 0 {
		return false
	}
	return slices.ContainsFunc(st.Trouble, func(c adminapi.Chain) bool {
		return slices.ContainsFunc(c.Syncing, func(r adminapi.Replica) bool { return r.Store.String() == st.Stores[i].ID })
	})
}

// printSpace prints the space of all stores. Free space that several stores share counts once;
// a note names these stores.
func printSpace(b *strings.Builder, st adminapi.Status) {
	if st.Space.Devices == 0 {
		return // the space is unknown
	}
	devices := fmt.Sprintf("%d devices", st.Space.Devices)
	if st.Space.Devices == 1 {
		devices = "1 device"
	}
	note := ""
	if st.Full > 0 && slices.ContainsFunc(st.Stores, lacksRoom) {
		note = fmt.Sprintf("; %d of %d chains cannot use it while a store is full", st.Full, withoutPositions(st).Chains)
	}
	fmt.Fprintf(b, "  total: %s used, %s free on %s%s\n", phrase.FormatSize(st.Space.Used), phrase.FormatSize(st.Space.Free), devices, note)
	if st.Usable != nil {
		fmt.Fprintf(b, "  usable: %s\n", UsableText(*st.Usable))
	}
	b.WriteString("  \"used\" includes logs and deleted data; \"size\" is that of the file system; " +
		"`catena store list` shows only replicas and each store's share\n")
	printSharedDevices(b, st)
	printBetterCode(b, st)
}

// wholeDisk returns the number of a store's disk, or "" if it is unknown.
func wholeDisk(sp *adminapi.Space) string { return cmp.Or(sp.Disk, sp.Device) }

// groupStores groups stores by a key, in the order of their first appearance. It leaves out those whose key is empty.
func groupStores(stores []adminapi.Store, keyOf func(adminapi.Store) string) (groups [][]adminapi.Store) {
	index := map[string]int{}
	for _, s := range stores {
		key := keyOf(s)
		if i, ok := index[key]; ok {
			groups[i] = append(groups[i], s)
		} else if key != "" {
			index[key] = len(groups)
			groups = append(groups, []adminapi.Store{s})
		}
	}
	return groups
}

// storesByDisk returns the stores of each physical disk that is known.
func storesByDisk(st adminapi.Status) [][]adminapi.Store {
	return groupStores(st.Stores, func(s adminapi.Store) string {
		if s.Space == nil || s.Space.Device == "" {
			return ""
		}
		return s.Machine() + " " + wholeDisk(s.Space)
	})
}

// printSharedDevices names the stores that share a disk, and what its failure would mean.
func printSharedDevices(b *strings.Builder, st adminapi.Status) {
	disks := storesByDisk(st)
	for _, stores := range disks {
		if len(stores) == 1 {
			continue
		}
		printSharedDevice(b, st, stores)
		if len(disks) > 1 && !HasSeveralNodes(st) && haveMostMasters(st, stores) {
			b.WriteString("    most masters are on it, so the server cannot start without it: bring back or add directories on other disks until there are three\n")
		}
	}
}

// printSharedDevice names the stores of one disk.
func printSharedDevice(b *strings.Builder, st adminapi.Status, stores []adminapi.Store) {
	var paths []string
	first := stores[0].Space
	shared := fmt.Sprintf("device %s: its free space counts once, and", first.Device)
	for _, s := range stores {
		paths = append(paths, Location(st, s))
		if s.Space.Device != first.Device {
			shared = fmt.Sprintf("disk %s:", wholeDisk(first))
		}
	}
	fmt.Fprintf(b, "  %s share %s if it fails, all of them fail\n", phrase.ShortList(paths), shared)
}

func haveMostMasters(st adminapi.Status, stores []adminapi.Store) bool {
	masters := 0
	for _, s := range stores {
		if slices.Contains(mastersWithFiles(st), s.ID) {
			masters++
		}
	}
	return canStartWith(st, masters)
}

// printAdvice prints the advice about each store. Stores with the same advice, like those on one full disk, share a paragraph.
func printAdvice(b *strings.Builder, stores []adminapi.Store) {
	paragraph := func(s adminapi.Store) string {
		if s.Next == "" {
			return ""
		}
		return strings.Join(adviceLines(s), "\n    ")
	}
	for _, group := range groupStores(stores, paragraph) {
		var ids []string
		for _, s := range group {
			ids = append(ids, s.ID[:8])
		}
		fmt.Fprintf(b, "  store %s: %s\n", strings.Join(ids, ", "), paragraph(group[0]))
	}
}

func adviceLines(s adminapi.Store) []string {
	text := StateText(s)
	if !s.AwaySince.IsZero() {
		text += " since " + s.AwaySince.Format(time.RFC3339) // the format of times in Next
	}
	if s.AwayOrLonger {
		text += " or longer (it was already absent when this server started)"
	}
	parts := []string{text}
	if s.Reason != "" {
		parts = append(parts, s.Reason)
	}
	return append(parts, strings.Split(s.Next, "; ")...)
}

// StateText returns the health of a store and its intent.
func StateText(s adminapi.Store) string {
	if s.Removed {
		return "removed"
	}
	return withIntent(HealthText(s), s.Intent, s.Drained)
}

// withIntent prefixes the health of a store or node with its intent. If there is an intent, good health is omitted.
func withIntent(health, intent string, drained bool) string {
	word := "draining"
	switch {
	case intent == "":
		return health
	case intent == adminapi.ActionRemove:
		word = "removing"
	case drained:
		word = "drained"
	}
	if health == "live" || health == "alive" {
		return word
	}
	return word + ", " + health
}

func HealthText(s adminapi.Store) string {
	switch {
	case s.State != "live":
		return s.State
	case !s.Alive:
		return "silent"
	case s.Inaccessible:
		return "inaccessible"
	case !s.HangingSince.IsZero():
		return "not responding"
	case IsFailing(s):
		return "failing"
	case s.Full:
		return "full"
	case !s.SlowSince.IsZero():
		return "slow"
	case s.Space != nil && s.Space.Damaged > 0:
		return fmt.Sprintf("live, %d damaged", s.Space.Damaged)
	case s.Space != nil && s.Space.DamagedReads > 0:
		return "live, had damage"
	}
	return "live"
}
