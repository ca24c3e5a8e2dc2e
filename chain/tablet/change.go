package tablet

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"catena/chain"
)

// This file has the change rows. See "The record of changes" in DESIGN.md.

// ChangeKind is the kind of a change. Each is one bit, so the type also serves for sets. The numbers are stored.
type ChangeKind uint32

// The kinds.
const (
	ChangePut ChangeKind = 1 << iota
	ChangePost
	// ChangeCopy includes the versions that a restore or a clone writes.
	ChangeCopy
	ChangeComplete
	// ChangeDelete is the permanent removal of a version or a delete marker, and ChangeMarker the addition of a marker.
	ChangeDelete
	ChangeMarker
	// ChangeExpire and ChangeExpireMarker are the same for lifecycle rules.
	ChangeExpire
	ChangeExpireMarker
	ChangePutTags
	ChangeDeleteTags
	ChangeRetention
	ChangeLegalHold
	ChangeACL
	// ChangeReorder means that a migration has made a version the newest of its key.
	ChangeReorder
	// ChangeMarked asks a replica to look at a key: see EditMark. The encryption of an existing version causes one too.
	ChangeMarked

	// Creations add a version with content, and Removals remove a version for good.
	Creations  = ChangePut | ChangePost | ChangeCopy | ChangeComplete
	Removals   = ChangeDelete | ChangeExpire
	AllChanges = ChangeMarked<<1 - 1
)

var changeKindNames = [...]string{
	"put", "post", "copy", "complete", "delete", "marker", "expire", "expire-marker",
	"put-tags", "delete-tags", "retention", "legal-hold", "acl", "reorder", "marked",
}

// String returns the names of the kinds in the set, separated by commas.
func (k ChangeKind) String() string {
	var names []string
	for i, name := range changeKindNames {
		if k&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// Origin describes the request that has caused a write. Each text has at most MaxOriginText bytes.
type Origin struct {
	// Kind replaces the kind of a creation, unless it is 0.
	Kind ChangeKind
	// Operation is the name of the S3 operation, or of a job.
	Operation string
	// Principal is the caller's ARN, and Account the canonical id of its account. These and AccessKey are empty for anonymous callers.
	Principal, AccessKey, Account string
	SourceIP, RequestID           string
	UserAgent                     string
	// Endpoint is the scheme and host to which the request was sent.
	Endpoint string
}

// MaxOriginText limits each text of an Origin.
const MaxOriginText = 512

// texts returns the texts in the order of their field numbers.
func (o *Origin) texts() [8]*string {
	return [...]*string{&o.Operation, &o.Principal, &o.AccessKey, &o.Account, &o.SourceIP, &o.RequestID, &o.UserAgent, &o.Endpoint}
}

// Shorten cuts the texts to MaxOriginText.
func (o *Origin) Shorten() {
	for _, text := range o.texts() {
		*text = shorten(*text, MaxOriginText)
	}
}

// shorten cuts a text to at most n bytes, and leaves no part of a character.
func shorten(text string, n int) string {
	if len(text) <= n {
		return text
	}
	return strings.ToValidUTF8(text[:n], "")
}

func (o *Origin) check() string {
	if o == nil {
		return ""
	}
	for _, text := range o.texts() {
		if len(*text) > MaxOriginText {
			return "origin is too long"
		}
	}
	if o.Kind&^Creations != 0 || o.Kind&(o.Kind-1) != 0 {
		return "invalid kind of origin"
	}
	return ""
}

// Sequencer orders the changes of a key. It consists of the entry's tablet time (6 bytes), its rev (8) and the position of the change in
// the entry (2). Time and rev never fall within a log, so the order is that of the revs. The time decides only after a tablet has
// gone back to an older state, and uses revs again.
type Sequencer [16]byte

// LastSequencer is above the sequencers of all changes.
var LastSequencer = Sequencer(bytes.Repeat([]byte{0xFF}, len(Sequencer{})))

// NewSequencer returns a sequencer. timeMs is in milliseconds since 1970.
func NewSequencer(timeMs int64, rev uint64, index uint16) (s Sequencer) {
	binary.BigEndian.PutUint64(s[:], uint64(timeMs)<<16)
	binary.BigEndian.PutUint64(s[6:], rev)
	binary.BigEndian.PutUint16(s[14:], index)
	return s
}

// String returns 32 hex digits in upper case. Their order is that of the sequencers.
func (s Sequencer) String() string { return fmt.Sprintf("%X", s[:]) }

// Time returns the tablet time of the change.
func (s Sequencer) Time() int64 { return int64(binary.BigEndian.Uint64(s[:]) >> 16) }

// Compare orders sequencers.
func (s Sequencer) Compare(o Sequencer) int { return bytes.Compare(s[:], o[:]) }

// ChangeID identifies a change within a feed.
type ChangeID struct {
	Key       string
	Sequencer Sequencer
}

// Change is a change row.
type Change struct {
	ChangeID
	// Subscriber is the ID of the subscriber for which the row was written.
	Subscriber uint64
	Kind       ChangeKind
	// Time is the head's clock at the write, in milliseconds since 1970.
	Time int64
	// Rule is the ID of the filter that has matched.
	Rule string
	// VersionID, IsMarker, Size, ETag and Modified describe the version that was added, changed or removed.
	VersionID string
	IsMarker  bool
	Size      int64
	ETag      string
	Modified  int64
	// IsVersioned reports whether the bucket has ever had versioning.
	IsVersioned bool
	// IsImport is set for the writes of a migration. Only replicas get them.
	IsImport bool
	// Headers, User and Tags are empty for removals and replicas.
	Headers, User, Tags []Pair
	// Origin is zero for expiry and replicas.
	Origin Origin
	// AsideAt is the tablet time at which the row was set aside, or 0 if it is pending. Reason is why.
	AsideAt int64
	Reason  string
}

// ContentType returns the header Content-Type of the version, or "".
func (c *Change) ContentType() string {
	for _, p := range c.Headers {
		if strings.EqualFold(p.Name, "Content-Type") {
			return p.Value
		}
	}
	return ""
}

func changeKind(slot uint8) rowKind { return kindChange + rowKind(slot) }

func changeKey(b chain.BucketID, slot uint8, id ChangeID) []byte {
	return idKey(changeKind(slot), b, id.Key, chain.ID128(id.Sequencer))
}

// changeSpan returns the range of a slot's rows for the keys of a bucket in a tablet.
func changeSpan(t *chain.Tablet, b chain.BucketID, slot uint8) (lo, hi []byte) {
	from, to := bucketSpan(b)
	return span(changeKind(slot), t, from, to)
}

// decChangeRow decodes a change row with its key.
func decChangeRow(row, value []byte) (*Change, error) {
	k, err := parseRowKey(row)
	if err != nil {
		return nil, err
	}
	c, err := decChange(value)
	c.ChangeID = ChangeID{k.key, Sequencer(k.id)}
	return c, err
}
