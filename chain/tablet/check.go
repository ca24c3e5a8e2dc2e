package tablet

import (
	"fmt"
	"strings"
)

// check returns what is wrong with a command, or "" if it is valid. A valid command can be encoded
// to rows that every decoder accepts. Otherwise a command could create an entry that stops the
// replicas.
func (c *Command) check() string {
	if c.Op.IsZero() {
		return "no opID"
	}
	if c.ObservedTime < 0 || c.Stamp < 0 || c.Clock < 0 {
		return "negative time"
	}
	return first(checkLen(c.Account, maxName), c.checkAction(), c.checkImport(), c.Origin.check())
}

func (c *Command) checkAction() string {
	switch a := c.Action.(type) {
	case *PutObject:
		return first(c.checkUserKey(), a.Object.check(), c.checkData(&a.Object.Layout, a.Object.Size, a.Manifest, a.Bytes), a.checkParts())
	case *Abort:
		return c.checkUserKey()
	case *AbortIdle:
		return first(c.checkUserKey(), a.check())
	case *DeleteObject:
		return first(c.checkUserKey(), checkVersionID(a.Version))
	case *UpdateObject:
		return first(c.checkUserKey(), a.check())
	case *Reinstate:
		return first(c.checkUserKey(), a.check())
	case *DropKept:
		return c.checkUserKey()
	case *SetCode:
		return first(c.checkUserKey(), checkVersionID(a.Version), checkCode(a.Code), checkBound(a.MinCoded))
	case *Convert:
		return first(c.checkUserKey(), a.check(c))
	case *SetSetting:
		return first(c.checkSystemKey(), a.check())
	case *SetIdentities:
		return a.check(c)
	case *DeleteMany:
		return first(c.checkUserKey(), a.check(c.Key))
	case *CreateUpload:
		return first(c.checkUserKey(), checkID(a.ID), a.Upload.Meta.check())
	case *PutPart:
		return first(c.checkUserKey(), checkID(a.Upload), a.Part.check(), c.checkData(&a.Part.Layout, a.Part.Size, a.Manifest, a.Bytes))
	case *Complete:
		return first(c.checkUserKey(), checkID(a.Upload), a.Object.check(), a.check())
	case *ReleaseDone:
		return a.check(c)
	case *EditChanges:
		return a.check(c)
	case *CodeFence:
		return first(checkLen(c.Key, MaxKey), checkCode(a.Code))
	case *Empty, *CountUsage:
		return checkLen(c.Key, MaxKey)
	case *SetRecord:
		return first(c.checkSystemKey(), a.check())
	case *RestoreRecord:
		return first(c.checkSystemKey(), a.check())
	case *SetBucket:
		return a.check(c)
	}
	return fmt.Sprintf("unknown action %T", c.Action)
}

func first(details ...string) string {
	for _, d := range details {
		if d != "" {
			return d
		}
	}
	return ""
}

func checkID(id [16]byte) string {
	if id == [16]byte{} {
		return "no id"
	}
	return ""
}

func checkLen(s string, max int) string {
	if len(s) > max {
		return fmt.Sprintf("text of %d bytes, want at most %d", len(s), max)
	}
	return ""
}

func (c *Command) checkUserKey() string {
	if c.Bucket.IsZero() {
		return "object in the system bucket"
	}
	if c.Key == "" || len(c.Key) > MaxKey {
		return fmt.Sprintf("key of %d bytes, want 1 to %d", len(c.Key), MaxKey)
	}
	return ""
}

func checkPairs(ps []Pair) string {
	if len(ps) > maxPairs {
		return "too many headers, metadata entries or tags"
	}
	total := 0
	for _, p := range ps {
		if len(p.Name) > maxName || len(p.Value) > maxText {
			return "name or value is too long"
		}
		total += len(p.Name) + len(p.Value)
	}
	if total > 4*maxText {
		return "names and values are too long in total"
	}
	return ""
}

func (m *Meta) check() string {
	if len(m.Encryption) > maxBlob || len(m.ACL) > maxBlob {
		return "encryption or ACL is too long"
	}
	return first(m.Lock.check(), m.Envelope.check(), checkCode(m.Code), checkBound(m.MinCoded),
		checkLen(m.Owner, maxName), checkLen(m.StorageClass, maxName), checkPairs(m.Headers), checkPairs(m.User), checkPairs(m.Tags))
}

func (o *Object) check() string {
	if o.Size < 0 || len(o.Origin) > maxBlob || len(o.Checksums) > maxSums || len(o.PartSizes) > MaxRowParts {
		return "object exceeds a limit"
	}
	for i := range o.Checksums {
		if len(o.Checksums[i].Sum) > maxSum {
			return "checksum is too long"
		}
	}
	return first(checkLen(o.ETag, maxName), checkLen(o.Foreign.ContentETag, maxName), o.Meta.check(), checkSizes(o.PartSizes))
}

func (p *Part) check() string {
	if p.Number < 1 || p.Number > MaxParts || p.Size < 0 || p.Blob.IsZero() || len(p.Checksum.Sum) > maxSum {
		return "invalid part"
	}
	return ""
}

func checkSizes(ps []PartSize) string {
	last := uint32(0)
	for _, p := range ps {
		if p.Number <= last || p.Number > MaxParts || p.Size < 0 || len(p.Sum) > maxSum || len(p.Key) > maxSealedKey {
			return "invalid part sizes"
		}
		last = p.Number
	}
	return ""
}

// checkData checks that the new data matches the layout.
func (c *Command) checkData(l *Layout, size int64, m *Manifest, inline []byte) string {
	if l.Kind != LayoutInline && len(inline) > 0 || l.Kind != LayoutManifest && m != nil || l.Kind != LayoutExtents && len(l.Extents) > 0 {
		return "data does not match the layout"
	}
	if l.Ciphertext != nil && !l.Ciphertext.fits(size) {
		return "ciphertext does not match the size"
	}
	stored := l.StoredSize(size)
	switch l.Kind {
	case LayoutEmpty:
		if size != 0 {
			return "empty layout with a size"
		}
		return ""
	case LayoutInline:
		if l.Blob.IsZero() || stored != int64(len(inline)) || size > MaxInline || stored > maxStoredInline {
			return "inline data does not match the size"
		}
		return ""
	case LayoutExtents:
		if len(l.Extents) > MaxRowExtents {
			return "too many extents for a row"
		}
		return c.checkExtents(l.Extents, stored)
	case LayoutManifest:
		if l.Blob.IsZero() || m == nil || len(m.Extents) > MaxExtents || len(m.Parts) > MaxParts {
			return "invalid manifest"
		}
		return first(m.check(), c.checkExtents(m.Extents, stored))
	}
	return fmt.Sprintf("unexpected layout %d", l.Kind)
}

func (c *Command) checkExtents(es []Extent, size int64) string {
	if c.Stamp == 0 {
		return "chunks without a stamp"
	}
	for i := range es {
		if es[i].Chain == 0 || es[i].Length == 0 || es[i].Chunk.Blob.IsZero() || !es[i].hasValidCode() {
			return "malformed extent"
		}
	}
	if totalLength(es) != size || len(es) == 0 {
		return "extents do not match the size"
	}
	return ""
}

// checkParts checks that a copied multipart object lists each part once.
func (a *PutObject) checkParts() string {
	if countParts(a.Object.PartSizes, a.Manifest) != int(a.Object.Parts) {
		return "wrong number of parts"
	}
	return ""
}

// countParts returns the number of parts in a row and its manifest, which may be nil.
func countParts(inRow []PartSize, m *Manifest) int {
	if m == nil {
		return len(inRow)
	}
	return len(inRow) + len(m.Parts)
}

func (a *DeleteMany) check(key string) string {
	if len(a.Keys) == 0 || len(a.Keys) > MaxDeleteKeys || a.Keys[0].Key != key {
		return "invalid list of keys"
	}
	for i := range a.Keys {
		if k := a.Keys[i].Key; k == "" || len(k) > MaxKey {
			return "empty or too long key"
		}
		if detail := checkVersionID(a.Keys[i].Version); detail != "" {
			return detail
		}
	}
	return ""
}

// checkVersionID accepts an empty id. It refuses one that could be taken for an uploadName.
func checkVersionID(id string) string {
	if strings.HasPrefix(id, "\x00") {
		return "invalid version id"
	}
	return checkLen(id, maxName)
}

func (a *UpdateObject) check() string {
	l := Lock{Hold: a.Hold}
	if a.Retention != nil {
		l.Retention = *a.Retention
	}
	return first(checkVersionID(a.Version), checkPairs(a.Tags), checkLen(a.ACL, maxBlob), checkLen(a.IfOwner, maxName), l.check())
}

func (a *SetSetting) check() string {
	if a.Name == "" || len(a.Value) > MaxSetting {
		return "invalid setting"
	}
	return checkLen(a.Name, maxName)
}

func (a *Complete) check() string {
	if len(a.Parts) == 0 || len(a.Parts) > MaxParts || a.Object.Parts != 0 || len(a.Object.PartSizes) > 0 {
		return "invalid list of parts"
	}
	last := uint32(0)
	for _, p := range a.Parts {
		if p.Number <= last || p.Number > MaxParts {
			return "parts not in ascending order"
		}
		last = p.Number
	}
	return ""
}

func (a *ReleaseDone) check(c *Command) string {
	k, err := parseRowKey(a.Release)
	if err != nil || k.kind != kindRelease || k.bucket != c.Bucket || k.key != c.Key || len(a.Parts) > MaxDoneParts {
		return "not a release row of this key"
	}
	return ""
}

func (c *Command) checkSystemKey() string {
	if !c.Bucket.IsZero() || !strings.HasPrefix(c.Key, BucketRecordPrefix) || len(c.Key) > maxName {
		return "not a system key"
	}
	return ""
}

func (a *SetRecord) check() string {
	r := a.New
	if a.MoveTo != "" && (r == nil || !r.Migration.IsReplica() || r.ID != a.Old.ID || a.MoveTo != BucketRecordPrefix+r.Name) {
		return "invalid move of a record"
	}
	if r == nil {
		return ""
	}
	if r.ID.IsZero() || r.State != RecordActive && r.State != RecordDeleting || r.Generation <= a.Old.Generation || len(r.Settings) > maxBlob {
		return "invalid record"
	}
	return first(checkNames(r.Name, r.Owner, r.Region), r.Lock.check(r.Versioning), r.Coding.check(), r.Migration.check(), checkSubscribers(r.Subscribers))
}

func checkNames(name, owner, region string) string {
	return first(checkLen(name, maxName), checkLen(owner, maxName), checkLen(region, maxName))
}

func (a *SetBucket) check(c *Command) string {
	if c.Bucket.IsZero() || a.Row.Generation == 0 || len(a.Row.Settings) > maxBlob {
		return "invalid bucket row"
	}
	r := &a.Row
	return first(checkLen(c.Key, MaxKey), checkNames(r.Name, r.Owner, r.Region), r.Lock.check(r.Versioning), r.Coding.check(), r.Migration.check(),
		checkSubscribers(r.Subscribers))
}
