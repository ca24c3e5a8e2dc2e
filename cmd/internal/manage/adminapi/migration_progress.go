package adminapi

import (
	"fmt"
	"strconv"
	"time"

	"catena/cmd/internal/base/phrase"
)

// ProgressPhase is what `catena migrate` does with a bucket.
type ProgressPhase string

// The phases. PhaseComparing is shown by commands that only read, and is never saved.
const (
	PhaseCopying   ProgressPhase = "copying"
	PhaseComparing ProgressPhase = "comparing"
	PhaseFollowing ProgressPhase = "following"
	PhaseStopped   ProgressPhase = "stopped"
	PhaseFinished  ProgressPhase = "finished"
)

// A running command saves each document at least every ProgressHeartbeat. After silentAfter, it has probably been killed.
const (
	ProgressHeartbeat = 20 * time.Second
	silentAfter       = 3 * ProgressHeartbeat
)

// ProgressCount is an amount of data. Each version and each delete marker is one object.
type ProgressCount struct {
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"` // their size
}

// Add adds other to c.
func (c *ProgressCount) Add(other ProgressCount) {
	c.Objects += other.Objects
	c.Bytes += other.Bytes
}

func (c ProgressCount) String() string {
	return fmt.Sprintf("%s (%s)", phrase.CountText(c.Objects, "object", "objects"), phrase.FormatSize(c.Bytes))
}

// Leftover is something that the source has, and that has not arrived in the same form.
type Leftover struct {
	Bucket  string `json:"bucket,omitempty"` // omitted for identities
	Kind    string `json:"kind"`             // a noun, such as `object`, `upload`, `setting` or `user`
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	Reason  string `json:"reason"` // for people
}

func (l Leftover) String() string {
	text := l.Kind + " " + strconv.Quote(l.Name)
	if l.Bucket != "" {
		text = l.Bucket + ": " + text
	}
	if l.Version != "" {
		text += ", version " + l.Version
	}
	return text + ": " + l.Reason
}

// Progress is how far the migration of a bucket has come.
type Progress struct {
	Phase          ProgressPhase `json:"phase"`                     // `copying`, `following`, `stopped` or `finished`
	Updated        time.Time     `json:"updated"`                   // the time of this report
	Total          ProgressCount `json:"total"`                     // what the source has, as far as it has been counted
	Arrived        ProgressCount `json:"arrived"`                   // the part that is here
	Checked        int64         `json:"checked_objects,omitempty"` // the objects that the running pass has reached, unless it is the first
	BytesPerSecond int64         `json:"bytes_per_second"`          // 0 if it is unknown
	SecondsLeft    int64         `json:"seconds_left"`              // 0 if it is unknown
	SyncedTo       time.Time     `json:"synced_to,omitzero"`        // the start of the last complete pass. Earlier writes have arrived, so its age is the lag
	LeftoverCount  int64         `json:"leftover_count"`            // the number of leftovers
	Leftovers      []Leftover    `json:"leftovers,omitempty"`       // the first few of them
	Error          string        `json:"error,omitempty"`           // why the last pass failed
	LastWrite      time.Time     `json:"last_write,omitzero"`       // the date of the newest version that the last pass has seen, on the source's clock
	// Removed counts the versions that the source has deleted since its own count last did not exceed its listing.
	Removed       int64 `json:"removed_objects,omitempty"`
	WithoutSource bool  `json:"without_source,omitempty"` // true if the bucket was opened without a last pass
	Choices
}

// Choices are the options of a migration that `catena migrate finish` inherits.
type Choices struct {
	AllBuckets   bool     `json:"all_buckets,omitempty"`   // true if the command has named no bucket, so that new ones join the migration
	NoIdentities bool     `json:"no_identities,omitempty"` // true if identities are not copied
	IgnoreETags  bool     `json:"ignore_etags,omitempty"`  // true if the bytes are not checked against ETags
	SourceDirs   []string `json:"source_dirs,omitempty"`   // the absolute paths of MinIO's drives
}

// PhaseAt returns the phase, or PhaseStopped if the command no longer reports.
func (b Progress) PhaseAt(now time.Time) ProgressPhase {
	if b.Phase != PhaseFinished && now.Sub(b.Updated) > silentAfter {
		return PhaseStopped
	}
	return b.Phase
}

// Summary returns the progress as one line.
func (b Progress) Summary(now time.Time) string {
	phase := b.PhaseAt(now)
	text := fmt.Sprintf("%s: %d of %s, %s of %s", phase, b.Arrived.Objects, phrase.CountText(b.Total.Objects, "object", "objects"),
		phrase.FormatSize(b.Arrived.Bytes), phrase.FormatSize(b.Total.Bytes))
	if phase != PhaseStopped && b.Checked > 0 {
		text += fmt.Sprintf(", %d checked again", b.Checked)
	}
	isBusy := phase == PhaseCopying || phase == PhaseComparing
	if isBusy && b.BytesPerSecond > 0 {
		text += ", " + phrase.FormatSize(b.BytesPerSecond) + "/s"
	}
	if isBusy && b.SecondsLeft > 0 {
		text += ", about " + phrase.AboutTime(b.SecondsLeft) + " left"
	}
	if phase != PhaseFinished && !b.SyncedTo.IsZero() {
		text += ", lag " + max(0, now.Sub(b.SyncedTo)).Round(time.Second).String()
	}
	if b.WithoutSource {
		text += ", opened without the source"
	}
	if b.LeftoverCount > 0 {
		text += ", " + phrase.CountText(b.LeftoverCount, "leftover", "leftovers")
	}
	if b.Error != "" {
		text += "; " + b.Error
	}
	return text
}
