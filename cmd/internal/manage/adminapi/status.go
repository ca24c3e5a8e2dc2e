package adminapi

import (
	"encoding/json"
	"time"
)

// OpStatus returns the state of the masters, stores and chains.
var OpStatus = declare[NoBody, Status](Route{Path: "/v1/status", Methods: []string{"GET"}, Parallel: 4})

// OpStatusJSON is OpStatus with the response as the server sent it, including fields that this release does not know.
var OpStatusJSON = Operation[NoBody, json.RawMessage](OpStatus)

// Status is the response to GET /v1/status.
type Status struct {
	Software string `json:"software"`             // the server's version, for people
	Cluster  string `json:"cluster"`              // the cluster's id, 32 hex digits
	Host     string `json:"host"`                 // the host name of the server, or its `--host`
	S3       string `json:"s3_address,omitempty"` // the first address of its S3 listener
	// Findings has one for each cause that needs attention or is worth knowing, the most urgent first. Release 0.4 omits it.
	Findings     []Finding `json:"findings,omitzero"`
	Node         string    `json:"node,omitempty"`    // the id of the node that responds; omitted without a network
	Nodes        []Node    `json:"nodes,omitempty"`   // all nodes; omitted without a network
	Trust        *Trust    `json:"trust,omitempty"`   // omitted unless the cluster can replace the secrets between its nodes
	Feature      uint32    `json:"feature,omitempty"` // the cluster's feature level; omitted while it is 0 or unknown
	Leader       string    `json:"leader"`            // the store whose directory has the leading master; empty if there is none
	Masters      []Master  `json:"masters"`           // one for each directory of the leader's node, and for each voter on another node
	Restore      *Restore  `json:"restore,omitempty"` // only while the node that responds is restoring the masters
	VotersWanted int       `json:"voters_wanted"`     // the number of masters that should vote
	// VotersReady is the number of masters that vote, have caught up, and are recorded. Remove a disk only if it equals `voters_wanted`.
	VotersReady int `json:"voters_ready"`
	// Witness is omitted in a cluster of several nodes, and with only one directory.
	Witness *Witness `json:"witness,omitempty"`
	// VotersRecorded is the number of voters of which the next start needs a majority, unless `witness` is active. Only a server without a network has it.
	VotersRecorded int    `json:"voters_recorded,omitempty"`
	MapVersion     uint64 `json:"map_version"` // rises with each change of the map; 0 before the first
	// Factor is the number of members that each chain should have; 0 while the chains are unknown, because no master has led since the start. The
	// numbers of chains are 0 then, but a node of a cluster derives `chains_unwritable` from its stored map.
	Factor int `json:"factor"`
	// FactorGrowth is when the factor [rises to 3 by itself](docs/cluster.md#the-number-of-copies), for people; omitted if it does not.
	FactorGrowth    string         `json:"factor_growth,omitempty"`
	Repair          RepairSettings `json:"repair,omitzero"`            // omitted while they are unknown
	Coding          *Coding        `json:"coding,omitempty"`           // omitted unless a code is enabled and the chains are known
	Settings        HostSettings   `json:"settings,omitzero"`          // omitted if the nodes agree
	IgnoredSettings []string       `json:"ignored_settings,omitempty"` // one for each node whose `--coded` differs from the cluster's default
	AwaitedPeers    int            `json:"awaited_peers,omitempty"`    // the number of peers that a new cluster needs to choose its code; omitted once it has
	// Stores has all stores, including replaced ones, oldest first. Before the first map, replaced ones are missing.
	Stores []Store `json:"stores"`
	// Ignored has directories that the server was started with but does not use, except for those of absent stores.
	Ignored []IgnoredDir `json:"ignored_dirs,omitempty"`
	// RestingSince is set while a single server is idle and leaves its disks alone. It has last checked them then, except that they are mounted.
	RestingSince time.Time `json:"resting_since,omitzero"`
	// StateDirError is why the server could not write its state directory. A later start may then not notice disks that are not mounted, or older
	// copies of directories.
	StateDirError string        `json:"state_dir_error,omitempty"`
	Space         TotalSpace    `json:"space"`
	Usable        *Usable       `json:"usable,omitempty"` // from `layout`, and omitted with it
	Layout        *LayoutAdvice `json:"layout,omitempty"` // omitted without a leader, and while the space is unknown
	Tablets       int           `json:"tablets"`          // the number of chains that serve tablets
	DataChains    int           `json:"data_chains"`      // the number of chains that serve chunks
	// Chains is the number of all chains. Each position of a coding group is a chain with a factor of 1.
	Chains int `json:"chains"`
	// Below counts chains with fewer good members than the factor. It includes `chains_confirming`. Remove a disk only if it is 0.
	Below int `json:"chains_below_factor"`
	Above int `json:"chains_above_factor"` // chains with more members than the factor
	// Unwritable counts chains that accept no writes, because fewer than `min_ack` members can serve and reach each other, or because one is down
	// and the masters have no leader to remove it. Tablets among them serve no reads either, unless their only member is the whole of `recoverable`. Instead of the data chains among them, new objects
	// use other ones.
	Unwritable int `json:"chains_unwritable"`
	// ChunksBelow counts chunks with fewer copies than the factor; see [Chunks below the factor](#chunks-below-the-factor). Exact if
	// `chains_not_counted` is 0, and otherwise a lower bound.
	ChunksBelow int64 `json:"chunks_below_factor"`
	BytesBelow  int64 `json:"bytes_below_factor"` // the length of these chunks, counted once
	// Uncounted counts data chains that may have more such chunks; see [Chunks below the factor](#chunks-below-the-factor).
	Uncounted int `json:"chains_not_counted"`
	// Confirming counts chains that have all members and no known fault, but whose members have yet to confirm the newest epoch. Each step of a
	// move causes this.
	Confirming int `json:"chains_confirming,omitempty"`
	// TabletsBelow counts tablets with fewer working members than the factor. They hold all names, and the objects of up to 64 KiB, which have no
	// chunks.
	TabletsBelow int `json:"tablets_below_factor"`
	// TabletBytesBelow is the approximate size of these tablets. It can lag by 30 seconds, or by a quarter in a large store.
	TabletBytesBelow int64 `json:"tablet_bytes_below_factor"`
	// Full counts chains that refuse new objects with 507, because a member's store is full; deletes and reads work.
	Full        int `json:"chains_full"`
	SharingHost int `json:"chains_sharing_host,omitempty"` // chains with two members on one host, although there are enough hosts
	// StorageHosts counts hosts with a store that is not replaced and has no `intent`; with fewer than `factor`, chains can stop if one host does.
	StorageHosts int `json:"storage_hosts"`
	// MissingReads is the number of reads since the start of the server that failed because no store in use has the data of the object. The log
	// names the objects.
	MissingReads   uint64          `json:"missing_data_reads"`
	DamagedObjects []DamagedObject `json:"damaged_objects,omitempty"`  // up to 100, from all nodes that respond. Omitted if there are none
	MalformedRows  []MalformedRow  `json:"malformed_rows,omitempty"`   // up to 100, from all nodes that respond. Omitted if there are none
	AuditLogErrors []string        `json:"audit_log_errors,omitempty"` // one for each gateway whose audit log fails or hangs
	AuditWebhooks  []AuditWebhook  `json:"audit_webhooks,omitempty"`   // one for each receiver of each gateway that responds
	People         People          `json:"people,omitzero"`            // People, if a provider or a person needs attention
	// DamagedIdentities is the number of identity records that cannot be decoded, or have an invalid policy or a key that cannot be decrypted.
	DamagedIdentities int         `json:"damaged_identities,omitempty"`
	Encryption        *Encryption `json:"encryption,omitempty"`          // once the cluster has a named key or an outside KMS root key
	Releasing         *Releasing  `json:"releasing,omitempty"`           // omitted if it is unknown
	Expiry            *Expiry     `json:"expiry,omitempty"`              // omitted if no bucket has lifecycle rules and no node has a shortened day
	Uploads           *Uploads    `json:"uploads,omitempty"`             // only a gateway reports them, while all chains accept writes
	UploadExpiryError string      `json:"upload_expiry_error,omitempty"` // why a node has just failed to abort idle uploads. It is retried
	// Migrations has the unfinished ones, and those that finished within a day. Only a gateway reports them, while all chains accept writes.
	Migrations []Migration `json:"migrations,omitempty"`
	// Events is omitted if there is no target. Only a gateway reports it, and its counts are some seconds old.
	Events *Events `json:"events,omitempty"`
	// Replication is omitted if the cluster has no copies elsewhere, and has never been a standby. Only a gateway reports it.
	Replication *ReplicationOverview `json:"replication,omitempty"`
	// CopySeconds is the estimated time until all planned copies are complete: repairs, drains and moves for balance. Omitted if there are none,
	// and if they are stalled.
	CopySeconds int64    `json:"copy_seconds_left,omitempty"`
	Copies      *Copies  `json:"copies,omitempty"`          // omitted if no copy is running or planned
	Trouble     []Chain  `json:"trouble"`                   // those that `chains_below_factor` counts
	Notable     []Tablet `json:"notable_tablets,omitempty"` // those that are large, hot or splitting
	// Plan has the planned changes, one per line, for people; empty if the masters have no leader.
	Plan []string `json:"plan"`
	// PlanNotes has the reasons why no replicas move, although some stores have fewer than others or are nearly full, and why removals wait.
	PlanNotes []string `json:"plan_notes,omitempty"`
	Paused    bool     `json:"paused,omitempty"` // true while an operator has stopped the moves. Repairs continue
	Forced    []Forced `json:"forced"`           // all forced starts
	// KeptAfterRestore is set while the stores keep data until `catena lost release`, because the masters were restored without some writes.
	KeptAfterRestore bool `json:"kept_after_restore,omitempty"`
}

// Master is the master in a data directory.
type Master struct {
	Store string `json:"store"`          // the store in the same directory. On a node with only the role master, it is only the id of the directory
	Node  string `json:"node,omitempty"` // its node; omitted without a network
	// Role is `leader`, `follower`, `candidate`, `spare` (not a voter; left out if the leader knows that its store does not work), `dead`, or
	// `absent` (its node does not report it).
	Role   string `json:"role"`
	Reason string `json:"reason,omitempty"` // why it is dead or absent, for people
	Listed bool   `json:"listed,omitempty"` // true if the witness lists it, so that the server can go on with its directory alone
}

// Witness describes the state directory, with which a single server needs no majority of its disks.
type Witness struct {
	Dir     string `json:"dir"`               // the state directory
	Active  bool   `json:"active"`            // whether the server relies on it
	Problem string `json:"problem,omitempty"` // why it cannot be a witness, and what to do, for people
	Error   string `json:"error,omitempty"`   // why a lost disk could not be recorded there; the masters wait until it can
	// Volume is the volume that the server's container lacks for a witness, as `NAME:DIR`. `problem` says where to add it.
	Volume string `json:"volume,omitempty"`
}

// IgnoredDir is a directory that the server was started with but does not use.
type IgnoredDir struct {
	Path    string `json:"path"`
	Reason  string `json:"reason"`            // why the server does not use it, and what to do, for people
	Covered bool   `json:"covered,omitempty"` // true if this is the directory below the disk that is mounted at `path`
}

// Releasing is the space of deleted and replaced objects. It is freed after `--release-grace`, or earlier if a disk is nearly full and nobody
// reads the objects.
type Releasing struct {
	Bytes   int64     `json:"bytes"`          // on all stores, including bytes that are not freed because a copy of an object shares them
	From    time.Time `json:"from,omitzero"`  // when the first part is freed
	Until   time.Time `json:"until,omitzero"` // when all of it is free
	Partial bool      `json:"partial"`        // whether there is more, which was not counted
}

// Expiry is the work on lifecycle rules, added up over the nodes that have responded. The counts begin at the start of each node.
type Expiry struct {
	Passes   int       `json:"passes"`                 // the passes of a day: one for each tablet of each bucket with rules
	Pending  int       `json:"passes_pending"`         // those that are not finished
	Since    time.Time `json:"pending_since,omitzero"` // when the oldest of them was scheduled
	Scanned  int64     `json:"rows_scanned"`           // rows that were examined
	Objects  int64     `json:"objects"`                // current versions that expired
	Versions int64     `json:"versions"`               // noncurrent versions that were removed
	Markers  int64     `json:"markers"`                // delete markers that were removed
	Uploads  int64     `json:"uploads"`                // unfinished uploads that were aborted
	Locked   int64     `json:"locked"`                 // how often object lock kept a version that was due. Each pass counts it again
	Error    string    `json:"error,omitempty"`        // why some work has just failed. It is retried
	// ShortDaySeconds is the shortest `--debug-lifecycle-day` of any node; omitted if all use real days. Lifecycle rules delete objects early
	// while it is set.
	ShortDaySeconds float64 `json:"short_day_seconds,omitempty"`
}
