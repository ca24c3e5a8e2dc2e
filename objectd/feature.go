package objectd

import (
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// Older releases cannot read rows that need chain.FeatureVersions or chain.FeatureCoding. Two rules protect them:
//
//   - A head orders no entry with such rows while its map has a lower level.
//   - No replica stores such rows before Config.MarkFeature has succeeded for its disk. This depends on the rows and not on the
//     map, because a follower can get an entry before the map that allowed it.

// markRetryInterval is the pause between two attempts of awaitMark.
const markRetryInterval = time.Second

// withheld is the answer to a command whose entry the head may not order yet. The caller gets a refusal, and retries.
type withheld struct{ reason error }

var errFeatureLevel = errors.New("the command needs a higher feature level than the head's map has")

// Evaluate implements index.Machine.
func (m reloader) Evaluate(cmd index.Command, read index.ReadSet, at index.Position) index.Evaluation {
	v := m.Machine.Evaluate(cmd, read, at)
	if v.Entry == nil {
		return v
	}
	needed := tablet.NeededFeature(v.Entry.Body)
	if needed == 0 {
		return v
	}
	err := errFeatureLevel
	if n := m.r.node; n.Map().Feature >= needed {
		err = n.markFeature(m.r.disk, levelToMark(cmd, needed, n.Map().Feature))
	}
	if err != nil {
		return index.Evaluation{Answer: withheld{err}}
	}
	return v
}

// levelToMark returns the level that the head's disk must have before it orders a command with such rows. System keys hold accounts
// and policies, which an older release would ignore. Other keys do not wait for a second mark, so that a full disk can delete them.
func levelToMark(cmd index.Command, needed, active uint32) uint32 {
	if c, ok := cmd.(*tablet.Command); ok && c.Bucket.IsZero() && active >= chain.FeatureAccounts {
		return active
	}
	return needed
}

// markFeature calls Config.MarkFeature unless that has succeeded before. A permanent error fails the disk.
func (n *Node) markFeature(d *disk, level uint32) error {
	if d.markedLevel.Load() >= level {
		return nil
	}
	err := n.cfg.MarkFeature(d.id, level)
	if err == nil {
		d.markedLevel.Store(level)
		return nil
	}
	err = fmt.Errorf("mark directory for feature level %d: %w", level, err)
	if !isTemporary(err) {
		n.diskFailed(d, err)
	}
	return err
}

// isTemporary reports whether a write that failed with err may succeed later.
func isTemporary(err error) bool {
	return errors.Is(err, store.ErrFull) || vfs.IsNoSpace(err) || vfs.IsNoDescriptor(err) || vfs.IsInaccessible(err)
}

// neededFeature returns the feature level of the rows that an effect writes, or 0.
func neededFeature(effect index.Effect) (level uint32) {
	switch e := effect.(type) {
	case index.PersistEntry:
		return tablet.NeededFeature(e.Entry.Body)
	case index.InstallPage:
		for _, r := range e.Page.Rows {
			level = max(level, tablet.NeededFeature(r.Value))
		}
	}
	return level
}

// awaitMark waits until the disk is marked, as a write waits for space. If the disk fails or the node stops first, it ends the
// replica and returns false.
func (r *indexReplica) awaitMark(level uint32) bool {
	for first := true; ; first = false {
		err := r.node.markFeature(r.disk, level)
		if err == nil {
			return true
		}
		if first {
			r.node.cfg.Logger.Warn("replica waits until its directory can be written", "chain", r.addr.chain, "store", r.disk.id.String(), "err", err)
		}
		if r.disk.hasFailed() || !r.node.pause(markRetryInterval) {
			r.fail(store.ErrClosed) // the replica has lost nothing
			return false
		}
	}
}
