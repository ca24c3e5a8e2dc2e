package tablet

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// This file has the rules for buckets that are copied from another store. See "Migration" in DESIGN.md.

// MigrationState is the state of a bucket's migration. The numbers are stored.
type MigrationState uint8

// The states.
const (
	NoMigration MigrationState = 0
	// MigrationStarting refuses all writers, while a gateway checks that the bucket is empty.
	MigrationStarting MigrationState = 1
	// MigrationRunning accepts only the writes of the newest run.
	MigrationRunning MigrationState = 2
	// MigrationFinished accepts only ordinary writers. No migration follows it.
	MigrationFinished MigrationState = 3
	// MigrationAbandoned accepts only the removals of the newest run. It is final.
	MigrationAbandoned MigrationState = 4
	// ReplicaFollowing accepts only the writes of its run. It ends as MigrationFinished, like the next two.
	ReplicaFollowing MigrationState = 5
	// ReplicaRewinding accepts only the writes of a promotion, which no lock binds.
	ReplicaRewinding MigrationState = 6
	// ReplicaDeleted is a bucket that the source of a standby no longer has. Clients cannot see it, and its run only removes.
	ReplicaDeleted MigrationState = 7
)

// Migration is the part of a bucket's record that says who may write.
type Migration struct {
	State MigrationState
	// Run is the random number of the newest run.
	Run uint64
	// No head evaluates Source and Began. The times are in milliseconds since 1970.
	Source          string
	Began, Finished int64

	// IsReplication is set if the bucket is or was a replica. It needs chain.FeatureChanges, like the following fields.
	IsReplication bool `json:",omitempty"`
	// Keep is how many milliseconds the bucket keeps what is replaced or removed. It does so until Keep after Finished.
	Keep int64 `json:",omitempty"`
	// Shared is the time up to which the source has had the writes of this site's own clients.
	Shared int64 `json:",omitempty"`
}

// IsReplica reports whether only replication or a promotion may write to the bucket.
func (m Migration) IsReplica() bool { return m.State >= ReplicaFollowing }

// forRow returns the part of m that is in a bucket row.
func (m Migration) forRow() Migration {
	if m.IsReplication {
		return m
	}
	return Migration{State: m.State, Run: m.Run}
}

// IsUnfinished reports whether the bucket refuses ordinary writers.
func (m Migration) IsUnfinished() bool { return m.State != NoMigration && m.State != MigrationFinished }

// Admits reports whether a run may add or change versions. Run 0 stands for ordinary writers.
func (m Migration) Admits(run uint64) bool {
	if run == 0 {
		return !m.IsUnfinished()
	}
	return m.Run == run && (m.State == MigrationRunning || m.State == ReplicaFollowing || m.State == ReplicaRewinding)
}

// admitsCommand reports whether the command's sender may use its action. Anybody may change how versions are stored.
func (m Migration) admitsCommand(c *Command) bool {
	switch c.Action.(type) {
	case *CountUsage, *SetCode, *Convert, *DropKept:
		return true
	case *DeleteObject, *DeleteMany, *Abort:
		return m.Admits(c.Run) || m.Run == c.Run && (m.State == MigrationAbandoned || m.State == ReplicaDeleted)
	}
	return m.Admits(c.Run)
}

// mayBecome reports whether an existing bucket may enter a state. An abandoned bucket loses its locks, so a bucket
// that ordinary writers have filled must never get there.
func (m Migration) mayBecome(next Migration) bool {
	if m.IsReplication || next.IsReplication {
		return next.IsReplication && (m.IsReplication || !m.IsUnfinished())
	}
	switch m.State {
	case NoMigration:
		return next.State <= MigrationStarting
	case MigrationStarting:
		return next.State <= MigrationRunning
	case MigrationRunning:
		return next.State >= MigrationRunning
	}
	return next == m
}

func (m Migration) check() string {
	switch {
	case m.State > ReplicaDeleted, (m.State == NoMigration) != (m.Run == 0):
		return "invalid migration"
	case m.IsReplication && (!m.IsReplica() && m.State != MigrationFinished || m.Keep < 0),
		!m.IsReplication && (m.IsReplica() || m.Keep != 0 || m.Shared != 0):
		return "invalid replica"
	}
	return checkLen(m.Source, maxName)
}

// Foreign describes how an imported version, or a copy of one, differs from what an upload of its bytes would have made.
type Foreign struct {
	// ContentETag is the ETag that the upload computed, if Object.ETag is another.
	ContentETag string
	// HidesParts reports that clients see a single body, although the bytes arrived in parts.
	HidesParts bool
}

// ContentETag returns the ETag against which the bytes can be verified.
func (o *Object) ContentETag() string { return cmp.Or(o.Foreign.ContentETag, o.ETag) }

// checkImport returns what is wrong with the parts of a command that depend on Run.
func (c *Command) checkImport() string {
	if c.Run == 0 {
		if a, ok := c.Action.(*UpdateObject); ok && a.MakeNewest {
			return "only a migration may reorder versions"
		}
		return ""
	}
	var id string
	switch a := c.Action.(type) {
	case *PutObject:
		if id = a.Object.VersionID; a.Object.DeleteMarker && (a.Object.Layout.Kind != LayoutEmpty || a.Object.Meta.Lock != Lock{}) {
			return "delete marker with content"
		}
	case *Complete:
		if id = a.Object.VersionID; a.Object.DeleteMarker {
			return "delete marker with content"
		}
	case *DeleteObject:
		id = a.Version
	default:
		return ""
	}
	if id == "" {
		return "import without a version id"
	}
	return checkVersionID(id)
}

// readForImport reads the version that an import may replace.
func (x *gatherer) readForImport(c *Command, o *Object) {
	if c.Run != 0 {
		x.readVersion(c.Bucket, c.Key, o.VersionID)
	}
}

// isSameImport reports whether two versions with one id have the same immutable properties.
func isSameImport(a, b *Object) bool {
	return a.DeleteMarker == b.DeleteMarker && a.Modified == b.Modified && a.Size == b.Size && a.ETag == b.ETag &&
		slices.Equal(a.Meta.Headers, b.Meta.Headers) && slices.Equal(a.Meta.User, b.Meta.User)
}

// lockOf returns the part of a version's lock that binds the command. A migration follows its source, where a legal hold can be
// lifted before a delete. An abandoned copy has never been the original. A rewind only undoes what has arrived, and keeps it.
func (x *eval) lockOf(v version, bypass bool) Lock {
	switch {
	case x.bucket.Migration.State == MigrationAbandoned, x.bucket.Migration.State == ReplicaRewinding && x.keepsHistory():
		return Lock{}
	case x.removesLostCopy(v):
		return Lock{}
	case x.c.Run != 0 && bypass:
		return Lock{Retention: v.Meta.Lock.Retention}
	}
	return v.Meta.Lock
}

// removesLostCopy reports whether the command makes room for another copy of a version whose lock has no data left to protect.
func (x *eval) removesLostCopy(v version) bool {
	a, isDelete := x.c.Action.(*DeleteObject)
	return isDelete && a.LostRev != 0 && a.LostRev == v.Rev && x.bucket.Migration.State == ReplicaFollowing
}

// positionPrefix begins a VersionItem.Position. With it, a position has the syntax of a version id.
const positionPrefix = "catena.position."

func positionOf(rev uint64) string { return positionPrefix + strconv.FormatUint(rev, 10) }

// revOfMissing returns the rev after which a listing continues if its marker names no version, or 0 if that is unknown. A foreign id
// can look like one of ours, so in a migrated bucket only positions count.
func (x *queryRun) revOfMissing(marker string) uint64 {
	if x.bucket.Migration.State == NoMigration {
		return revOf(marker)
	}
	text, isPosition := strings.CutPrefix(marker, positionPrefix)
	if rev, err := strconv.ParseUint(text, 10, 64); isPosition && err == nil {
		return rev
	}
	return 0
}
