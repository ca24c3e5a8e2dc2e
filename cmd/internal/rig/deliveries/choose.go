package deliveries

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"time"

	"catena/cmd/internal/events/message"
)

// sourceBody is the content of SourceKey.
var sourceBody = bytes.Repeat([]byte("source"), 1000)

// retention is longer than any run.
const retention = 30 * 24 * time.Hour

func etagOf(body []byte) string { return fmt.Sprintf("%x", md5.Sum(body)) }

// choose returns a write that succeeds on the given versions, and visibly changes them.
func choose(rng *rand.Rand, p Path, versions []Version) (w Write, body []byte) {
	if len(versions) > 0 && rng.IntN(5) < 3 {
		if w, ok := chooseChange(rng, p, versions[rng.IntN(len(versions))]); ok {
			return w, nil
		}
	}
	body = bytes.Repeat(fmt.Appendf(nil, "%016x", rng.Uint64()), 1+rng.IntN(200))
	switch n := rng.IntN(4); {
	case n == 0 && (len(versions) == 0 || versions[0].ETag != etagOf(sourceBody)):
		return Write{Name: message.Copy, Version: Version{ETag: etagOf(sourceBody)}}, nil
	case n == 1:
		part := md5.Sum(body)
		return Write{Name: message.CompleteMultipartUpload, Version: Version{ETag: etagOf(part[:]) + "-1"}}, body
	}
	return Write{Name: message.Put, Version: Version{ETag: etagOf(body)}}, body
}

// chooseChange returns a write that needs an existing version. ok is false if the version does not allow the chosen one.
func chooseChange(rng *rand.Rand, p Path, v Version) (w Write, ok bool) {
	kinds := 2
	if p.Bucket == LockedBucket {
		kinds = 6
	}
	w.Version = v
	switch rng.IntN(kinds) {
	case 0:
		w.Name = message.Delete
		return w, !v.IsHeld
	case 1:
		w.Name, w.Tags = message.TaggingPut, v.Tags+1
		if v.Tags > 0 {
			w.Name, w.Tags = message.TaggingDelete, 0
		}
	case 2:
		w.Name, w.IsHeld = message.LegalHoldPut, !v.IsHeld
	case 3:
		w.Name, w.Until = message.RetentionPut, max(v.Until+1, time.Now().Add(retention).Unix())
	case 4:
		w = Write{Name: message.Copy, Source: v.ID, Version: Version{ETag: v.ETag, Attributes: Attributes{Tags: v.Tags}}}
	default:
		return Write{Name: message.DeleteMarkerCreated, Version: Version{IsMarker: true}}, true
	}
	return w, !v.IsMarker
}
