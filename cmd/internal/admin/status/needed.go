package status

import (
	"cmp"
	"fmt"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// DrainedText returns the lines that follow the name of a drained store.
func DrainedText(st adminapi.Status, s adminapi.Store) string {
	text := fmt.Sprintf("is drained: %s\n  %s\n", UnplugAdvice(st, s), removeAdvice(s.ID))
	if s.Serves() {
		text += "  until you remove it, it may get copies again if another disk fails: check `catena store list` just before you unplug it\n"
	}
	return text
}

// removeAdvice returns the step that follows the drain of a store.
func removeAdvice(id string) string {
	return fmt.Sprintf("to take it out of the cluster: catena store remove %.8s", id)
}

// UnplugAdvice returns advice on unplugging the disk of a drained or removed store. Other stores may share the disk. A store that is
// down reports no disk, so it may share any of its host.
func UnplugAdvice(st adminapi.Status, s adminapi.Store) string {
	const unneeded = "its directory is no longer needed, but "
	var sharing, unknown []string
	for _, o := range st.Stores {
		switch {
		case o.ID == s.ID || o.State == "replaced" || o.Removed:
		case o.Host == s.Host && o.Path == s.Path && o.Serves() && !s.Serves():
			return fmt.Sprintf("its old disk is no longer needed, but keep the one that is at %s now, which has store %.8s", o.Path, o.ID)
		case o.Drained:
		case !hasKnownDisk(o) && o.Host == s.Host:
			unknown = append(unknown, cmp.Or(o.Path, fmt.Sprintf("%.8s", o.ID)))
		case isSameDisk(o, s):
			sharing = append(sharing, o.Path)
		}
	}
	switch {
	case len(sharing) > 0:
		return unneeded + "keep its disk, which also has " + phrase.ShortList(sharing)
	case !hasKnownDisk(s):
		return unneeded + "the server cannot tell which disk it is on: before you unplug or erase a disk, " +
			"check that it has no other data directory, also of another cluster"
	case len(unknown) > 0:
		return unneeded + "the server cannot tell whether its disk also has " + phrase.ShortList(unknown) + ": check that before you unplug it"
	}
	return "it is safe to unplug its disk"
}

func hasKnownDisk(s adminapi.Store) bool { return s.Space != nil && s.Space.Device != "" }

// SwitchOffAdvice returns advice on switching off the host of a drained or removed node. Other nodes may share the host.
func SwitchOffAdvice(st adminapi.Status, n adminapi.Node) string {
	text := "it is safe to switch off its host"
	other := slices.IndexFunc(st.Nodes, func(o adminapi.Node) bool { return o.ID != n.ID && o.Host == n.Host && o.Alive && !o.Drained })
	hasStores := slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Node == n.ID && s.Serves() })
	switch {
	case n.Alive && hasStores && (IsDegraded(st) || st.Unwritable > 0):
		text = fmt.Sprintf("keep it running while files lack copies or cannot be written; `catena node drain --cancel %.8s` uses it again", n.ID)
	case other >= 0:
		text = fmt.Sprintf("it is no longer needed, but keep its host, which also runs node %.8s", st.Nodes[other].ID)
	case HostRisk(st) != "":
		text = fmt.Sprintf("it holds no files, but %s; see `catena status`", HostRisk(st))
	}
	if n.Alive && slices.Contains(n.Roles, "s3api") {
		text += "; it still serves S3, so first send its clients elsewhere"
	}
	return text
}

// StoreNeededFor returns why the cluster still needs a store, as the end of a sentence, or "" if it does not.
func StoreNeededFor(st adminapi.Status, s adminapi.Store) string {
	switch {
	case st.Leader == "" || !KnowsChains(st):
		return "waits for a leader of the masters"
	case s.Replicas > 0:
		return stillHas(s.ReplicaBytes)
	case s.NeededShards > 0:
		return "is still needed to read some coded files"
	case s.OnlyCopy > 0:
		return "still has the only copy of some files"
	case HasVoter(st, s):
		return "still has a voter"
	case s.Leftover > 0 && st.Below > 0: // what is left on it may be the only copy of a chunk
		return "is kept while " + MissingCopies(st)
	case s.Leftover > 0 && s.Serves():
		return "still has to delete the files that have moved"
	case st.VotersReady < st.VotersWanted:
		return "waits until all voters are ready"
	}
	return ""
}

func stillHas(bytes int64) string { return "still has data to move (" + phrase.FormatSize(bytes) + ")" }

// NodeNeededFor is like StoreNeededFor, but for a node.
func NodeNeededFor(st adminapi.Status, n adminapi.Node) string {
	if replicas, bytes := NodeLoad(st, n); replicas > 0 {
		return stillHas(bytes)
	}
	if n.Voter {
		return "still has a voter"
	}
	for _, s := range StoresOfNode(st, n) {
		if why := StoreNeededFor(st, s); why != "" {
			return why
		}
	}
	return StoreNeededFor(st, adminapi.Store{}) // the reasons that concern the whole cluster
}

// HasVoter reports whether a voter in the directory of a store votes, or may return.
func HasVoter(st adminapi.Status, s adminapi.Store) bool {
	return slices.ContainsFunc(st.Masters, func(m adminapi.Master) bool {
		return m.Store == s.ID && m.Role != master.RoleSpare && m.Role != master.RoleDead
	})
}

// MissingCopies describes a cluster with chains below the factor.
func MissingCopies(st adminapi.Status) string {
	if st.Below == st.Confirming && (st.Coding == nil || st.Coding.Degraded == 0) {
		return "new copies are being confirmed"
	}
	return "some files lack a copy or a shard"
}
