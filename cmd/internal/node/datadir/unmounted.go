package datadir

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
)

// findUnmounted returns a copy of given in which the DIRs whose file system is missing have the state
// Unmounted, whatever is below the mount point. DIRs without a store on a disk that hides one are Covering.
// DIRs that the operator overrides are unchanged.
func findUnmounted(given []DirState, o Options) []DirState {
	found := slices.Clone(given)
	// A store below a mount point may be of another cluster, or have a higher generation than the
	// stores on the disks. So the host records exclude such stores before any record is chosen.
	for i := range found {
		if d := &found[i]; d.hasStore() && !o.allowsStore(*d) {
			d.compareMount(d.Host.Mount)
		}
	}
	if !o.NewCluster {
		findBelow(found)
		setAsideOthers(found)
	}
	r, _ := newest(byState(found, Identified))
	for i := range found {
		d := &found[i]
		was, allowed := r.mountAt(d.Path), slices.Contains(o.NewStores, d.Path)
		if len(r.Stores) == 0 {
			was, allowed = d.Host.Mount, o.NewCluster || o.Joins && allowed
		}
		switch {
		case r.isReplaced(given[i].File.Store) && slices.Contains(o.ReplacedStores, d.Path):
			*d = given[i]
		case d.hasStore() && !d.isCopyFrom(was): // a copy was restored on another host, which has no host records
			d.compareMount(was)
		case d.isBare() && !allowed:
			d.compareMount(was)
			d.findCovered(was)
			d.compareWithOthers(r)
		}
	}
	return found
}

// findBelow finds stores of a cluster that was created while the disks of another one were missing. If some of these
// disks are mounted again, the stores in the other DIRs have the state Unmounted: they are below the mount points of the rest.
func findBelow(found []DirState) {
	for _, disk := range byState(found, Identified) {
		r := disk.File.Record
		for i := range found {
			d := &found[i]
			if d.State == Identified && d.File.Record.Cluster == disk.Covered && disk.Covered != r.Cluster {
				d.compareMount(r.mountAt(d.Path))
			}
		}
	}
}

// hasStore reports whether a DIR has files of a store.
func (d DirState) hasStore() bool {
	return slices.Contains([]State{Identified, Damaged, Newer}, d.State)
}

// isBare reports whether a DIR may be a mount point without its disk. Operators may put a file into a
// mount point, or make it read-only, to prevent writes.
func (d DirState) isBare() bool {
	return slices.Contains([]State{Missing, Empty, Foreign, NotUsable}, d.State)
}

// isCopyFrom reports whether the store in a DIR was used on the given mount last. It then comes
// from there. An older store has the mount of an earlier start in its record.
func (d DirState) isCopyFrom(m Mount) bool {
	return d.State == Identified && d.File.Record.mountAt(d.Path) == m
}

// allowsStore reports whether the operator allows to use the store in a DIR although the host record
// names another file system. NewStores allows a store that was copied from there. NewCluster
// allows another cluster, which was created or interrupted while the disks were missing.
func (o Overrides) allowsStore(d DirState) bool {
	return slices.Contains(o.NewStores, d.Path) && d.isCopyFrom(d.Host.Mount) ||
		o.NewCluster && d.State == Identified && d.File.Record.Cluster != d.Host.Cluster
}

// compareMount sets the state Unmounted if the file system that a DIR was on is not mounted.
func (d *DirState) compareMount(was Mount) {
	if !isUnmounted(was, d.Mount) {
		return
	}
	detail := fmt.Sprintf("its file system is not mounted at %s", was.Point)
	if d.Mount.InMemory {
		detail += ", and the file system that is there instead keeps its files only in memory"
	} else if d.Mount.Point == was.Point {
		detail += fmt.Sprintf(", which leads to %s on another file system instead", d.Mount.Inner)
	}
	switch {
	case d.isCopyFrom(was):
		detail += fmt.Sprintf(" (below the mount point is a copy of its store, which is used only with --new-store %s)", d.Path)
	case d.hasStore():
		// It can be an old copy, but also another cluster, or a store that was replaced by mistake.
		detail += " (below the mount point is a store that is not used: keep it, because it may have the only copies of some objects)"
	}
	d.State, d.Detail, d.File = Unmounted, detail, File{}
}

// findCovered sets the state Covering if a disk is mounted over the file system that a DIR was on.
func (d *DirState) findCovered(was Mount) {
	if d.isBare() && isUnmounted(d.Mount, was) {
		d.State = Covering
		d.Detail = fmt.Sprintf("a disk without a store is mounted at %s, and the data may be below the mount point: unmount the disk to use it", d.Mount.Point)
	}
}

// compareWithOthers sets the state Unmounted if a new DIR has no file system of its own, but all stores
// have one. Its mount point would get copies of existing objects, and a disk that is mounted later would hide them.
func (d *DirState) compareWithOthers(r Record) {
	if d.State != Empty || !d.lacksOwnDisk(r) {
		return
	}
	d.State = Unmounted
	d.Detail = fmt.Sprintf("it is new, and its disk is probably not mounted, because only the other directories have file systems of their own: "+
		"mount it and restart; to use the directory without a disk, start once with --new-store %s", d.Path)
}

// lacksOwnDisk reports whether a DIR at a new path has no file system of its own, although all stores have one.
func (d DirState) lacksOwnDisk(r Record) bool {
	return len(r.Stores) > 0 && r.mountAt(d.Path) == (Mount{}) &&
		!slices.ContainsFunc(r.Stores, func(s Store) bool { return !s.Replaced() && !s.isDropped() && !d.lacksDiskBeside(s.Mount) })
}

// lacksDiskBeside reports whether a new DIR has no file system of its own, given the Mount of another DIR that may have one.
func (d DirState) lacksDiskBeside(other Mount) bool {
	m := d.Mount
	isBound := (m.Point == d.Path || inside(m.Point, d.Path)) && filepath.Join(m.Point, m.Inner) != d.Path
	// A data disk is mounted, although it has the state directory too.
	m.System = m.System && (m.Point == "/" || isBound && m.Inner != other.Inner)
	return lacksDisk(other, m) || isBound && isBelowMountPoint(other, m)
}

// unmountedAtFirstStart returns a problem for each new DIR that has no file system of its own, although another one has.
// It would count as a disk in the choice of the layout, and its disk would hide its store once it is mounted.
func unmountedAtFirstStart(found []DirState, o Options) (problems []string) {
	flags := ""
	for _, d := range found {
		i := slices.IndexFunc(found, func(other DirState) bool { return d.lacksDiskBeside(other.Mount) })
		isAllowed := slices.Contains(o.NewStores, d.Path) || !d.Host.Cluster.IsZero() // unmountedCluster judges the DIRs that the host knows
		if i >= 0 && !isAllowed {
			problems = append(problems, fmt.Sprintf("%s is not mounted: %s, but %s has a disk of its own", d.Path, d.whereInstead(), found[i].Path))
			flags += " --new-store " + phrase.ShellQuote(d.Path)
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return append(problems, "mount what is missing, and start again; if this is intended, start once with"+flags)
}

// whereInstead describes the place of a DIR that has no file system of its own.
func (d DirState) whereInstead() string {
	switch m := d.Mount; {
	case m.InMemory:
		return "it keeps its files only in memory"
	case m.Point == d.Path:
		return fmt.Sprintf("it is only the folder %s of the host", m.Inner)
	default:
		return "it is only a folder in the file system at " + m.Point
	}
}

// isReplaced reports whether another store has replaced this one.
func (r Record) isReplaced(id chain.StoreID) bool {
	s, ok := r.Find(id)
	return ok && s.Replaced()
}

// mountAt returns the mount of the latest store recorded at a path.
func (r Record) mountAt(path string) Mount { return r.lastAt(path).Mount }

// lastAt returns the latest store recorded at a path, or zero.
func (r Record) lastAt(path string) Store {
	for _, s := range slices.Backward(r.Stores) {
		if s.Path == path {
			return s
		}
	}
	return Store{}
}

// unmountedCluster returns problems if a new cluster would use directories of another one, unless they are where
// they were: then somebody has emptied them. If a host record cannot be read, its directory may belong to a cluster.
func unmountedCluster(found []DirState, o Options) (problems []string) {
	for _, d := range found {
		switch {
		case d.State == Unmounted || d.State == Covering:
			problems = append(problems, fmt.Sprintf("directory %s belongs to cluster %s, but %s", d.Path, d.Host.Cluster, d.Detail))
		case o.NewCluster, o.Joins && (!d.Host.Cluster.IsZero() || slices.Contains(o.NewStores, d.Path)): // a new disk, or a new node
		case !d.Host.Cluster.IsZero() && !isSamePlace(d.Host.Mount, d.Mount):
			problems = append(problems, fmt.Sprintf("directory %s belongs to cluster %s, but that was on another file system, or in another directory of it", d.Path, d.Host.Cluster))
		case !d.Host.Cluster.IsZero() && len(d.Last.Paths) > 0 && !slices.ContainsFunc(d.Last.Paths, func(p string) bool { return indexOf(found, p) >= 0 }):
			problems = append(problems, fmt.Sprintf("directory %s belonged to cluster %s, whose last start used %s instead: start with these directories", d.Path, d.Host.Cluster, strings.Join(d.Last.Paths, ", ")))
		case d.Host.Cluster.IsZero() && !d.MissingDisk.Cluster.IsZero():
			h := d.MissingDisk
			problems = append(problems, fmt.Sprintf("directory %s is new, but the disk at %s is not mounted, on which cluster %s has %s", d.Path, h.Mount.Point, h.Cluster, h.Path))
		case d.HostErr != nil:
			problems = append(problems, fmt.Sprintf("cannot read this host's record of directory %s (%v): it may belong to a cluster whose disk is not mounted; mount the disk, or make the record readable for the server's user", d.Path, d.HostErr))
		}
	}
	switch {
	case len(problems) == 0:
		return nil
	case o.Joins:
		return append(problems, "not joining with directories whose disks may be missing: mount the disks, or unmount those that hide them, and restart; "+
			"to use a directory as it is, start once with --new-store DIR")
	case o.NewCluster:
		return append(problems, "--new-cluster needs directories that are empty or have another cluster: bring back the disks of this one, or name other directories, and keep these as they are")
	}
	return append(problems, "not creating a new cluster while another one may be missing: give its directories, mount its disks, or unmount those that hide it, and restart; "+
		"to go on without it, start once with --new-cluster, which uses another cluster below the mount points, or creates one if they are empty"+o.forgetRemedy())
}

// checkGiven returns a problem for each path of an override that is not a DIR.
func checkGiven(flag string, paths []string, found []DirState) (problems []string) {
	for _, path := range paths {
		if indexOf(found, path) < 0 {
			problems = append(problems, fmt.Sprintf("%s %s: not one of the data directories", flag, path))
		}
	}
	return problems
}
