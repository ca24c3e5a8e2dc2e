package store

import "slices"

// An image records the state and the position of a replica in the log. It contains no rows and no
// payloads. After a rebuild of the rows, all entries above the position in the newest image are
// pending, and Open loads them into memory. If the payload of one is damaged, the replica is lost. So
// images are written regularly, even if no segment can be freed.

// writeDueImages writes images after the first records since Open, and then after each
// Config.ReplayBytes of log, or if now is set. The first ones are early because a store may often restart, or
// have a long log without images from an earlier release.
func (m *maintenance) writeDueImages(now bool) error {
	written := m.log.Written()
	if written == 0 || written < m.imagesAt && !now || m.log.WaitingForSpace() {
		return nil
	}
	m.imagesAt = written + m.cfg.ReplayBytes
	return m.writeImages(0)
}

// writeImages writes an image of each replica that needs one before the segments below the
// use number kept are freed. A replica needs one if its newest image is in these segments, or has
// another position than its rows: the entries between the two positions may be freed.
//
// A replica that is being created needs none, because its record is in no segment that can be freed yet. An image could
// overtake that record, and a rebuild after a crash would then find a replica that recovery did not.
func (m *maintenance) writeImages(kept uint64) error {
	// A scan may have seen the rows of an Apply that has yet to update the position in memory.
	m.rows.AwaitCallbacks()
	var recs []Record
	for _, r := range m.replicas.list() {
		r.mu.Lock()
		if !r.creating && (r.image < kept || r.imageSeq != r.applied.Seq) {
			recs = append(recs, newImage(r))
		}
		r.mu.Unlock()
	}
	if len(recs) == 0 {
		return nil
	}
	return m.appender.putCopies(recs)
}

// newImage returns an image record. It has the present state, so that its size is known. The caller holds r.mu.
func newImage(r *replica) Record {
	return Record{key: r.key, rep: r, content: &imageRecord{of: r.kind, state: r.state, share: r.share.Load()}, finalize: fillImage}
}

// fillImage completes an image record. It runs in the writer, when all earlier records are published,
// so the image is never older than a preceding state record. If the replica was dropped meanwhile, fillImage replaces
// the record by an empty one: a rebuild would restore the replica once the record of the drop is freed.
func fillImage(r *Record) {
	r.rep.mu.Lock()
	defer r.rep.mu.Unlock()
	if r.rep.dropPublished {
		r.content = &pageRecord{}
		return
	}
	r.content = &imageRecord{of: r.rep.kind, state: slices.Clone(r.rep.state), applied: r.rep.applied, share: r.rep.share.Load()}
}
