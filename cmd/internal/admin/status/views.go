package status

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master"
	"catena/objectd"
	"catena/objectd/expiry"
	"catena/objectd/gc"
	"catena/objectd/scrub"
	"catena/objectd/store"
	"catena/objectd/vfs"
	"catena/s3api/cluster"
	"catena/s3api/conversion"
)

// CleanTexts makes each text that `catena status` shows of a view one printable line, so that it cannot pass for advice.
func (v *NodeView) CleanTexts() {
	clean := func(texts ...*string) {
		for _, s := range texts {
			*s = phrase.Printable(*s, "")
		}
	}
	clean(&v.StateDirError, &v.Expiry.Error, &v.Expiry.UploadError, &v.AuditLogError, &v.Keys.Own, &v.Keys.Root)
	for i := range v.AuditWebhooks {
		w := &v.AuditWebhooks[i]
		clean(&w.Name, &w.Host, &w.Error)
	}
	for i := range v.DeadVoters {
		clean(&v.DeadVoters[i].Reason)
	}
	for i := range v.Ignored {
		clean(&v.Ignored[i].Path, &v.Ignored[i].Reason)
	}
	for id, s := range v.Stores {
		clean(&s.Path, &s.Inaccessible, &s.DeleteError, &s.ReplaceError)
		if s.Space != nil {
			clean(&s.Space.Device, &s.Space.Disk, &s.Space.Machine)
		}
		if s.Scrub != nil {
			clean(&s.Scrub.Error)
			for i := range s.Scrub.Problems {
				clean(&s.Scrub.Problems[i])
			}
		}
		v.Stores[id] = s
	}
}

// MeasureTimeout is how long a status request waits for the disks' space.
const MeasureTimeout = time.Second

// NodeView is what a node reports for `catena status`. It travels as JSON, so a release may only add fields.
type NodeView struct {
	Stores        map[chain.StoreID]StoreView
	Ignored       []adminapi.IgnoredDir
	StateDirError string
	// RestingSince is that of adminapi.Status.
	RestingSince time.Time `json:",omitzero"`
	// Coded is its setting --coded.
	Coded chain.Code `json:",omitzero"`
	// CodedOff is set if that setting is off.
	CodedOff bool `json:",omitempty"`
	// Shortage is the space that its conversions wait for, or nil.
	Shortage *conversion.Shortage `json:",omitempty"`
	// Leaving is nil unless the node has stores, and a code is being left.
	Leaving *conversion.Report `json:",omitempty"`
	// Protections has its settings that protect data. It is nil in earlier releases.
	Protections map[string]string
	// HasLeader is set if the node is in contact with a leader of the masters.
	HasLeader bool
	// Unreachable has the nodes that it has just failed to connect to.
	Unreachable []chain.NodeID
	// MasterDiskFull is set if it has a master but no stores, and a directory has less than minMasterSpace.
	MasterDiskFull bool
	// DeadVoters has its voters that have stopped. Without a leader, other nodes may not know of them.
	DeadVoters []master.VoterStatus
	// Awaited is set if so many disks hang that the node waits for them.
	Awaited bool
	// Release is the space of the deleted objects that the node removes, or nil if it removes none. Freeing is set if it
	// has removed some in the last seconds.
	Release *gc.PendingRelease
	Freeing bool
	// DamagedObjects has the objects without an intact copy that its stores know of.
	DamagedObjects []objectd.DamagedObject
	// MalformedRows has the first rows that its replicas cannot decode.
	MalformedRows []objectd.MalformedRow
	// Expiry is the state of its worker for lifecycle rules.
	Expiry expiry.Status
	// Copies has the contents of its replicas, and the rates of its joiners.
	Copies objectd.CopyReport
	// Keys is zero on a node that only has stores.
	Keys KeysView `json:",omitzero"`
	// Unreadable has objects whose reads have just failed at its gateway, because data is missing.
	Unreadable []cluster.ObjectName `json:",omitempty"`
	// The remaining fields are those of its gateway.
	Inflight          int64
	MissingReads      uint64
	AuditLogError     string
	AuditWebhooks     []adminapi.AuditWebhook `json:",omitempty"`
	DamagedIdentities int
	People            adminapi.People `json:",omitzero"`
}

// StoreView is what a node knows about one of its recorded stores.
type StoreView struct {
	Path string
	// Used is set if the node has opened the directory. Lost is set if the start did not find the store.
	Used bool
	Lost datadir.Lost
	// Hidden is set if the disk of a later store hides it, and Refilled if it was created empty at a start.
	Hidden, Refilled bool
	// NeedsJoin is set if the node could not start with an empty directory in its place.
	NeedsJoin bool
	// Unwatched is set if the node does not look for an empty directory in its place.
	Unwatched bool
	// AwaitsDeletion is set until the node has tried to delete the store after its removal. DeleteError is why the last attempt failed.
	AwaitsDeletion bool
	DeleteError    string
	// ReplaceError is why the empty directory at its path has not replaced it.
	ReplaceError string
	// Space is nil if the disk does not respond. Free is like Space.Free, but negative if the reserve is short.
	Space       *adminapi.Space
	Free        int64
	LacksInodes bool
	// Slow and Hanging are how long the disk has been slow or has hung, or nil.
	Slow, Hanging *time.Duration
	// Hung is set while the store is down because its disk hung.
	Hung *adminapi.Hung `json:",omitempty"`
	// Inaccessible is why the directory cannot be used.
	Inaccessible string
	Failure      failure
	// Scrub is nil unless the store works.
	Scrub *adminapi.Scrub
}

// failure classifies the error that has stopped a store.
type failure struct {
	// Starved is set if its disk was full, Hung if that did not respond, and Denied if the server's user may not open its files.
	Starved, Hung, Denied bool
	// Removed or Truncated is set if that happened to one of its files, and Gone if its path no longer leads to its directory.
	Removed, Truncated, Gone bool
	// Damaged is set if its data could not be opened, and Rebuilt if the next start repairs that.
	Damaged, Rebuilt bool
	// OtherFolder is set if the folder "store" in its directory is that of another store.
	OtherFolder bool
}

func FailureOf(err error) failure {
	return failure{
		Starved: vfs.IsNoSpace(err), Hung: errors.Is(err, objectd.ErrHung), Removed: store.IsRemoved(err), Truncated: store.IsTruncated(err),
		Gone: errors.Is(err, vfs.ErrMoved), Damaged: store.IsDamage(err), Rebuilt: store.IsRebuilt(err), Denied: errors.Is(err, fs.ErrPermission),
		OtherFolder: isOtherFolder(err),
	}
}

// isOtherFolder reports whether a store has found the identity of another one. A missing identity has a cause.
func isOtherFolder(err error) bool {
	e, ok := errors.AsType[*store.Error](err)
	return ok && e.Kind == store.ErrIdentity && e.Err == nil
}

// ClusterView has the views of the nodes that have responded. Without a network, the only node has the zero id.
type ClusterView struct {
	Self  chain.NodeID
	Nodes map[chain.NodeID]*NodeView
	// Errs has the errors of the nodes that have not responded.
	Errs map[chain.NodeID]error
}

// store returns the views of a store and of its node. They are zero if no node that has responded knows the store.
func (c *ClusterView) store(id chain.StoreID) (StoreView, *NodeView) {
	for _, n := range c.Nodes {
		if s, ok := n.Stores[id]; ok {
			return s, n
		}
	}
	return StoreView{}, &NodeView{}
}

// responding returns the ids of those nodes that have responded, in ascending order.
func (c *ClusterView) responding(nodes []chain.NodeID) (ids []string) {
	for _, id := range nodes {
		if c.Nodes[id] != nil {
			ids = append(ids, id.String())
		}
	}
	slices.Sort(ids)
	return ids
}

// total adds up the fields of all views that are not about single stores or directories.
func (c *ClusterView) total() NodeView {
	var sum NodeView
	for _, n := range c.Nodes {
		sum.Freeing = sum.Freeing || n.Freeing
		sum.Expiry.Add(n.Expiry)
		sum.Inflight, sum.MissingReads = sum.Inflight+n.Inflight, sum.MissingReads+n.MissingReads
		if n.Release != nil {
			sum.Release = addRelease(sum.Release, n.Release)
			sum.Release.Partial = sum.Release.Partial || len(c.Errs) > 0
		}
	}
	return sum
}

// addRelease adds r to sum, which may be nil, and returns it.
func addRelease(sum, r *gc.PendingRelease) *gc.PendingRelease {
	if sum == nil {
		sum = &gc.PendingRelease{Bytes: map[chain.ChainID]int64{}}
	}
	for id, bytes := range r.Bytes {
		sum.Bytes[id] += bytes
	}
	if !r.From.IsZero() && (sum.From.IsZero() || r.From.Before(sum.From)) {
		sum.From = r.From
	}
	if r.Until.After(sum.Until) {
		sum.Until = r.Until
	}
	sum.Partial = sum.Partial || r.Partial
	return sum
}

// DropObsolete keeps only the voters of a status that is older than the node's map. After a restart, a voter has only the state
// of its last snapshot until a leader tells it what is committed.
func DropObsolete(st *master.Status, m *chain.Map) {
	if st.Leader.IsZero() && st.Version != 0 && st.Version < m.Version {
		*st = master.Status{Voters: st.Voters, VotersWanted: st.VotersWanted, Plan: st.Plan}
	}
}

// FillFromViews sets which nodes, stores and chains work, when no master knows.
func FillFromViews(st *master.Status, m *chain.Map, views *ClusterView) {
	for i := range st.Nodes {
		st.Nodes[i].Alive = views.Nodes[st.Nodes[i].ID] != nil
	}
	st.Stores = make([]master.StoreStatus, len(m.Stores))
	for i, s := range m.Stores {
		v, _ := views.store(s.ID)
		st.Stores[i].Store.Store, st.Stores[i].Alive = s, v.Space != nil
	}
	isSilent := func(r chain.ReplicaID) bool {
		v, _ := views.store(r.Store)
		return v.Space == nil
	}
	for _, c := range m.Chains {
		if c.Kind != chain.KindCoded && (len(c.Serving) < int(c.MinAck) || slices.ContainsFunc(c.Serving, isSilent)) {
			st.Unwritable++
		}
	}
}

// findNode returns the masters' record of a node, or nil.
func findNode(st *master.Status, id chain.NodeID) *master.NodeStatus {
	for i := range st.Nodes {
		if st.Nodes[i].ID == id {
			return &st.Nodes[i]
		}
	}
	return nil
}

// OptionalID returns the text of an id, or "" for the zero id.
func OptionalID(id chain.ID128) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}

func (v *ClusterView) HasDamagedObjects() bool {
	for _, n := range v.Nodes {
		if len(n.DamagedObjects) > 0 {
			return true
		}
	}
	return false
}

// AddScrubs adds the status of the scrub to the stores of a view.
func (v *NodeView) AddScrubs(all map[chain.StoreID]scrub.Status) {
	for id, store := range v.Stores {
		if s, ok := all[id]; ok {
			s.Began, s.Next, s.LastBegan, s.LastEnded = ToSecond(s.Began), ToSecond(s.Next), ToSecond(s.LastBegan), ToSecond(s.LastEnded)
			s.Deadline = ToSecond(s.Deadline)
			store.Scrub = new(adminapi.Scrub(s))
			v.Stores[id] = store
		}
	}
}

// ToSecond returns t in UTC and in whole seconds, as in all times of the API.
func ToSecond(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }
