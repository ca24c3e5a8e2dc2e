package objects

import (
	"cmp"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/transport/retry"
	"catena/cmd/internal/console/web"
)

const (
	parallelCopies = 8
	// quotaWait is how long a copy waits for a quota to notice the deletion of earlier sources.
	quotaWait  = 15 * time.Second
	quotaPause = 250 * time.Millisecond
)

const (
	errTaken   refusal = "The destination has another object of this name."
	errChanged refusal = "It has changed meanwhile, so it stays. The destination may have its earlier state."
	errMissing refusal = "It no longer exists."
)

// errQuota ends a move, because each further object would wait for a new measurement of the quota.
var errQuota = web.Errorf(http.StatusConflict,
	"The quota has no room for the next copy, which counts beside its original and any old versions. Raise the quota, and do this again.")

// errLarge means that an object needs a partCopy.
var errLarge = errors.New("too large for one copy")

// move copies each object, and then deletes its source. It needs no journal, because three rules make it safe to interrupt and repeat:
//
//  1. A copy is written only where no object is.
//  2. A source is deleted only after its copy has been acknowledged, or found from an earlier attempt.
//  3. The deletion is conditional on the state that was copied.
type move struct {
	bulk
	// In each key, to.Key replaces the prefix from.Key.
	from, to    object
	keepsSource bool
}

func (m *move) destination(key string) object {
	return object{Bucket: m.to.Bucket, Key: m.to.Key + strings.TrimPrefix(key, m.from.Key)}
}

// checkOverlap returns an error if a new key could be among the selected ones. The walk would then move it again.
func (m *move) checkOverlap(items []entry) error {
	if m.from == m.to {
		return web.Errorf(http.StatusBadRequest, "That is where it is now. Choose another name or folder.")
	}
	if m.from.Bucket != m.to.Bucket {
		return nil
	}
	for _, item := range items {
		moved := entry{object: m.destination(item.Key), IsFolder: item.IsFolder}
		for _, source := range items {
			if source.contains(moved.Key) {
				return web.Errorf(http.StatusBadRequest, "The selection cannot go into itself: %s is a part of it.", web.Visible(source.Key))
			}
			if moved.contains(source.Key) {
				return web.Errorf(http.StatusBadRequest, "The folder %s cannot be merged with one around it. Give it another name.", web.Visible(item.Key))
			}
		}
	}
	return nil
}

// run performs one round, and responds.
func (m *move) run(r *web.Request, s selection) error {
	if err := m.resume(r); err != nil {
		return err
	}
	err := m.moveLarge(r)
	if err == nil {
		err = m.walk(r, s, m.moveBatch)
	}
	if err == nil && m.Done == 0 && len(m.Refusals) == 1 { // a single object needs no counts
		return web.Errorf(http.StatusForbidden, "Nothing was %s. %s", strings.ToLower(m.verb), m.Refusals[0])
	}
	if err == nil && m.Refused == 0 && !m.keepsSource {
		err = requireFoldersGone(r, s)
	}
	return m.respond(r, s.URL("objects"), err)
}

// requireFoldersGone returns an error if a client has written behind the walk. The user might delete that as a leftover.
func requireFoldersGone(r *web.Request, s selection) error {
	for _, item := range s.items {
		if !item.IsFolder {
			continue
		}
		hasKeys, err := s.At(item.Key).hasKeys(r, false)
		if err != nil {
			return err
		}
		if hasKeys {
			return web.Errorf(http.StatusConflict, "New objects were written to %s meanwhile, and are only there. Stop the client that writes them, and do this again.", web.Visible(item.Key))
		}
	}
	return nil
}

func (m *move) moveBatch(r *web.Request, batch []entry) error {
	results := make([]error, len(batch))
	var copies errgroup.Group
	copies.SetLimit(parallelCopies)
	for i, e := range batch {
		copies.Go(func() error {
			results[i] = m.moveObject(r, e.Key, copyWhole)
			return nil
		})
	}
	failure := copies.Wait()
	for i, result := range results {
		if code := web.Code(result); failure == nil && (code == "SlowDown" || code == "QuotaExceeded") {
			result = m.moveAlone(r, batch[i].Key)
		}
		if errors.Is(result, errLarge) {
			m.Large = append(m.Large, partCopy{Key: batch[i].Key})
			continue
		}
		err := m.note(batch[i].Key, result)
		failure = cmp.Or(failure, err)
	}
	if failure != nil {
		return failure
	}
	return m.moveLarge(r)
}

// moveAlone tries an object again while no other copy runs, because those of its batch may have taken the rest of a quota.
func (m *move) moveAlone(r *web.Request, key string) error {
	deadline := time.Now().Add(quotaWait)
	for {
		err := m.moveObject(r, key, copyWhole)
		if web.Code(err) == "QuotaExceeded" {
			return errQuota
		}
		if web.Code(err) != "SlowDown" || time.Now().After(deadline) {
			return err
		}
		if err := retry.Sleep(r.Context(), quotaPause); err != nil {
			return err
		}
	}
}

// moveLarge works on m.Large until that is empty, or the round ends.
func (m *move) moveLarge(r *web.Request) error {
	for len(m.Large) > 0 {
		c := &m.Large[0]
		result := m.moveObject(r, c.Key, func(r *web.Request, source *snapshot, to object) error { return c.advance(r, source, to, m.isLate) })
		if errors.Is(result, errEnough) {
			return result
		}
		c.discard(r, m.destination(c.Key))
		if err := m.note(c.Key, result); err != nil {
			return err
		}
		m.Large = m.Large[1:]
	}
	return nil
}

// copier copies an object. It fails with status 412 if the destination exists, or the source has changed.
type copier func(r *web.Request, source *snapshot, to object) error

// copyWhole is a variable so that tests can act between a copy and the deletion of its source.
var copyWhole copier = func(r *web.Request, source *snapshot, to object) error {
	if source.Size > maxCopy {
		return errLarge
	}
	header := source.uninheritedHeaders()
	header.Set("If-None-Match", "*")
	header.Set("X-Amz-Copy-Source-If-Match", source.ETag())
	_, err := source.copyTo(r, to.target(""), header)
	return err
}

func (m *move) moveObject(r *web.Request, key string, write copier) error {
	from, to := object{Bucket: m.from.Bucket, Key: key}, m.destination(key)
	if !m.keepsSource && !from.allows(r, "s3:DeleteObject") {
		return refusal("You may not delete it.")
	}
	source, err := takeSnapshot(r, from)
	if errors.Is(err, errMissing) && !m.keepsSource && to.exists(r) { // an earlier attempt has moved it
		return nil
	}
	if err != nil {
		return err
	}
	err = write(r, source, to)
	switch {
	case web.Status(err) == http.StatusPreconditionFailed:
		err = source.requireCopyAt(r, to)
	case web.Code(err) == "NoSuchKey" || web.Code(err) == "KeyTooLongError" || lacksKey(err):
		err = refusal(web.Message(err))
	}
	if err != nil || m.keepsSource {
		return err
	}
	return deleteUnchanged(r, source)
}

// deleteUnchanged deletes an object unless it differs from its snapshot. S3 has no condition on tags, so they are read again first.
func deleteUnchanged(r *web.Request, copied *snapshot) error {
	now, err := takeSnapshot(r, copied.object)
	if errors.Is(err, errMissing) {
		return nil
	}
	if err != nil {
		return err
	}
	if now.fingerprint() != copied.fingerprint() {
		return errChanged
	}
	err = call(r, http.MethodDelete, copied.target(""), http.Header{
		"If-Match":                          {copied.ETag()},
		"X-Amz-If-Match-Size":               {strconv.FormatInt(copied.Size, 10)},
		"X-Amz-If-Match-Last-Modified-Time": {copied.Get("Last-Modified")},
	}, nil, nil)
	switch web.Code(err) {
	case "PreconditionFailed":
		return errChanged
	case "NoSuchKey":
		return nil
	}
	return err
}
