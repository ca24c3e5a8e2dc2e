package chain

import (
	"bytes"
	"maps"
	"sort"
)

// StoreState is the master's view of a store.
type StoreState uint8

// The states of a store. A failed store has lost its disk or its process and may come back. A
// replaced store has been succeeded by another, and comes back only if an operator asks for it.
const (
	StoreLive     StoreState = 1
	StoreFailed   StoreState = 2
	StoreReplaced StoreState = 3
)

// Intent is what an operator wants done with a store or node. It is empty if the store or node stays in use.
type Intent string

// The intents. Both move all replicas and voters elsewhere. After IntentRemove, the masters then remove the store or node.
const (
	IntentDrain  Intent = "drain"
	IntentRemove Intent = "remove"
)

// ClassSSD is the class of the stores that index chains prefer.
const ClassSSD = "ssd"

// ClassHDD is the name of the class of all other stores.
const ClassHDD = "hdd"

// Store is the master's record of one disk.
type Store struct {
	ID    StoreID    `json:"id"`
	State StoreState `json:"state"`
	// Domain lists the store's failure domains from widest to narrowest: zone, rack, host, disk.
	Domain [4]string `json:"domain"`
	// Replaces is the lost store that this one replaced; zero if none.
	Replaces StoreID `json:"replaces"`
	// Node has the store. It is zero until the cluster has a network.
	Node NodeID `json:"node,omitzero"`
	// Class is ClassSSD or empty.
	Class  string `json:"class,omitempty"`
	Intent Intent `json:"intent,omitempty"`
	// Removed is final, and State is then StoreReplaced. No chain and no voter needs the store, so its node deletes it.
	Removed bool `json:"removed,omitempty"`
}

// Tablet is a range of (bucketID, user key) served by one index chain.
type Tablet struct {
	ID    TabletID `json:"id"`
	Chain ChainID  `json:"chain"`
	// Generation increases with every change of the range. Requests name it.
	Generation uint64 `json:"generation"`
	// Start is inclusive, End is exclusive; an empty End means no upper bound. Both are owner keys:
	// 16 bytes of bucketID followed by the user key.
	Start []byte `json:"start"`
	End   []byte `json:"end"`
}

// Contains reports whether the tablet owns the key.
func (t *Tablet) Contains(owner []byte) bool {
	return bytes.Compare(owner, t.Start) >= 0 && (len(t.End) == 0 || bytes.Compare(owner, t.End) < 0)
}

// Map is the cluster map that the master publishes: its state at one log index. A published Map is
// immutable and shared by its readers.
type Map struct {
	Cluster ClusterID `json:"cluster"`
	// Version is the log index of the latest change. Of two maps, the one with the higher version
	// is current. It also has the masters' recovery number: see RecoveryOf.
	Version uint64 `json:"version"`
	// Feature is the active feature level. Nothing that needs a higher one may be sent or written.
	Feature uint32 `json:"feature"`
	// FirstFeature is the level at which the cluster was created, or 0 if that was below FeatureDiskOrder. It selects defaults.
	FirstFeature uint32         `json:"first_feature,omitempty"`
	Coding       Coding         `json:"coding,omitzero"`
	Repair       RepairSettings `json:"repair,omitzero"`
	Trust        Trust          `json:"trust,omitzero"`
	// SSDs is SSDsLikeOthers unless there are both SSDs and other stores.
	SSDs SSDUse `json:"ssds,omitempty"`
	// Keys identifies the root's keys and the cluster secret. The masters do not interpret it. It needs FeatureSecrets.
	Keys string `json:"keys,omitempty"`
	// Nodes is empty until the cluster has a network.
	Nodes  []Node             `json:"nodes,omitempty"`
	Stores []Store            `json:"stores"`
	Chains map[ChainID]Config `json:"chains"`
	// Tablets are sorted by Start. Together they cover the key space without overlap.
	Tablets []Tablet `json:"tablets"`
	// Started has the chains whose members have all run. Only their joiners may begin empty.
	Started map[ChainID]bool `json:"started,omitempty"`
	// Discarded lists, for each chain, the replicas that have left it permanently. Neither they nor
	// older incarnations on the same stores can become members again. Their stores delete their
	// data.
	Discarded map[ChainID][]ReplicaID `json:"discarded,omitempty"`
	// Damaged lists, for each chain, the members with damaged rows. They check their rows after each
	// start, and report when none is damaged any more.
	Damaged map[ChainID][]ReplicaID `json:"damaged,omitempty"`
	// Pending holds the chains that were added to a running cluster and have not started. They receive no chunks, so
	// any of their members may start empty. A position of a coding group is pending again while it is rebuilt.
	Pending map[ChainID]bool `json:"pending,omitempty"`
	// HandBack maps each index chain whose tail is about to be removed to the epoch in which the tail must hand back its lease.
	HandBack map[ChainID]Epoch `json:"hand_back,omitempty"`
	// Splits maps each index chain that must split to its child. The child is not in Tablets or Chains yet.
	Splits map[ChainID]Tablet `json:"splits,omitempty"`
	// Forced has the newest forced start of each chain that had one.
	Forced map[ChainID]ForcedStart `json:"forced,omitempty"`
	// Losses has the chains and groups whose data an operator has given up.
	Losses Losses `json:"losses,omitempty"`
	// RemovedNodes have left the cluster permanently. They are not in Nodes, and all their stores are removed.
	RemovedNodes []NodeID `json:"removed_nodes,omitempty"`
}

// ForcedStart is the epoch in which an operator restarted a chain from a replica.
type ForcedStart struct {
	Epoch   Epoch     `json:"epoch"`
	Replica ReplicaID `json:"replica"`
}

// Find returns the tablet that owns the key. It returns nil only if the map is empty.
func (m *Map) Find(owner []byte) *Tablet {
	i := sort.Search(len(m.Tablets), func(i int) bool { return bytes.Compare(m.Tablets[i].Start, owner) > 0 })
	if i == 0 {
		return nil
	}
	return &m.Tablets[i-1]
}

// Config returns the latest configuration of a chain.
func (m *Map) Config(id ChainID) (Config, bool) {
	c, ok := m.Chains[id]
	return c, ok
}

// WithConfig returns a copy of m with a newer configuration of one of its chains, or else m. The result suits only routing. A
// configuration does not show whether a rebuild has ended, so a position with a head that may have started empty counts as pending.
func (m *Map) WithConfig(c Config) *Map {
	old, ok := m.Chains[c.Chain]
	if !ok || !old.Epoch.Less(c.Epoch) {
		return m
	}
	next := *m
	next.Chains = maps.Clone(m.Chains)
	next.Chains[c.Chain] = c
	hasStayed := c.Epoch == old.Epoch.Next() && old.Member(c.Head()) // with epochs in between, it may have left and returned
	if c.Shard.Generation != old.Shard.Generation && !hasStayed {
		next.Pending = map[ChainID]bool{c.Chain: true}
		maps.Insert(next.Pending, maps.All(m.Pending))
	}
	return &next
}

// OwnerKey returns the key by which tablets are partitioned: the bucketID followed by the user key.
func OwnerKey(bucket BucketID, key string) []byte {
	k := make([]byte, 0, 16+len(key))
	k = append(k, bucket[:]...)
	return append(k, key...)
}
