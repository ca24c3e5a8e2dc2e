package versions

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"time"

	"catena/s3api/objects"
)

// outcomes has the errors that are results.
var outcomes = map[objects.Kind]outcome{
	objects.KindLocked: locked, objects.KindNoSuchKey: missing, objects.KindNoSuchVersion: missing, objects.KindDeleteMarker: metMarker,
}

// hadNoEffect reports whether a fault explains an error, and a write has certainly not been applied.
func hadNoEffect(err error) bool {
	k := objects.KindOf(err)
	return k == objects.KindUnavailable || k == objects.KindSlowDown || k == objects.KindFull || k == objects.KindConflict
}

// isTemporary reports whether a fault explains an error.
func isTemporary(err error) bool {
	return hadNoEffect(err) || objects.KindOf(err) == objects.KindUnknown
}

// perform sends an operation and records it. It returns an error if there is no result.
func (l *Load) perform(ctx context.Context, s Store, k *key, o *operation) error {
	o.begin, o.from = time.Now().UnixMilli(), l.ticks.Next()
	err := l.send(ctx, s, k, o)
	o.to, o.end = l.ticks.Next(), time.Now().UnixMilli()
	switch out, isResult := outcomes[objects.KindOf(err)]; {
	case err == nil:
		o.out = done
	case isResult:
		o.out, err = out, nil
	case errors.Is(err, ErrViolation), hadNoEffect(err):
		return err
	case !isTemporary(err):
		err = l.report("%s of %s/%s ended with %v", o.do, k.bucket, k.name, err)
		fallthrough
	default:
		if o.out = unknown; !o.do.isWrite() {
			return err
		}
	}
	l.record(k, o)
	return err
}

func (l *Load) send(ctx context.Context, s Store, k *key, o *operation) (err error) {
	update := objects.Update{Bucket: k.bucket, Key: k.name, Version: o.id, Bypass: o.bypass}
	switch o.do {
	case put:
		o.id, err = l.put(ctx, s, k, o)
	case addMarker:
		o.id, err = s.Delete(ctx, objects.Delete{Bucket: k.bucket, Key: k.name})
	case remove:
		_, err = s.Delete(ctx, objects.Delete{Bucket: k.bucket, Key: k.name, Version: o.id, Bypass: o.bypass})
	case setRetention:
		update.Retention = new(o.lock.retention())
		err = s.Update(ctx, update)
	case setHold:
		if update.Hold = objects.HoldOff; o.lock.isHeld {
			update.Hold = objects.HoldOn
		}
		err = s.Update(ctx, update)
	case get:
		err = l.get(ctx, s, k, o)
	case list:
		err = l.list(ctx, s, k, o)
	}
	return err
}

// body returns the bytes of a value. They begin with the value.
func (l *Load) body(value uint64) []byte {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], value)
	b := make([]byte, l.size(value))
	_, _ = rand.NewChaCha8(seed).Read(b) // never fails
	binary.BigEndian.PutUint64(b, value)
	return b
}

func (l *Load) size(value uint64) int { return l.cfg.Sizes[value%uint64(len(l.cfg.Sizes))] }

func (l *Load) put(ctx context.Context, s Store, k *key, o *operation) (id string, err error) {
	body := l.body(o.value)
	sum := md5.Sum(body)
	l.etags.Store(hex.EncodeToString(sum[:]), o.value)
	lock := objects.Lock{Retention: o.lock.retention()}
	if o.lock.isHeld {
		lock.Hold = objects.HoldOn
	}
	return s.Put(ctx, k.bucket, k.name, body, lock)
}

func (l *Load) get(ctx context.Context, s Store, k *key, o *operation) error {
	got, err := s.Get(ctx, k.bucket, k.name, o.id)
	if err != nil {
		return err
	}
	if len(got.Body) < 8 || !bytes.Equal(got.Body, l.body(binary.BigEndian.Uint64(got.Body))) {
		return l.report("version %s of %s/%s has %d bytes that were never written", got.ID, k.bucket, k.name, len(got.Body))
	}
	o.seen, o.lock = []entry{{got.ID, binary.BigEndian.Uint64(got.Body)}}, lockOf(got.Lock)
	return nil
}

// list reads the versions of a key. Only a single page shows them at one instant.
func (l *Load) list(ctx context.Context, s Store, k *key, o *operation) error {
	page, err := s.ListVersions(ctx, objects.ListVersions{Bucket: k.bucket, Prefix: k.name, Max: 1000})
	if err != nil {
		return err
	}
	if page.NextKey != "" {
		return &objects.Error{Kind: objects.KindUnavailable, Op: "list versions", Bucket: k.bucket, Key: k.name, Detail: "several pages"}
	}
	for i, v := range page.Versions {
		e := entry{id: v.VersionID}
		if value, ok := l.etags.Load(v.ETag); ok && !v.IsMarker {
			e.value = value.(uint64)
		}
		if v.Key != k.name || v.IsLatest != (i == 0) || !v.IsMarker && (e.value == 0 || v.Size != int64(l.size(e.value))) {
			return l.report("entry %d in the listing of %s/%s is %+v", i, k.bucket, k.name, v)
		}
		o.seen = append(o.seen, e)
	}
	return nil
}
