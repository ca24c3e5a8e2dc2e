package tablet

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/index"
)

// ReadSet contains the committed rows that Gather read for a command. Rows that do not exist are
// present as nil.
type ReadSet struct {
	rows map[string][]byte
	// parts are the committed part rows of the command's upload, if needed.
	parts map[uint32][]byte
	// live reports whether the bucket has a committed row in this tablet that no pending entry
	// deletes.
	live bool
	// tooManyUploads reports whether the committed uploads of the key have reached a limit.
	tooManyUploads bool
	// newest has the revs of the newest version rows of each key whose deletes can uncover one, newest first. Unlike rows, this
	// and the following fields include the effect of pending entries.
	newest map[string][]uint64
	// counted is the usage row that a CountUsage writes.
	counted *usageRow
	// settings has the keys of the settings of a record that the command deletes.
	settings [][]byte
	// backlogs has the backlog row of each subscriber for a write, or that of the slot for EditChanges.
	backlogs []backlogRow
	// keysWithRows has the keys whose expiry a replica holds back, or that an EditMark need not mark.
	keysWithRows map[string]bool
}

// noteKey adds a key to keysWithRows.
func (r *ReadSet) noteKey(key string) {
	if r.keysWithRows == nil {
		r.keysWithRows = map[string]bool{}
	}
	r.keysWithRows[key] = true
}

type gatherer struct {
	m          *Machine
	r          Reader
	read       *ReadSet
	err        error
	versioning Versioning
	// pendingKeys has the keys of the overlay in order, once a scan has needed them.
	pendingKeys []string
}

// Gather reads the committed rows that a command (a *Command) needs: at most one part row more
// than it names, and a few others. The driver must call it in the replica's goroutine, immediately before the Propose
// that carries the result. Evaluate combines these rows with the overlay, so no entry may be
// applied in between.
func (m *Machine) Gather(cmd index.Command, r Reader) (index.ReadSet, error) {
	c, ok := cmd.(*Command)
	if !ok {
		return nil, fmt.Errorf("tablet: cannot gather rows for a %T", cmd)
	}
	m.updateOverlay()
	x := &gatherer{m: m, r: r, read: &ReadSet{rows: make(map[string][]byte, 4)}}
	if c.check() != "" || !m.owns(c) {
		return x.read, nil // Evaluate refuses it without reading rows
	}
	if mark, ok := m.ops.lookup(c.Op, m.time); ok {
		x.get(opKey(mark.time, c.Op))
		return x.read, x.err
	}
	x.readFor(c)
	return x.read, x.err
}

func (x *gatherer) get(key []byte) []byte {
	if x.err != nil {
		return nil
	}
	if im, ok := x.m.overlay[string(key)]; ok {
		return im.value // Evaluate finds it in the overlay too
	}
	if v, ok := x.read.rows[string(key)]; ok {
		return v
	}
	if v, ok := x.m.usage[string(key)]; ok {
		x.read.rows[string(key)] = v
		return v
	}
	v, ok, err := x.r.Get(key)
	if err != nil {
		x.err = err
		return nil
	}
	if v = present(v); !ok {
		v = nil
	}
	x.read.rows[string(key)] = v
	x.m.usage.add(key, v)
	return v
}

// readFor reads the rows that evaluating the command needs.
func (x *gatherer) readFor(c *Command) {
	row := load(x, bucketKey(c.Bucket), decBucketRow)
	if row != nil {
		x.versioning = row.Versioning
		if len(row.Subscribers) > 0 && RecordsChanges(c.Action) {
			x.readBacklogs(c, row)
		}
	}
	switch a := c.Action.(type) {
	case *EditChanges:
		x.readForEdits(c.Bucket, row, a)
	case *PutObject:
		x.readForImport(c, &a.Object)
		x.readForWrite(c.Bucket, c.Key)
	case *DeleteObject:
		x.readForDeletes(c.Bucket, []DeleteKey{a.asDeleteKey(c.Key)})
	case *DeleteMany:
		x.readForDeletes(c.Bucket, a.Keys)
	case *UpdateObject:
		x.readForUpdate(c, a.Version)
	case *Reinstate:
		x.readForReinstate(c, a)
	case *DropKept:
		x.get(keptKey(c.Bucket, c.Key, a.ID))
	case *SetCode:
		x.readStored(c, a.Version, a.Kept)
	case *Convert:
		x.readForConvert(c, a)
	case *CountUsage:
		x.read.counted = x.count(c.Bucket)
	case *CreateUpload:
		x.get(uploadKey(c.Bucket, c.Key, a.ID))
		x.read.tooManyUploads = x.hasTooManyUploads(c)
	case *PutPart:
		x.get(uploadKey(c.Bucket, c.Key, a.Upload))
		x.get(partKey(c.Bucket, c.Key, a.Upload, a.Part.Number))
	case *Complete:
		x.readForImport(c, &a.Object)
		x.readForComplete(c, a)
	case *Abort:
		x.get(uploadKey(c.Bucket, c.Key, a.Upload))
		x.readParts(c, a.Upload, nil, anyPart)
	case *AbortIdle:
		x.get(uploadKey(c.Bucket, c.Key, a.Upload))
		x.readAllParts(c, a.Upload)
	case *ReleaseDone:
		x.readRelease(c, a)
	case *SetRecord:
		x.get(recordKey(c.Key))
		if a.New == nil || a.MoveTo != "" {
			x.readSettings(c.Key)
		}
		if a.MoveTo != "" {
			x.get(recordKey(a.MoveTo))
		}
	case *RestoreRecord:
		x.get(recordKey(c.Key))
	case *SetIdentities:
		x.get(settingKey(IdentitiesKey, a.Expect.Name))
	case *SetSetting:
		x.get(recordKey(c.Key))
		x.get(settingKey(c.Key, a.Name))
	case *SetBucket:
		if a.Row.Closed {
			x.get(usageKey(c.Bucket))
			x.read.live = x.hasLiveRows(c.Bucket)
		}
	}
}

// readForComplete reads the upload and its parts. If the upload is gone, it reads the version that it created.
func (x *gatherer) readForComplete(c *Command, a *Complete) {
	old := x.readForWrite(c.Bucket, c.Key)
	if x.get(uploadKey(c.Bucket, c.Key, a.Upload)) == nil {
		x.readVersion(c.Bucket, c.Key, uploadName(a.Upload))
	} else if a.If.mayHold(old) {
		x.readParts(c, a.Upload, a.numbers(), anyPart)
	}
}

func (x *gatherer) readSettings(record string) {
	prefix := settingKey(record, "")
	x.scan(prefix, prefixEnd(prefix), func(key, _ []byte) bool {
		x.read.settings = append(x.read.settings, slices.Clone(key))
		return true
	})
}

// mayHold reports whether the condition holds for the row of an object, or cannot be checked because
// the row is damaged. Otherwise Evaluate refuses the command and does not need its parts.
func (c *Condition) mayHold(row []byte) bool {
	if row == nil {
		return c.Check(nil) == StatusOK
	}
	o, err := decObject(row)
	return err != nil || c.Check(o) == StatusOK
}

// readParts reads the rows of the named parts of an upload, and of the first other one that counts. So Evaluate knows
// whether there are more. Reading all 10,000 parts for a command that names one delayed all writes of the tablet. Parts that a
// pending entry deletes are left out. named must be in order.
func (x *gatherer) readParts(c *Command, upload chain.ID128, named []uint32, counts func(uint32) bool) {
	if x.err != nil {
		return
	}
	x.read.parts = map[uint32][]byte{}
	prefix := partPrefix(c.Bucket, c.Key, upload)
	other := false
	var bad error
	err := x.r.Scan(prefix, prefixEnd(prefix), func(key, value []byte) bool {
		if im, ok := x.m.overlay[string(key)]; ok && im.deleted {
			return true
		}
		var k rowKey
		if k, bad = parseRowKey(key); bad != nil {
			return false
		}
		for len(named) > 0 && named[0] < k.number {
			named = named[1:]
		}
		isNamed := len(named) > 0 && named[0] == k.number
		if isNamed || !other && counts(k.number) {
			x.read.parts[k.number] = append([]byte(nil), value...)
			other = other || !isNamed
		}
		return !other || len(named) > 0
	})
	x.fail(err, bad)
}

func anyPart(uint32) bool { return true }

func (x *gatherer) fail(errs ...error) {
	for _, err := range errs {
		if x.err == nil {
			x.err = err
		}
	}
}

// readRelease reads a release row and, if it covers an upload, the upload's manifest and the parts that the command
// needs.
func (x *gatherer) readRelease(c *Command, a *ReleaseDone) {
	v := x.get(a.Release)
	if v == nil || x.err != nil {
		return
	}
	rel, err := decRelease(v)
	if err != nil {
		x.fail(err)
		return
	}
	if rel.Layout.Kind != LayoutUpload {
		return
	}
	counts := anyPart
	if v := x.get(manifestKey(c.Bucket, c.Key, rel.Layout.Upload)); v != nil && rel.KeepListed {
		m, err := decManifest(v)
		if err != nil {
			x.fail(err)
			return
		}
		counts = func(n uint32) bool { return !m.lists(n) }
	}
	x.readParts(c, rel.Layout.Upload, slices.Sorted(slices.Values(a.Parts)), counts)
}

// hasTooManyUploads reports whether the key has reached MaxUploads or maxUploadBytes. It ignores pending entries, so
// concurrent commands can exceed the limits by their number.
func (x *gatherer) hasTooManyUploads(c *Command) (reached bool) {
	prefix := ownerPrefix(kindUpload, c.Bucket, c.Key, 0)
	count, size := 0, 0
	x.fail(x.r.Scan(prefix, prefixEnd(prefix), func(key, value []byte) bool {
		count, size = count+1, size+len(key)+len(value)
		reached = count >= MaxUploads || size >= maxUploadBytes
		return !reached
	}))
	return reached
}

// hasLiveRows reports whether the bucket has a committed object, version or upload that no pending
// entry deletes.
func (x *gatherer) hasLiveRows(bucket chain.BucketID) (live bool) {
	from, to := bucketSpan(bucket)
	for _, k := range contentKinds {
		lo, hi := span(k, &x.m.keys.Tablet, from, to)
		err := x.r.Scan(lo, hi, func(key, _ []byte) bool {
			im, ok := x.m.overlay[string(key)]
			live = !ok || !im.deleted
			return !live
		})
		x.fail(err)
		if live || x.err != nil {
			return live
		}
	}
	return false
}
