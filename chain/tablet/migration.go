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
	// MigrationFinished accepts only ordinary writers. It is final.
	MigrationFinished MigrationState = 3
	// MigrationAbandoned accepts only the removals of the newest run. It is final.
	MigrationAbandoned MigrationState = 4
)

// Migration is the part of a bucket's record that says who may write.
type Migration struct {
	State MigrationState
	// Run is the random number of the newest run.
	Run uint64
	// Source, Began and Finished only inform. The times are in milliseconds since 1970.
	Source          string
	Began, Finished int64
}

// IsUnfinished reports whether the bucket refuses ordinary writers.
func (m Migration) IsUnfinished() bool { return m.State != NoMigration && m.State != MigrationFinished }

// Admits reports whether a run may add or change versions. Run 0 stands for ordinary writers.
func (m Migration) Admits(run uint64) bool {
	if run == 0 {
		return !m.IsUnfinished()
	}
	return m.State == MigrationRunning && m.Run == run
}

// admitsCommand reports whether the command's sender may use its action. Anybody may change how versions are stored.
func (m Migration) admitsCommand(c *Command) bool {
	switch c.Action.(type) {
	case *CountUsage, *SetCode, *Convert:
		return true
	case *DeleteObject, *DeleteMany, *Abort:
		return m.Admits(c.Run) || m.State == MigrationAbandoned && m.Run == c.Run
	}
	return m.Admits(c.Run)
}

// mayBecome reports whether an existing bucket may enter a state. An abandoned bucket loses its locks, so a bucket
// that ordinary writers have filled must never get there.
func (m Migration) mayBecome(next Migration) bool {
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
	if m.State > MigrationAbandoned || (m.State == NoMigration) != (m.Run == 0) {
		return "invalid migration"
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
// lifted before a delete. An abandoned copy has never been the original.
func (x *eval) lockOf(v version, bypass bool) Lock {
	switch {
	case x.bucket.Migration.State == MigrationAbandoned:
		return Lock{}
	case x.c.Run != 0 && bypass:
		return Lock{Retention: v.Meta.Lock.Retention}
	}
	return v.Meta.Lock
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
