package datadir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"catena/chain"
)

// Options are the inputs of Decide other than the DIRs.
type Options struct {
	// NewID returns a random id. Required.
	NewID func() chain.ID128
	// SegmentSize is the segment size of a new node, in bytes. 0 means DefaultSegmentSize.
	SegmentSize int64
	// Seen has the newest start of each node that the host knows, by Record.hostKey.
	Seen map[chain.ClusterID]hostGeneration
	// Listed has the stores that the node's witness lists, by Record.Witness.
	Listed map[uint64][]chain.StoreID
	// Roles are the roles of the node. 0 means all.
	Roles chain.Roles
	// Joins is set if a new node joins a cluster. The caller then replaces the ids of cluster and node in the plan.
	Joins bool
	// Voters is Config.Voters.
	Voters int
	// StateDir is Config.StateDir, for messages.
	StateDir string
	// OnlyCopies is set if the start has not looked at added DIRs, because the given ones may be copies.
	OnlyCopies bool
	Overrides
}

// Overrides allow one start to ignore that a disk seems not to be mounted, or to hide a store.
type Overrides struct {
	// NewCluster allows a new cluster although another one is missing or hidden. It also allows a cluster
	// that was created in this way.
	NewCluster bool
	// NewStores are DIRs that may be used although their disk is missing, or hides a store. An empty one
	// replaces the store of this path, if there was one. One with a copy of the store is used as it is.
	NewStores []string
	// Replace has former paths of lost stores. Empty DIRs at new paths replace them.
	Replace []string
	// ReplacedStores are DIRs whose stores were replaced, and are used again. The stores that
	// have replaced them stay in use.
	ReplacedStores []string
	// OlderState allows a start to use older copies. If there is no start without them, the missing stores
	// are given up.
	OlderState bool
	// RebuildIdentity are DIRs whose identity is damaged or missing, and is written again.
	RebuildIdentity []string
	// NewMasterKey allows a new master key if no DIR has readable keys. The caller of Open creates it.
	NewMasterKey bool
	// Restoring allows a start without a majority of the voters, because the masters are restored from a backup.
	Restoring bool
}

// Plan is what a start does with the DIRs.
type Plan struct {
	// Fresh is set if no DIR had a formed identity, which means that nothing was ever served.
	// Only then does the caller create keys, bootstrap voters and call Set.Form.
	Fresh bool
	// Record is the record that every DIR in use will have.
	Record Record
	// Use has the DIRs to serve from, in the order of the command line, and then the added ones. The last DIR of a shared
	// node stays in use when its store is removed.
	Use []Use
	// Lost has the recorded stores that cannot be used.
	Lost []Lost
	// Ignored has the DIRs that are not used.
	Ignored []Ignored
	// Notes are messages for the log about all of this, and about shared devices and the
	// number of masters.
	Notes []string
	// Warnings are messages for the log about damaged identities.
	Warnings []string
	// Repaired lists the stores whose damaged identity files this start has restored.
	Repaired []chain.StoreID
	// replacedAt has the DIRs of the stores that were replaced before this start.
	replacedAt map[chain.StoreID]string
	// formerVoters has the voters of a shared node before this start.
	formerVoters []chain.StoreID
	// listed has the stores that the witness lists, and current those of them that are in use and not older copies. On a shared
	// node, current has the stores in use that are as new as the host's record of the node.
	listed, current []chain.StoreID
}

// Use is a DIR to serve from. Create, Stale and Replaces apply to this start only.
type Use struct {
	Path  string
	Store chain.StoreID
	// Create is set if the DIR has no identity yet.
	Create bool
	// Stale is set if the DIR has another record than the plan.
	Stale bool
	// Replaces is the lost store that this one replaces, or zero if there is none.
	Replaces chain.StoreID
}

// Lost is a recorded store that is not present. The plan may replace it.
type Lost struct {
	// Store is its record. If another DIR has its data, Path is that DIR.
	Store  Store
	Reason string
	// State is the state of its directory, or Missing if that is not among the DIRs.
	State State
	// Found is the other store in its directory if State is Identified.
	Found chain.StoreID
	// Hidden is set if another disk is mounted over its directory.
	Hidden bool
	// OlderCopy is set if its directory has an older copy of it.
	OlderCopy bool
	// Hung is set if its disk did not respond to Config.Probe.
	Hung bool `json:",omitempty"`
}

// Ignored is a DIR that is not used.
type Ignored struct {
	Path, Reason string
	// Covered is set if this is the directory below the disk that is mounted at Path.
	Covered bool
}

// refuse returns an error with one message per line, or nil if there is none.
func refuse(problems ...string) error {
	errs := make([]error, len(problems))
	for i, p := range problems {
		errs[i] = errors.New(p)
	}
	return errors.Join(errs...)
}

// Decide returns a plan for the DIRs, or an error with one message for each problem. It is pure.
func Decide(found []DirState, o Options) (Plan, error) {
	if len(found) == 0 {
		return Plan{}, refuse("no data directory")
	}
	if problems := checkDistinct(found); len(problems) > 0 {
		return Plan{}, refuse(problems...) // the same directory is InUse the second time, which would mislead
	}
	found = forgetUnfinishedAdds(found)
	if o.Joins {
		found = forgetUnfinishedJoin(found)
	}
	found, record, note, err := examine(found, &o)
	if err != nil {
		return Plan{}, err
	}
	p, err := planFor(found, record, o)
	if err != nil {
		return Plan{}, errors.Join(err, refuse(coveredClusters(found, record)...))
	}
	if record.Formed && note != "" {
		// There are two records of one generation. Overwrite both.
		p.Notes = append(p.Notes, note)
		p.raiseGeneration(record)
	}
	p.ignoreCovered(found)
	return p, nil
}

// examine returns a copy of the DIRs in which those that must not be used are set aside, and the results of newest. It removes
// from o what the host knows of another history.
func examine(given []DirState, o *Options) (found []DirState, record Record, note string, _ error) {
	var problems []string
	found, *o, problems = chooseHistory(given, *o)
	if len(problems) > 0 {
		return nil, Record{}, "", refuse(problems...)
	}
	found = demoteDiverged(findUnmounted(found, *o), *o)
	record, note = newest(byState(found, Identified))
	setAsideRemoved(found, record, *o)
	known := byState(found, Identified)
	problems = slices.Concat(checkHalted(known, record), checkGiven("--new-store", o.NewStores, found), checkGiven("--replaced-store", o.ReplacedStores, found), checkSameCluster(known), checkRoles(record, *o))
	for _, d := range found {
		if s := d.refusal(); s != "" && !record.canSkip(d) {
			problems = append(problems, s)
		}
		if d.State == Removed && slices.Contains(o.ReplacedStores, d.Path) {
			problems = append(problems, fmt.Sprintf("the store in %s was removed, so --replaced-store cannot use it again: "+
				"to keep its files, unmount its disk; then start without the flag", d.Path))
		}
	}
	return found, record, note, refuse(problems...)
}

// planFor returns the plan for DIRs that can be used. record is their newest record.
func planFor(found []DirState, record Record, o Options) (Plan, error) {
	if record.Formed {
		return restart(found, record, o)
	}
	if problems := checkUnformed(found, record, o); len(problems) > 0 {
		return Plan{}, refuse(problems...)
	}
	if len(record.Stores) == 0 {
		return newNode(found, o)
	}
	return resumeForming(found, record)
}

// ignoreCovered ignores the DIRs of another cluster that are below the mount points of disks in use.
func (p *Plan) ignoreCovered(found []DirState) {
	for _, d := range found {
		if d.Covered.IsZero() || d.Covered == p.Record.Cluster {
			continue
		}
		last := "at an unknown time"
		if !d.CoveredStart.IsZero() {
			last = "at " + d.CoveredStart.UTC().Format(time.RFC3339)
		}
		why := fmt.Sprintf("it belongs to another cluster, %s, which was last started %s and may have objects that this one lacks; "+
			"to read them, stop the server, unmount the disks, and start once with --new-cluster", d.Covered, last)
		p.Ignored = append(p.Ignored, Ignored{Path: d.Path, Reason: why, Covered: true})
		p.Notes = append(p.Notes, fmt.Sprintf("the directory below the mount point of %s is not used: %s", d.Path, why))
	}
}

// coveredClusters returns how to go on with the clusters below the mount points, if a start with the record is refused.
func coveredClusters(found []DirState, r Record) (hints []string) {
	for _, d := range byState(found, Identified) {
		if !d.Covered.IsZero() && d.Covered != r.Cluster {
			hints = append(hints, fmt.Sprintf("the last start used another cluster, %s, which is below the mount point of %s: to use that one, unmount the disk", d.Covered, d.Path))
		}
	}
	return hints
}

// newNode returns the plan for a first start, in which no DIR has an identity.
func newNode(found []DirState, o Options) (Plan, error) {
	if problems := unmountedCluster(found, o); len(problems) > 0 {
		return Plan{}, refuse(problems...)
	}
	for _, d := range found {
		if d.State != Missing && d.State != Empty {
			return Plan{}, refuse(fmt.Sprintf("no directory can be used, but %s may have a store (%s): not creating a new cluster%s", d.Path, d.absence(), d.spareAdvice()))
		}
	}
	if problems := unmountedAtFirstStart(found, o); len(problems) > 0 {
		return Plan{}, refuse(problems...)
	}
	size := o.SegmentSize
	if size == 0 {
		size = DefaultSegmentSize
	}
	p := Plan{Fresh: true, Record: Record{Cluster: o.NewID(), Node: o.NewID(), Generation: 1, SegmentSize: size, Shared: o.Joins, Joined: o.Joins}}
	if o.Roles != chain.AllRoles {
		p.Record.Roles = o.Roles
	}
	for i, d := range found {
		s := Store{ID: o.NewID(), Path: d.Path, Mount: d.Mount, Voter: i < max(MaxVoters, o.Voters), Incarnation: 1}
		p.Record.Stores = append(p.Record.Stores, s)
		p.Use = append(p.Use, Use{Path: d.Path, Store: s.ID, Create: true})
	}
	what := "cluster"
	if o.Joins {
		what = "node"
	}
	p.Notes = append([]string{fmt.Sprintf("creating a new %s in %s", what, paths(found))}, standingNotes(found, p)...)
	return p, nil
}

// resumeForming returns the plan to continue an interrupted first start. Nothing was served yet,
// so an empty DIR can take the store id that was recorded for its path.
func resumeForming(found []DirState, r Record) (Plan, error) {
	p := Plan{Fresh: true, Record: r.Clone()}
	const unfinished = "the first start of this cluster was interrupted, and directory %s %s: start with exactly %s, or empty them all"
	given := map[string]bool{}
	for _, d := range found {
		i := slices.IndexFunc(r.Stores, func(s Store) bool {
			return d.State == Identified && s.ID == d.File.Store || d.State != Identified && s.Path == d.Path
		})
		if i < 0 {
			return Plan{}, refuse(fmt.Sprintf(unfinished, d.Path, "was not part of it", recordedPaths(r)))
		}
		if d.State != Identified && d.State != Empty {
			return Plan{}, refuse(fmt.Sprintf(unfinished, d.Path, "cannot be used ("+d.absence()+")", recordedPaths(r)))
		}
		given[r.Stores[i].Path] = true
		p.Use = append(p.Use, Use{Path: d.Path, Store: r.Stores[i].ID, Create: d.State == Empty, Stale: d.State == Identified && !d.File.Record.Equal(r)})
	}
	for _, s := range r.Stores {
		if !given[s.Path] {
			return Plan{}, refuse(fmt.Sprintf(unfinished, s.Path, "is not given", recordedPaths(r)))
		}
	}
	p.Notes = append([]string{"continuing an interrupted first start"}, standingNotes(found, p)...)
	return p, nil
}

// newest returns the record with the highest generation, or an empty one if there are no DIRs.
// FORMAT.md explains how different records can have the same generation. Then it returns the
// one in more DIRs, or else the one with the greater checksum, and a note for the log.
func newest(known []DirState) (Record, string) {
	if len(known) == 0 {
		return Record{}, ""
	}
	type candidate struct {
		r   Record
		n   int
		sum uint32
	}
	var cs []candidate
	for _, d := range known {
		r := d.File.Record
		if i := slices.IndexFunc(cs, func(c candidate) bool { return c.r.Equal(r) }); i >= 0 {
			cs[i].n++
			continue
		}
		body, _ := File{Record: r}.Marshal() // cannot fail, since the record was unmarshaled
		cs = append(cs, candidate{r: r, n: 1, sum: crc32.ChecksumIEEE(body)})
	}
	better := func(a, b candidate) bool {
		switch {
		case a.r.Generation != b.r.Generation:
			return a.r.Generation > b.r.Generation
		case a.n != b.n:
			return a.n > b.n
		}
		return a.sum > b.sum
	}
	best, note := cs[0], ""
	for _, c := range cs[1:] {
		if better(c, best) {
			best = c
		}
	}
	for _, c := range cs {
		if c.r.Generation == best.r.Generation && !c.r.Equal(best.r) {
			note = fmt.Sprintf("the directories have different lists of stores, both of generation %d: using the more frequent one", c.r.Generation)
		}
	}
	return best.r, note
}

// raiseGeneration sets the generation after that of old and marks every DIR as stale.
func (p *Plan) raiseGeneration(old Record) {
	p.Record.Generation = old.Generation + 1
	for i := range p.Use {
		p.Use[i].Stale = !p.Use[i].Create
	}
}

func recordedPaths(r Record) string {
	out := make([]string, len(r.Stores))
	for i, s := range r.Stores {
		out[i] = s.Path
	}
	return strings.Join(out, ", ")
}

// standingNotes returns the notes that apply to every start with these DIRs.
func standingNotes(found []DirState, p Plan) (notes []string) {
	voters := p.Record.Voters()
	if len(voters) == 2 && !p.Record.Shared && !p.Fresh && p.Record.Witness == 0 {
		notes = append(notes, "there are only two masters and no witness, so a start needs both directories: `catena status` says how to survive the loss of one")
	}
	byDevice := map[uint64][]DirState{}
	var order []uint64
	for _, d := range found {
		used := slices.ContainsFunc(p.Use, func(u Use) bool { return u.Path == d.Path })
		if !used || d.Device == 0 {
			continue
		}
		if byDevice[d.Device] == nil {
			order = append(order, d.Device)
		}
		byDevice[d.Device] = append(byDevice[d.Device], d)
	}
	for _, dev := range order {
		if shared := byDevice[dev]; len(shared) > 1 {
			notes = append(notes, fmt.Sprintf("directories %s share one device: if it fails, all of them are lost", paths(shared)))
		}
	}
	return notes
}
