package replica

import (
	"time"

	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
	"catena/cmd/internal/replicate/writer"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// CallTarget is followed by an Op.
const CallTarget = "/?catena-replica="

// Op is an operation.
type Op string

// The operations. Only the source of a standby may use the last four, which carry its catalog (all but versions) and its progress.
const (
	OpProbe Op = "Probe"
	OpCheck Op = "Check"
	OpOpen  Op = "Open"
	OpList  Op = "List"
	// OpGet returns the bytes of a version instead of a Reply.
	OpGet Op = "Get"
	// OpDamage returns the next damaged blob of a version. Release 0.4 lacks it.
	OpDamage Op = "Damage"
	// OpSetWriter replaces the record of a single replica's writer, if its token is Call.Version.
	OpSetWriter Op = "SetWriter"
	OpWriter    Op = "Writer"

	OpDigests  Op = "Digests"
	OpUpdate   Op = "Update"
	OpApply    Op = "Apply"
	OpProgress Op = "Progress"
)

// Peer describes the Catena that has answered.
type Peer struct {
	// Site identifies its cluster.
	Site      string `json:"site"`
	IsStandby bool   `json:"standby,omitempty"`
}

// Bucket describes the source of a replica.
type Bucket struct {
	// Name is that of the replica.
	Name string `json:"name"`
	// Source identifies the bucket that it copies. It is stored and shown, so it must hold no secret.
	Source     string             `json:"source,omitempty"`
	Created    time.Time          `json:"created,omitzero"`
	Versioning objects.Versioning `json:"versioning,omitempty"`
	Lock       objects.BucketLock `json:"lock,omitzero"`
	IsLenient  bool               `json:"lenient,omitempty"`
	// ID tells the source from a bucket that a migration has given the same name and date.
	ID objects.BucketID `json:"id,omitzero"`
}

// Position identifies the state of a standby, so that its source notices if either site is rolled back.
type Position struct {
	// Reports counts the calls of OpProgress that it has stored.
	Reports uint64 `json:"claims,omitempty"`
	// RecoveryID changes whenever the standby is recovered or gives up data, which may lose objects but no report.
	RecoveryID string `json:"history,omitempty"`
}

// Progress is what a source reports about the copy at its standby.
type Progress struct {
	// After is the position for which the report is made. A standby with another one returns ErrBehind.
	After Position `json:"after,omitzero"`
	// IsRenewal means that the source has not changed since the report of After. The standby then stays at that position.
	IsRenewal bool `json:"renewal,omitempty"`
	// CompleteUpTo is read from the source's clock. It is zero until the first copy has ended.
	CompleteUpTo time.Time `json:"complete_up_to,omitzero"`
	// IsFinal means that the source accepts no more writes, and that all of them have arrived.
	IsFinal bool `json:"final,omitempty"`
	// HasHandedOver is like IsFinal, but the keys in Except may be missing.
	HasHandedOver bool `json:"handed_over,omitempty"`
	// Except is nil unless changes have failed. CompleteUpTo stops before the first of them.
	Except *adminapi.Exceptions `json:"except,omitempty"`
	// OnlyCopies counts the hidden versions at the source that may exist nowhere else. They are not copied.
	OnlyCopies int64 `json:"only_copies,omitempty"`
	// IsHeld means that the source sends nothing, because it was recovered.
	IsHeld bool `json:"held,omitempty"`
	// Health is that of the source. Release 0.4 sends none.
	Health *health.Message `json:"health,omitempty"`
}

// Call has the arguments of all operations.
type Call struct {
	Bucket Bucket          `json:"bucket,omitzero"`
	Prefix string          `json:"prefix,omitempty"`
	After  protocol.Cursor `json:"after,omitzero"`
	// FindsLost makes OpList set Reply.Lost, which is slow after a loss.
	FindsLost bool `json:"finds_lost,omitempty"`
	// Key limits OpList to one key. With Version, it names the version of OpGet and OpDamage.
	Key     string        `json:"key,omitempty"`
	Version string        `json:"version,omitempty"`
	Writer  writer.Record `json:"writer,omitzero"`
	// Offset is where OpDamage begins.
	Offset int64 `json:"offset,omitempty"`
	// Items has the changed items of a catalog by name, as JSON that is sealed with the caller's secret. Null removes one.
	Items []byte `json:"items,omitempty"`
	// Digest is that of the source's whole catalog. OpApply fails with ErrBehind unless the standby has the same.
	Digest   string   `json:"digest,omitempty"`
	Progress Progress `json:"progress,omitzero"`
	// Resumed is when the operator last resumed the source after a recovery. The removals that follow may be losses, and not
	// deletions. OpOpen and OpApply have it, because they precede all removals.
	Resumed time.Time `json:"released_at,omitzero"`
	// MarksOnlyCopies accompanies Resumed. It means that each removal tells whether a client has deleted the version, or the source
	// merely lacks it. Release 0.4 does not do that.
	MarksOnlyCopies bool `json:"marks_only_copies,omitempty"`
	// Promoted tells OpApply when the source was promoted, if it was a standby.
	Promoted time.Time `json:"promoted,omitzero"`
}

// Reply has the results of all operations.
type Reply struct {
	Peer Peer   `json:"peer"`
	Run  uint64 `json:"run,omitempty,string"`
	// SignBodies reports that the gateway refuses unsigned bodies.
	SignBodies bool               `json:"sign_bodies,omitempty"`
	Versions   []protocol.Version `json:"versions,omitempty"`
	Next       protocol.Cursor    `json:"next,omitzero"`
	// Lost has the indexes of the Versions whose data or key was given up, or that are known to be damaged.
	Lost []int `json:"lost,omitempty"`
	// DamagedKeys is set by OpOpen, and Damage by OpDamage.
	DamagedKeys []string       `json:"damaged_keys,omitempty"`
	Damage      cluster.Damage `json:"damage,omitzero"`
	// Position is what OpProbe tells the source of a standby. OpOpen sets only its RecoveryID.
	Position Position `json:"position,omitzero"`
	// Health is that of a standby for OpProbe, and that of one replica for OpOpen. Release 0.4 sends none.
	Health *health.Message `json:"health,omitempty"`
	Writer writer.Record   `json:"writer,omitzero"`
	// TakesTargets is set by OpProbe if all gateways of a standby accept targets in its catalog.
	TakesTargets bool `json:"takes_targets,omitempty"`
	// TakesRenewals is set by OpProbe if the standby knows Progress.IsRenewal. Release 0.4 counts such a report like any other.
	TakesRenewals bool `json:"takes_renewals,omitempty"`
	// OnlyCopies is set by OpProbe, and counts those that a standby keeps.
	OnlyCopies int64 `json:"only_copies,omitempty"`
	// Revision is set by OpProbe and OpApply, and changes with each OpUpdate. Release 0.4 sends none.
	Revision string `json:"revision,omitempty"`
	// Digests has the digest of each item in the standby's catalog.
	Digests map[string]string `json:"digests,omitempty"`
	// Problems describes the items that OpApply could not put into effect.
	Problems []string `json:"problems,omitempty"`
}
