package datadir

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"catena/chain"
)

// State is the state of a DIR at the start.
type State int

// The states of a DIR. Only an Identified one is known to have a store.
const (
	// Missing means that nothing exists at the path.
	Missing State = iota + 1
	// Empty is a directory without files, except for litter, LOCK, temporary files of
	// an interrupted write, and folders that ask for buckets.
	Empty
	// Identified is a directory with a valid identity file.
	Identified
	// Foreign is a directory with files, but without an identity.
	Foreign
	// NotDirectory is a file or something else that is not a directory.
	NotDirectory
	// Damaged is a directory whose identity file is corrupt, or missing although there are
	// other files of a store.
	Damaged
	// Newer is a directory whose identity file was written by a newer release.
	Newer
	// NotUsable is a directory that cannot be written because of permissions, a read-only
	// mount or a full disk.
	NotUsable
	// Unmounted is a directory whose file system is not mounted. Only Decide sets it.
	Unmounted
	// Covering is a directory without a store on a disk that is mounted over the directory of a
	// store. Only Decide sets it.
	Covering
	// Dead is a directory on a device that returns I/O errors.
	Dead
	// InUse is a directory that another process has locked.
	InUse
	// OtherCluster is a directory with a store of another cluster than the one that this host used there. Only Decide
	// sets it.
	OtherCluster
	// NotOpened is a directory that could not be inspected for lack of file descriptors.
	NotOpened
	// Removed is the directory of a store that was removed. Only Decide sets it.
	Removed
	// OtherHistory is a directory that a recovery went on without, or that has had another recovery. Only Decide sets it.
	OtherHistory
)

// DirState describes a DIR at the start.
type DirState struct {
	// Path is absolute and clean.
	Path  string
	State State
	// Added is set if the start was not given the DIR: see Store.Added.
	Added bool
	// Detail completes a message. It is the error, the first foreign file, or the pid.
	Detail string
	// Advice, if set, is what to do about a Foreign or NotUsable directory.
	Advice string
	// Denied is set if State is NotUsable because of permissions.
	Denied bool
	// Hung is set if State is Dead because the disk did not respond to Config.Probe.
	Hung bool
	// LacksCall is set if State is NotUsable because the file system refuses a call. Detail has the remedy.
	LacksCall bool
	// File is the identity file if State is Identified. If the directory cannot be written,
	// or its device failed after the identity was read, only File.Store is set.
	File File
	// Mount is the mount of the directory, or the one that it would have if it were created.
	Mount Mount
	// Host is the host record of the path, or zero if there is none. HostErr is set if it cannot be
	// read. Then the path may belong to a cluster.
	Host    HostRecord
	HostErr error
	// Last is the newest start of the cluster in Host, or zero if unknown.
	Last hostGeneration
	// MissingDisk is the host record of a directory whose disk would contain this one, but is not mounted, or zero.
	MissingDisk HostRecord
	// Enclosing is the directory of a store that contains this one, or empty.
	Enclosing string
	// Covered is the cluster that used the path before a disk was mounted over it, or zero. It stays set
	// when the start updates Host. CoveredStart is the time of that cluster's last start, or zero if unknown.
	Covered      chain.ClusterID
	CoveredStart time.Time
	// Device and Inode identify the directory. They are 0 if unknown.
	Device, Inode uint64
}

// setHost sets the host record of the path, and the last start of its cluster.
func (d *DirState) setHost(h HostRecord, last hostGeneration) {
	d.Host, d.Last = h, last
	if isUnmounted(d.Mount, h.Mount) {
		d.Covered, d.CoveredStart = h.Cluster, last.Started
	}
}

// refusal returns a message if the operator has to fix something, or "".
func (d DirState) refusal() string {
	switch d.State {
	case Foreign:
		return fmt.Sprintf("directory %s is not empty (it has %s) but has no Catena identity: %s", d.Path, d.Detail, cmp.Or(d.Advice, "use an empty directory, or the right one"))
	case NotDirectory:
		return fmt.Sprintf("%s is not a directory: give one; for a container, the source of its volume must be a directory too", d.Path)
	case Newer:
		return fmt.Sprintf("directory %s was %s: use that release, or its image", d.Path, d.Detail)
	case NotUsable:
		if d.LacksCall {
			return fmt.Sprintf("directory %s cannot be used: %s", d.Path, d.Detail)
		}
		return fmt.Sprintf("directory %s is not writable (%s): %s", d.Path, d.Detail, cmp.Or(d.Advice, "fix this, or start without the directory"))
	case InUse:
		return fmt.Sprintf("directory %s is in use by another process%s: stop that process first; it may run in another container with the same volume, which `docker ps` lists", d.Path, d.Detail)
	case OtherCluster:
		return fmt.Sprintf("directory %s cannot be used: %s", d.Path, d.Detail)
	case NotOpened:
		return fmt.Sprintf("directory %s cannot be opened (%s): raise the limit of open files (in a compose file, ulimits: nofile) and restart", d.Path, d.Detail)
	}
	return ""
}

// canSkip reports whether a start can go on without an unusable DIR. Its path or its store must
// be in the record. Otherwise, the DIR is probably a mistake in the command line. A DIR that lacks a call is left out like a dead one.
func (r Record) canSkip(d DirState) bool {
	broken := slices.Contains([]State{NotUsable, NotDirectory, Foreign, OtherCluster}, d.State)
	isRecorded := slices.ContainsFunc(r.Stores, func(s Store) bool { return s.Path == d.Path || s.ID == d.File.Store })
	return r.Formed && (broken && isRecorded || d.LacksCall)
}

// absence returns why a DIR has no usable store.
func (d DirState) absence() string {
	switch d.State {
	case Missing:
		return "the directory did not exist at the start"
	case Empty:
		return "the directory is empty"
	case Damaged:
		return "its identity file is unreadable: " + d.Detail
	case Dead:
		return "the device fails: " + d.Detail
	case NotUsable:
		return "the directory cannot be written: " + d.Detail
	case NotDirectory:
		return "it is not a directory"
	case Foreign:
		return "the directory has no Catena identity, but has " + d.Detail
	case Unmounted, Covering, OtherCluster, Removed, OtherHistory:
		return d.Detail
	}
	return fmt.Sprintf("the directory has another store, %s", d.File.Store)
}

// checkDistinct returns a problem for each directory that is given twice or is inside another
// one.
func checkDistinct(found []DirState) (problems []string) {
	for i, a := range found {
		if a.Enclosing != "" {
			problems = append(problems, fmt.Sprintf("directory %s is inside %s, which has a store: give that directory itself", a.Path, a.Enclosing))
		}
		for _, b := range found[i+1:] {
			switch {
			case a.Path == b.Path:
				problems = append(problems, fmt.Sprintf("directory %s is given twice", a.Path))
			case a.Inode != 0 && a.Inode == b.Inode && a.Device == b.Device:
				problems = append(problems, fmt.Sprintf("%s and %s are the same directory", a.Path, b.Path))
			case inside(a.Path, b.Path):
				problems = append(problems, fmt.Sprintf("directory %s is inside %s", b.Path, a.Path))
			case inside(b.Path, a.Path):
				problems = append(problems, fmt.Sprintf("directory %s is inside %s", a.Path, b.Path))
			}
		}
	}
	return problems
}

// inside reports whether path is below dir.
func inside(dir, path string) bool {
	sep := string(filepath.Separator)
	return strings.HasPrefix(path, strings.TrimSuffix(dir, sep)+sep)
}

// setAsideOthers sets the state OtherCluster for the DIRs with a store of an unexpected cluster: this host used them for
// a cluster of which other DIRs have stores. A used disk may be mounted there.
func setAsideOthers(found []DirState) {
	known := byState(found, Identified)
	for i := range found {
		d := &found[i]
		expected, has := d.Host.Cluster, d.File.Record.Cluster
		if d.State != Identified || expected.IsZero() || expected == has {
			continue
		}
		if slices.ContainsFunc(known, func(k DirState) bool { return k.File.Record.Cluster == expected }) {
			d.State, d.File = OtherCluster, File{}
			d.Detail = fmt.Sprintf("it has a store of another cluster, %s: mount the right disk, or a blank one", has)
		}
	}
}

// checkSameCluster returns a problem for each directory of another cluster or node, and for two
// directories with the same store. All must be Identified.
func checkSameCluster(found []DirState) (problems []string) {
	owner := map[chain.StoreID]string{}
	for i, d := range found {
		first := found[0].File.Record
		switch r := d.File.Record; {
		case r.Cluster != first.Cluster:
			problems = append(problems, fmt.Sprintf("directory %s belongs to cluster %s, but %s to cluster %s: mount the right disk, or start without the directory of the other cluster", d.Path, r.Cluster, found[0].Path, first.Cluster))
		case r.Node != first.Node:
			problems = append(problems, fmt.Sprintf("directory %s belongs to node %s of the cluster, but %s to node %s: mount the right disk, or start without the directory of the other node", d.Path, r.Node, found[0].Path, first.Node))
		}
		if other, ok := owner[d.File.Store]; ok {
			problems = append(problems, fmt.Sprintf("directories %s and %s both have store %s: one is a copy, start without it", other, d.Path, d.File.Store))
		}
		owner[found[i].File.Store] = d.Path
	}
	return problems
}

// byState returns the DIRs with the given state.
func byState(found []DirState, s State) (out []DirState) {
	for _, d := range found {
		if d.State == s {
			out = append(out, d)
		}
	}
	return out
}

func paths(found []DirState) string {
	out := make([]string, len(found))
	for i, d := range found {
		out[i] = d.Path
	}
	return strings.Join(out, ", ")
}
