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
	// Software is the server's version line.
	Software string `json:"software"`
	Cluster  string `json:"cluster"`
	Host     string `json:"host"`
	// S3 is the first address of the S3 listener of the process that responds, if it has one.
	S3 string `json:"s3_address,omitempty"`
	// Node is the id of the node that responds, and Nodes has all nodes. Both are empty without a network.
	Node  string `json:"node,omitempty"`
	Nodes []Node `json:"nodes,omitempty"`
	// Trust is nil unless the cluster can replace the secrets between its nodes.
	Trust *Trust `json:"trust,omitempty"`
	// Feature is the cluster's feature level.
	Feature uint32 `json:"feature,omitempty"`
	// Leader is the store whose directory has the leading master, or empty if there is none.
	Leader  string   `json:"leader"`
	Masters []Master `json:"masters"`
	// Restore is nil unless the node that responds is restoring the masters.
	Restore *Restore `json:"restore,omitempty"`
	// A disk may be removed only if VotersWanted and VotersReady are equal.
	VotersWanted int `json:"voters_wanted"`
	VotersReady  int `json:"voters_ready"`
	// VotersRecorded is the number of voters of which the next start needs a majority. It is 0 on a node with a network.
	VotersRecorded int    `json:"voters_recorded,omitempty"`
	MapVersion     uint64 `json:"map_version"`
	// Factor is the number of members that each chain should have.
	Factor int `json:"factor"`
	// FactorGrowth describes when the factor grows by itself. It is empty if it does not.
	FactorGrowth string `json:"factor_growth,omitempty"`
	// Repair is zero while the settings are unknown.
	Repair RepairSettings `json:"repair,omitzero"`
	// Coding is nil unless a code is enabled.
	Coding *Coding `json:"coding,omitempty"`
	// Settings is zero if the nodes agree.
	Settings HostSettings `json:"settings,omitzero"`
	// IgnoredSettings has a line for each node whose --coded differs from the cluster.
	IgnoredSettings []string `json:"ignored_settings,omitempty"`
	Stores          []Store  `json:"stores"`
	// Ignored has the directories that the server was started with but does not use, except for
	// those of absent stores.
	Ignored []IgnoredDir `json:"ignored_dirs,omitempty"`
	// StateDirError is why the server could not write its state directory, or empty if it could.
	StateDirError string `json:"state_dir_error,omitempty"`
	// Space is the total space of all stores.
	Space      TotalSpace `json:"space"`
	Tablets    int        `json:"tablets"`
	DataChains int        `json:"data_chains"`
	// Chains is the number of all chains. Below counts those with fewer good members than
	// Factor, Above those with more members, and Unwritable those that accept no writes.
	Chains     int `json:"chains"`
	Below      int `json:"chains_below_factor"`
	Above      int `json:"chains_above_factor"`
	Unwritable int `json:"chains_unwritable"`
	// ChunksBelow counts the chunks with fewer copies than Factor, and BytesBelow is their length. Both are exact if
	// Uncounted is 0. Otherwise that many data chains may have more.
	ChunksBelow int64 `json:"chunks_below_factor"`
	BytesBelow  int64 `json:"bytes_below_factor"`
	Uncounted   int   `json:"chains_not_counted"`
	// Confirming counts the chains in Below that only await confirmation of the newest epoch.
	Confirming int `json:"chains_confirming,omitempty"`
	// TabletsBelow counts the tablets with fewer working members than Factor. TabletBytesBelow is about their size.
	TabletsBelow     int   `json:"tablets_below_factor"`
	TabletBytesBelow int64 `json:"tablet_bytes_below_factor"`
	// Full counts the chains that refuse new objects because a member's store is full.
	Full int `json:"chains_full"`
	// SharingHost counts the chains with two members on one host, although there are enough hosts.
	SharingHost int `json:"chains_sharing_host,omitempty"`
	// StorageHosts counts the hosts with a store that is not replaced and has no intent.
	StorageHosts int `json:"storage_hosts"`
	// MissingReads counts the reads since the start of the server that failed because data of the object no longer exists.
	MissingReads uint64 `json:"missing_data_reads"`
	// DamagedObjects has up to MaxDamagedObjects objects that are known to have no intact copy.
	DamagedObjects []DamagedObject `json:"damaged_objects,omitempty"`
	// MalformedRows has up to MaxMalformedRows rows of the index that are known not to decode.
	MalformedRows []MalformedRow `json:"malformed_rows,omitempty"`
	// AuditLogErrors has a line for each gateway whose audit log fails or hangs.
	AuditLogErrors []string `json:"audit_log_errors,omitempty"`
	// DamagedIdentities counts the records of accounts, users, groups, roles and policies that cannot be used.
	DamagedIdentities int `json:"damaged_identities,omitempty"`
	// Encryption is nil until the cluster has a named key or an outside root key.
	Encryption *Encryption `json:"encryption,omitempty"`
	// Releasing is nil if it is unknown.
	Releasing *Releasing `json:"releasing,omitempty"`
	// Expiry is nil if no bucket has lifecycle rules and no node has a shortened day.
	Expiry *Expiry `json:"expiry,omitempty"`
	// Uploads is nil unless a gateway responds, and all chains accept writes.
	Uploads *Uploads `json:"uploads,omitempty"`
	// UploadExpiryError is why a node has failed to abort idle uploads, or empty.
	UploadExpiryError string `json:"upload_expiry_error,omitempty"`
	// Migrations has the unfinished migrations, and those that finished within a day. Only a gateway knows them, while all chains accept writes.
	Migrations []Migration `json:"migrations,omitempty"`
	// CopySeconds is the estimated time for all planned copies. It is 0 if there are none, or if they are stalled.
	CopySeconds int64 `json:"copy_seconds_left,omitempty"`
	// Copies is nil if no copy is planned.
	Copies *Copies `json:"copies,omitempty"`
	// Trouble has the chains that Below counts.
	Trouble []Chain `json:"trouble"`
	// Notable has the tablets that are large, hot or splitting.
	Notable []Tablet `json:"notable_tablets,omitempty"`
	// Plan has the changes that the masters plan, one per line.
	Plan []string `json:"plan"`
	// PlanNotes explain why no replicas move, although some stores have fewer than others or are
	// nearly full, and why removals wait.
	PlanNotes []string `json:"plan_notes,omitempty"`
	// Paused is set while an operator has stopped the moves.
	Paused bool `json:"paused,omitempty"`
	// Forced has all forced starts.
	Forced []Forced `json:"forced"`
}

// Master is the master in a data directory.
type Master struct {
	Store string `json:"store"`
	// Node is empty without a network.
	Node   string `json:"node,omitempty"`
	Role   string `json:"role"`
	Reason string `json:"reason,omitempty"`
}

// IgnoredDir is a directory that the server was started with but does not use.
type IgnoredDir struct {
	Path string `json:"path"`
	// Reason is for people, and includes what to do.
	Reason string `json:"reason"`
	// Covered is set if this is the directory below the disk that is mounted at Path.
	Covered bool `json:"covered,omitempty"`
}

// Releasing is the space of deleted and replaced objects. It is freed after
// --release-grace, or earlier if a disk is nearly full.
type Releasing struct {
	// Bytes counts every replica, as in TotalSpace. It includes bytes that a copy of an
	// object still needs.
	Bytes int64 `json:"bytes"`
	// From is when the first part is freed, and Until when all of it is free.
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Partial is set if there is more, which was not counted.
	Partial bool `json:"partial"`
}

// Expiry is the progress and the backlog of lifecycle rules, on the nodes that have responded.
type Expiry struct {
	// Passes is the number of passes of a day: one for each tablet of each bucket with rules. Pending is the number of
	// unfinished ones, and Since is when the oldest of those was scheduled.
	Passes  int       `json:"passes"`
	Pending int       `json:"passes_pending"`
	Since   time.Time `json:"pending_since,omitzero"`
	// The counts begin at the start of each node.
	Scanned  int64 `json:"rows_scanned"`
	Objects  int64 `json:"objects"`
	Versions int64 `json:"versions"`
	Markers  int64 `json:"markers"`
	Uploads  int64 `json:"uploads"`
	Locked   int64 `json:"locked"`
	// Error is why some work has just failed.
	Error string `json:"error,omitempty"`
	// ShortDaySeconds is the shortest --debug-lifecycle-day of any node, or zero if all use real days.
	ShortDaySeconds float64 `json:"short_day_seconds,omitempty"`
}
