package adminapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"catena/chain"
)

// OpStatus returns the state of the masters, stores and chains.
var OpStatus = declare[NoBody, Status](Route{Path: "/v1/status", Methods: []string{"GET"}, Parallel: 4})

// OpStatusJSON is OpStatus with the response as the server sent it, including fields that this release does not know.
var OpStatusJSON = Operation[NoBody, json.RawMessage](OpStatus)

// OpFactor previews or changes the number of copies.
var OpFactor = declare[FactorRequest, FactorChange](Route{Path: "/v1/factor", Methods: []string{"POST", "PUT"}})

// OpForce starts a chain from a replica that may lack acknowledged writes.
var OpForce = declare[ForceRequest, ForceResponse](Route{Path: "/v1/force"})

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

// Store is the state of a store.
type Store struct {
	ID string `json:"id"`
	// Node and Host are those of the store. Both are empty without a network.
	Node string `json:"node,omitempty"`
	Host string `json:"host,omitempty"`
	// Path is the store's directory on its node, or empty if that node does not respond.
	Path string `json:"path"`
	// State is live, absent (away without an I/O error, so it may return with its data),
	// failed (stopped by an I/O error, or by damaged or lost files) or replaced (permanently, by another store).
	State string `json:"state"`
	// Zone and Rack are its failure domains above the host. Class is ssd or empty.
	Zone  string `json:"zone,omitempty"`
	Rack  string `json:"rack,omitempty"`
	Class string `json:"class,omitempty"`
	// Intent is ActionDrain or ActionRemove if an operator wants the store empty. Drained is set once the cluster no longer
	// needs it. Removed is set once it has left the cluster; State is then replaced.
	Intent  string `json:"intent,omitempty"`
	Drained bool   `json:"drained,omitempty"`
	Removed bool   `json:"removed,omitempty"`
	// Deleting is set while the node of a removed store has yet to delete its files.
	Deleting bool `json:"deleting,omitempty"`
	// DeleteError is why the node has failed to delete the files of a removed store.
	DeleteError string `json:"delete_error,omitempty"`
	// DeleteUnconfirmed is set if the node of a removed store does not respond, so the files may still exist.
	DeleteUnconfirmed bool `json:"delete_unconfirmed,omitempty"`
	// Capacity is the size that the masters assume for it, and ReplicaBytes the size of its replicas.
	Capacity     int64 `json:"capacity_bytes,omitempty"`
	ReplicaBytes int64 `json:"replica_bytes,omitempty"`
	// Alive is set if the store responds, and Full if it accepts no new copies.
	Alive bool `json:"alive"`
	Full  bool `json:"full"`
	// SlowSince is when the disk became so slow that writes wait for it. It is zero if the disk is fast
	// enough, or if the store does not respond.
	SlowSince time.Time `json:"slow_since,omitzero"`
	// HangingSince is when the last call to the disk finished, if others have waited for seconds since.
	HangingSince time.Time `json:"hanging_since,omitzero"`
	// Scrub is nil if the store does not work, or its node does not respond or has a release without the scrub.
	Scrub *Scrub `json:"scrub,omitempty"`
	// Inaccessible is set while the server cannot use the store's directory by its path, for example because its
	// permissions were changed. Reason has the error.
	Inaccessible bool   `json:"inaccessible,omitempty"`
	Reason       string `json:"reason,omitempty"`
	Replaces     string `json:"replaces,omitempty"`
	// AwaySince is when the store stopped responding. If it was already away when the server
	// started, AwaySince is the time of the start and AwayOrLonger is set.
	AwaySince    time.Time `json:"away_since,omitzero"`
	AwayOrLonger bool      `json:"away_or_longer,omitempty"`
	// WaitedUntil is when the chains of an absent store stop waiting for it and get copies
	// elsewhere. It is zero if they do not wait.
	WaitedUntil time.Time `json:"waited_until,omitzero"`
	// Next is advice about a store that is away, is full, is slow, or has the only working
	// copy of some chains: what this means and what to do.
	Next string `json:"next,omitempty"`
	// Replicas is the number of chains with a member on the store.
	Replicas int `json:"replicas"`
	// Leftover is the number of replicas that left their chains and still take space.
	// LeftoverUntil is when the last of them is removed, provided that the chains have all
	// their members then.
	Leftover      int       `json:"leftover_replicas"`
	LeftoverUntil time.Time `json:"leftover_until,omitzero"`
	// OnlyCopy is the number of chains that have a replica on the store and no complete member
	// elsewhere that can serve. Emptying the directory may destroy them.
	OnlyCopy int `json:"only_copy_of,omitempty"`
	// NeededShards is the part of OnlyCopy that are positions of coding groups. These cannot be read without the store.
	NeededShards int `json:"needed_by_groups,omitempty"`
	// Stale is set if the store is away and has copies of chains that are down, but none with every acknowledged write.
	Stale bool `json:"stale,omitempty"`
	// GivenUp is the number of forced chains of which the store may have the only copies of some writes.
	GivenUp int `json:"given_up_chains,omitempty"`
	// Space is null if it is unknown, because the disk does not respond or is gone.
	Space *Space `json:"space"`
}

// OnlyChains returns the part of OnlyCopy that are tablets and data chains.
func (s *Store) OnlyChains() int { return s.OnlyCopy - s.NeededShards }

// Serves reports whether the store is in use and responds.
func (s *Store) Serves() bool { return s.State == "live" && s.Alive }

// IsStalled reports whether the store's disk hangs or its directory is inaccessible.
func (s *Store) IsStalled() bool { return s.Inaccessible || !s.HangingSince.IsZero() }

// Space is the space that a store uses and has, and the number of its chunks.
type Space struct {
	Used int64 `json:"used_bytes"`
	// Free is the space for new objects. Stores on the same device share it.
	Free int64 `json:"free_bytes"`
	// Kept is the free space of the file system that is reserved, so that deletes always
	// work. Total is the size of the file system, or 0 if it is unknown.
	Kept  int64 `json:"kept_bytes"`
	Total int64 `json:"total_bytes"`
	// FreeSegments is the part of Free and Kept that is in files of the store, so that other stores cannot use it.
	FreeSegments int64 `json:"free_segment_bytes,omitempty"`
	// LogWaits is set while the store accepts no writes, not even deletes, because its log waits for disk space.
	LogWaits bool `json:"log_waits,omitempty"`
	// NearlyFull is set while Free is less than a tenth of Total.
	NearlyFull bool `json:"nearly_full,omitempty"`
	// Dead is the part of Used that compaction of the log can free.
	Dead int64 `json:"dead_bytes,omitempty"`
	// Releasing is the part of Used that belongs to deleted objects.
	Releasing int64 `json:"releasing_bytes"`
	// Reserved is the part of Used that is reserved for unfinished uploads.
	Reserved int64 `json:"reserved_bytes"`
	// Device is the number of the device on the store's host, MAJOR:MINOR, or empty if it is
	// unknown. Stores of a host with the same device share its free space.
	Device string `json:"device"`
	// Disk is the number of the whole disk if Device is only a part of one, and otherwise the same.
	Disk string `json:"disk,omitempty"`
	// Machine identifies the running kernel, or is empty if that is unknown. Hosts with the same one share their devices.
	Machine    string `json:"machine,omitempty"`
	Chunks     int    `json:"chunks"`
	ChunkBytes int64  `json:"chunk_bytes"`
	Damaged    int    `json:"damaged_chunks"`
	// DamagedReads counts the reads that found damaged data since the store was created. Unless it is 0, more of
	// the store's data may be damaged.
	DamagedReads uint64 `json:"damaged_reads"`
	// Failing is set once the disk has damaged a copy that a repair had just written.
	Failing     bool `json:"failing,omitempty"`
	Quarantined int  `json:"quarantined_chunks"`
	// QuarantinedBytes is the size of the chunks in quarantine. QuarantinedUntil is when the
	// last of them is dropped, provided that the chains have all their members then.
	QuarantinedBytes int64     `json:"quarantined_bytes"`
	QuarantinedUntil time.Time `json:"quarantined_until,omitzero"`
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

// Machine returns the name of the machine on which the store's device numbers are valid. Several hosts may share a machine.
func (s Store) Machine() string {
	if s.Space == nil {
		return s.Host
	}
	return cmp.Or(s.Space.Machine, s.Host)
}

// TotalSpace is the space of all stores whose space is known. Each replica of an object takes its
// full size.
type TotalSpace struct {
	Used int64 `json:"used_bytes"`
	// Free counts each device with a live store once.
	Free int64 `json:"free_bytes"`
	// Devices is the number of devices that Free counts.
	Devices int `json:"devices"`
}

// Total adds up the space of the stores. Stores on the same device can have different free
// space, because they reserve different amounts; the smallest counts. A store whose device is
// unknown counts as a device of its own.
func Total(stores []Store) (out TotalSpace) {
	free := map[string]int64{}
	for _, s := range stores {
		if s.Space == nil {
			continue
		}
		out.Used += s.Space.Used
		if !s.Serves() {
			continue
		}
		device := s.Machine() + " " + s.Space.Device
		if s.Space.Device == "" {
			device = s.ID
		}
		least, ok := free[device]
		if !ok || s.Space.Free < least {
			free[device] = s.Space.Free
		}
	}
	for _, n := range free {
		out.Free += n
	}
	out.Devices = len(free)
	return out
}

// Tablet is a tablet that is large, hot or splitting.
type Tablet struct {
	ID        chain.TabletID `json:"id"`
	Chain     chain.ChainID  `json:"chain"`
	Stores    []string       `json:"stores"`
	Buckets   []string       `json:"buckets,omitempty"`
	FirstKey  string         `json:"first_key,omitempty"`
	Bytes     int64          `json:"bytes"`
	Writes    int64          `json:"writes_per_second"`
	Reads     int64          `json:"reads_per_second"`
	Large     bool           `json:"large"`
	Hot       bool           `json:"hot"`
	Splitting bool           `json:"splitting"`
	Pending   bool           `json:"pending"`
	// Next is what the masters do about it, or why they do nothing.
	Next string `json:"next"`
}

// Chain is a chain with a problem.
type Chain struct {
	ID          chain.ChainID `json:"id"`
	Kind        string        `json:"kind"`
	Group       chain.ChainID `json:"group,omitempty"` // only for a position
	Epoch       chain.Epoch   `json:"epoch"`
	Factor      int           `json:"factor"`
	MinAck      int           `json:"min_ack"`
	Serving     []Replica     `json:"serving"`
	Settled     []Replica     `json:"settled"`
	Syncing     []Replica     `json:"syncing"`
	Recoverable []Replica     `json:"recoverable"`
	// Former has earlier members that may still have their rows, newest first. FormerUntil has the last epoch
	// in which each served, or zero if that is unknown.
	Former      []Replica     `json:"former"`
	FormerUntil []chain.Epoch `json:"former_until"`
	// Unwritable is set if the chain accepts no writes.
	Unwritable bool `json:"unwritable"`
	// Down is set if no complete member can serve.
	Down bool `json:"down"`
	// Confirming is set if Status.Confirming counts the chain.
	Confirming bool `json:"confirming,omitempty"`
	// Next is what the masters do about the chain, or what they wait for.
	Next string `json:"next"`
}

// Known returns all replicas of the chain without duplicates.
func (c *Chain) Known() (out []Replica) {
	seen := map[Replica]bool{}
	for _, set := range [][]Replica{c.Serving, c.Syncing, c.Recoverable, c.Former} {
		for _, r := range set {
			if !seen[r] {
				out = append(out, r)
			}
			seen[r] = true
		}
	}
	return out
}

// Replica is the id of a replica. In JSON, it is the text STORE/INCARNATION.
type Replica chain.ReplicaID

// String returns STORE/INCARNATION.
func (r Replica) String() string { return fmt.Sprintf("%s/%d", r.Store, r.Incarnation) }

// MarshalText implements encoding.TextMarshaler.
func (r Replica) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Replica) UnmarshalText(b []byte) error {
	store, inc, ok := strings.Cut(string(b[:min(len(b), 64)]), "/")
	n, err := strconv.ParseUint(inc, 10, 64)
	if !ok || err != nil || n == 0 {
		return errors.New("replica must be STORE/INCARNATION")
	}
	id, err := chain.ParseID128(store)
	if err != nil {
		return errors.New("replica must be STORE/INCARNATION, with 32 hex digits for the store")
	}
	*r = Replica{Store: id, Incarnation: n}
	return nil
}

// Forced describes a start of a chain that an operator forced.
type Forced struct {
	Chain   chain.ChainID `json:"chain"`
	Epoch   chain.Epoch   `json:"epoch"`
	Replica Replica       `json:"replica"`
	Reason  string        `json:"reason"`
}

// FactorRequest is the body of POST or PUT /v1/factor.
type FactorRequest struct {
	// From is the factor that the operator saw. If it is no longer current, the request is
	// refused.
	From int `json:"from"`
	To   int `json:"to"`
	// DryRun requests the effects without the change.
	DryRun bool `json:"dry_run"`
	// AcceptDataLoss is required for a factor of 1, and for a lower factor while a store has returned damaged data.
	AcceptDataLoss bool `json:"accept_data_loss"`
}

// Validate returns an error if the request is malformed.
func (r FactorRequest) Validate() error {
	if r.From < 1 || r.To < 1 {
		return errors.New("from and to are required and must be at least 1")
	}
	return nil
}

// FactorChange is the response to a FactorRequest.
type FactorChange struct {
	From int `json:"from"`
	To   int `json:"to"`
	// MinAck is the number of members below which a chain accepts no writes.
	MinAck int `json:"min_ack"`
	// Grow and Shrink are the numbers of chains that gain and lose members.
	Grow   int `json:"chains_to_grow"`
	Shrink int `json:"chains_to_shrink"`
	// Effects describes what will happen.
	Effects []string `json:"effects"`
	// EndsGrowth is set if the factor would otherwise grow by itself.
	EndsGrowth bool `json:"ends_growth,omitempty"`
	// Changed is false for a dry run, and if the factor is already To.
	Changed bool `json:"changed"`
}

// ForceRequest is the body of POST /v1/force.
type ForceRequest struct {
	Chain chain.ChainID `json:"chain"`
	// Epoch is the chain's epoch that the operator saw. If it is no longer current, the
	// request is refused.
	Epoch   chain.Epoch `json:"epoch"`
	Replica Replica     `json:"replica"`
	// WithoutNewer confirms that newer replicas on absent stores are lost for good.
	WithoutNewer bool `json:"without_newer,omitempty"`
	// Reason is kept permanently.
	Reason string `json:"reason"`
	// AcceptDataLoss must be true.
	AcceptDataLoss bool `json:"accept_data_loss"`
}

// maxReason limits the reason for a forced start, in bytes.
const maxReason = 500

// Validate returns an error if the request is malformed or not confirmed.
func (r ForceRequest) Validate() error {
	switch {
	case r.Chain == 0 || r.Epoch.IsZero() || r.Replica == Replica{}:
		return errors.New("chain, epoch and replica are required")
	case !r.AcceptDataLoss:
		return &Refusal{"a forced start may lose acknowledged writes: confirm with --i-accept-data-loss"}
	case strings.TrimSpace(r.Reason) == "":
		return errors.New("the reason is missing; it is kept permanently")
	case len(r.Reason) > maxReason:
		return fmt.Errorf("the reason has %d bytes, at most %d", len(r.Reason), maxReason)
	case !utf8.ValidString(r.Reason) || strings.ContainsFunc(r.Reason, func(c rune) bool { return !unicode.IsPrint(c) }):
		return errors.New("the reason has unprintable characters")
	}
	return nil
}

// ForceResponse is the response to a ForceRequest.
type ForceResponse struct {
	// Recorded is the reason with the operator's access key and the time.
	Recorded string `json:"recorded"`
}
