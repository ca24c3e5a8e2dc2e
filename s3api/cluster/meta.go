package cluster

import (
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// redirectHeader is the stored name of the website redirect.
const redirectHeader = "x-amz-website-redirect-location"

// withRedirect returns a copy of stored headers with another website redirect, or with none if it is empty.
func withRedirect(headers []tablet.Pair, redirect string) []tablet.Pair {
	headers = slices.DeleteFunc(slices.Clone(headers), func(p tablet.Pair) bool { return p.Name == redirectHeader })
	if redirect != "" {
		headers = append(headers, tablet.Pair{Name: redirectHeader, Value: redirect})
	}
	return headers
}

// headerFields returns the stored names of the standard headers with their fields.
func headerFields(h *objects.Headers) []struct {
	name  string
	value *string
} {
	return []struct {
		name  string
		value *string
	}{
		{"Content-Type", &h.ContentType}, {"Content-Encoding", &h.ContentEncoding}, {"Content-Disposition", &h.ContentDisposition},
		{"Content-Language", &h.ContentLanguage}, {"Cache-Control", &h.CacheControl}, {"Expires", &h.Expires},
		{redirectHeader, &h.WebsiteRedirect},
	}
}

func metaToRow(m objects.Meta) tablet.Meta {
	out := tablet.Meta{Owner: m.Owner, Tags: tagsToRow(m.Tags), ACL: m.ACL}
	out.Lock = tablet.Lock{Retention: retentionToRow(m.Lock.Retention), Hold: tablet.LegalHold(m.Lock.Hold)}
	for _, f := range headerFields(&m.Headers) {
		if *f.value != "" {
			out.Headers = append(out.Headers, tablet.Pair{Name: f.name, Value: *f.value})
		}
	}
	for name, value := range m.User {
		out.User = append(out.User, tablet.Pair{Name: name, Value: value})
	}
	slices.SortFunc(out.User, func(a, b tablet.Pair) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func tagsOfRow(pairs []tablet.Pair) (tags []objects.Tag) {
	for _, p := range pairs {
		tags = append(tags, objects.Tag{Key: p.Name, Value: p.Value})
	}
	return tags
}

func metaOfRow(m *tablet.Meta) objects.Meta {
	out := objects.Meta{Owner: m.Owner, Tags: tagsOfRow(m.Tags), Lock: lockOfRow(m.Lock), ACL: m.ACL, Encryption: encryptionOfRow(m)}
	for _, p := range m.Headers {
		for _, f := range headerFields(&out.Headers) {
			if f.name == p.Name {
				*f.value = p.Value
			}
		}
	}
	if len(m.User) > 0 {
		out.User = make(map[string]string, len(m.User))
		for _, p := range m.User {
			out.User[p.Name] = p.Value
		}
	}
	return out
}

func tagsToRow(tags []objects.Tag) (out []tablet.Pair) {
	for _, t := range tags {
		out = append(out, tablet.Pair{Name: t.Key, Value: t.Value})
	}
	return out
}

func retentionToRow(r objects.Retention) tablet.Retention {
	if r.Mode == objects.NoRetention {
		return tablet.Retention{}
	}
	return tablet.Retention{Mode: tablet.LockMode(r.Mode), Until: r.Until.UnixMilli()}
}

func lockOfRow(l tablet.Lock) objects.Lock {
	out := objects.Lock{Hold: objects.LegalHold(l.Hold)}
	if r := l.Retention; r.Mode != tablet.NoRetention {
		out.Retention = objects.Retention{Mode: objects.LockMode(r.Mode), Until: millis(r.Until)}
	}
	return out
}

func bucketLockToRow(l objects.BucketLock) tablet.BucketLock {
	return tablet.BucketLock{Enabled: l.Enabled, Mode: tablet.LockMode(l.Mode), Days: uint32(l.Days), Years: uint32(l.Years)}
}

func bucketLockOfRow(l tablet.BucketLock) objects.BucketLock {
	return objects.BucketLock{Enabled: l.Enabled, Mode: objects.LockMode(l.Mode), Days: int(l.Days), Years: int(l.Years)}
}

func checksumToRow(v checksum.Value) tablet.Checksum {
	return tablet.Checksum{Algorithm: uint8(v.Algorithm), Type: uint8(v.Type), Sum: v.Sum, Parts: uint32(v.Parts)}
}

// checksumsToRow returns the checksums of an object's row: v, or none if v is zero.
func checksumsToRow(v checksum.Value) []tablet.Checksum {
	if v.IsZero() {
		return nil
	}
	return []tablet.Checksum{checksumToRow(v)}
}

// checksumOfRow is the inverse of checksumToRow. An invalid checksum counts as none, so that the
// object remains readable.
func checksumOfRow(c *tablet.Checksum) checksum.Value {
	a := checksum.Algorithm(c.Algorithm)
	if !a.Valid() || len(c.Sum) != a.Size() {
		return checksum.Value{}
	}
	return checksum.Value{Algorithm: a, Type: checksum.Type(c.Type), Sum: c.Sum, Parts: int(c.Parts)}
}

// objectChecksum returns the checksum of an object, or zero if it has none.
func (k *objectKeys) objectChecksum(o *tablet.Object) checksum.Value {
	if len(o.Checksums) == 0 {
		return checksum.Value{}
	}
	return k.openChecksum(o.Checksums[0])
}

// partChecksum returns the checksum of a part of an object, or zero if it has none. Its algorithm is
// that of the object's checksum.
func (k *objectKeys) partChecksum(o *tablet.Object, p *tablet.PartSize) checksum.Value {
	if len(o.Checksums) == 0 {
		return checksum.Value{}
	}
	return k.openChecksum(tablet.Checksum{Algorithm: o.Checksums[0].Algorithm, Type: uint8(checksum.FullObject), Sum: p.Sum})
}

func millis(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

// info returns the Info of a version of the request's key.
func (r *request) info(o *tablet.Object) objects.Info {
	info := objects.Info{
		Bucket: r.bucket, Key: r.key, VersionID: o.VersionID, Versioned: r.versioned, Size: o.Size, ETag: o.ETag, Modified: millis(o.Modified),
		Meta: metaOfRow(&o.Meta), Checksum: r.keys.objectChecksum(o), Parts: int(o.Parts),
	}
	info.Meta.StorageClass = r.c.presenter.reportedClass(o.StorageClass())
	if o.Foreign.HidesParts {
		info.Parts = 0
	}
	return info
}

// writtenInfo is like info for the object in a command. It leaves out the storage class, which the head derives.
func (r *request) writtenInfo(o tablet.Object) objects.Info {
	o.Meta.Code = chain.Code{}
	return r.info(&o)
}

func conditionToRow(c objects.Condition) tablet.Condition {
	out := tablet.Condition{IfMatch: c.IfMatch, IfSize: c.IfSize}
	switch c.IfNoneMatch {
	case "":
	case "*":
		out.IfAbsent = true
	default:
		out.IfNotETag = c.IfNoneMatch
	}
	if c.IfModified != nil {
		ms := c.IfModified.UnixMilli()
		out.IfModified = &ms
	}
	return out
}
