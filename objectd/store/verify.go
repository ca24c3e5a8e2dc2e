package store

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

const (
	// verifyBytes is the byte budget of a step of Verify. A step never splits a chunk or a table.
	verifyBytes = 4 << 20
	// verifyReads limits the scattered reads of a step, each of which may need a seek.
	verifyReads = 128
	// scrubStateFile holds the scrubber's state, followed by its checksum.
	scrubStateFile = "scrub.state"
)

// Cursor is a position in a pass of Verify. The zero value is the beginning. It stays valid across restarts, and can be
// saved as JSON. The caller must close the last cursor of a pass that it does not finish.
type Cursor struct {
	Phase uint `json:"phase"`
	// Position is the replay position when the pass began. Later records may not be covered.
	Position uint64 `json:"position,omitempty"`
	// Key is the next row for releases up to 0.4, which verify the contents by key. Each order ignores the other's progress.
	Key []byte `json:"key,omitempty"`
	// Next and Last bound the use numbers of segments, or the numbers of tables, that are left. Last is fixed when the phase
	// begins, so that a pass ends however fast clients write. Offset is where segment Next continues.
	Next   uint64 `json:"next,omitempty"`
	Last   uint64 `json:"last,omitempty"`
	Offset int64  `json:"offset,omitempty"`
	// LogNext and LogOffset are where the log continues. The phase of the contents passes them on as Next and Offset.
	LogNext   uint64 `json:"log_next,omitempty"`
	LogOffset int64  `json:"log_offset,omitempty"`

	// Pace, if set, is called while a step sorts the rows, which takes long, with the size of those that it has just read.
	// It may wait, and its error ends the step.
	Pace func(bytes int64) error `json:"-"`

	// walk may be nil. steps counts the steps that have used it.
	walk  *contentWalk
	steps int
}

// Close releases the scratch file of a pass that does not continue now. The cursor stays valid.
func (c *Cursor) Close() {
	if c.walk != nil && c.walk.order != nil {
		c.walk.order.Close()
		*c.walk = contentWalk{}
	}
}

// Step is the result of one call of Verify.
type Step struct {
	// Cursor is where the pass continues, unless Done is set.
	Cursor Cursor
	Done   bool
	// Bytes is the number of bytes read.
	Bytes int64
	// DamagedPayloads lists the rows whose payloads the caller must repair.
	DamagedPayloads []DamagedPayload
}

// verifier runs one step.
type verifier struct {
	s *Store
	Step
	isNeeded func(Key) bool
	reads    int
}

// verifyPhases are the parts of a pass. Each reports whether it has more steps. Payloads precede the log, so that they are
// repaired before compaction copies them. Pebble's files come last, because their repair needs an intact log.
// Cursor.Phase persists an index into this slice, so the order must not change.
var verifyPhases = []func(*verifier) (more bool, err error){
	(*verifier).verifyIdentity, (*verifier).verifyHeaders, (*verifier).verifyContents,
	(*verifier).verifyLog, (*verifier).verifyTables, (*verifier).verifyManifest,
}

// Verify reads the next part of the store from the disk, bypassing the page cache. It skips quarantined copies, and the chunks and
// payloads of replicas for which isNeeded returns false. After an error, the caller must repeat the step.
//
// Verify counts damage in Stats.DamagedReads. Damaged lists the chunks; Step.DamagedPayloads lists the payloads. The store repairs
// its identity, headers and log itself. If the rows are damaged, the store fails and rebuilds them when it reopens.
func (s *Store) Verify(at Cursor, isNeeded func(Key) bool) (Step, error) {
	if err := s.status.usable(); err != nil {
		return Step{}, err
	}
	if at.Phase >= uint(len(verifyPhases)) { // saved by a newer release
		at = Cursor{}
	}
	if at.Phase == 0 {
		at.Position = s.positions.replayPosition()
	}
	v := &verifier{s: s, Step: Step{Cursor: at}, isNeeded: isNeeded}
	more, err := verifyPhases[at.Phase](v)
	if err != nil {
		return Step{}, err
	}
	if !more {
		v.Cursor = Cursor{Phase: at.Phase + 1, Position: at.Position, Next: v.Cursor.LogNext, Offset: v.Cursor.LogOffset}
		v.Done = v.Cursor.Phase == uint(len(verifyPhases))
	}
	if err = s.Failed(); err != nil {
		v.Cursor.Close()
	}
	return v.Step, err
}

// EstimatePassBytes estimates the sum of Step.Bytes over a pass.
func (s *Store) EstimatePassBytes() int64 {
	if s.status.usable() != nil {
		return 0
	}
	rowAndLogBytes := int64(s.rows.Metrics().DiskSpaceUsage())
	for _, g := range s.segs.ByKind(segment.Record) {
		rowAndLogBytes += g.Length()
	}
	return s.space.Stats().Bytes + max(rowAndLogBytes-s.log.Room(), 0)
}

func (v *verifier) verifyIdentity() (more bool, err error) {
	s := v.s
	if s.dir.Identity.IsIntact() {
		return false, nil
	}
	if err := s.dir.Identity.Write(); err != nil {
		return false, s.status.ioError("restore "+identity.FileName, err)
	}
	s.damage.Reads.Add()
	s.cfg.Logger.Error("damaged file rewritten", slog.String("file", s.dir.Join(identity.FileName)))
	return false, nil
}

// nextSegments returns views of the next segments of this phase.
func (v *verifier) nextSegments(limit int, kinds ...segment.Kind) []*segment.File {
	if v.Cursor.Last == 0 {
		v.Cursor.Last = v.s.segs.Newest()
	}
	return v.s.segs.Views(v.Cursor.Next, v.Cursor.Last, limit, kinds...)
}

func (v *verifier) verifyHeaders() (more bool, err error) { return v.verifyNextHeaders(verifyReads) }

func (v *verifier) verifyNextHeaders(limit int) (more bool, err error) {
	segs := v.s.segs
	views := v.nextSegments(limit, segment.Free, segment.Record, segment.Chunk)
	for _, g := range views {
		if loss := segs.Check(g.FileNum); loss != nil { // the open file may be intact; fileChecks fails the store
			return false, loss
		}
		damage := segs.VerifyHeader(g)
		if damage != nil { // the read may have overlapped a write
			damage = segs.VerifyHeader(g)
		}
		if damage != nil && v.reportSegment(g, damage) {
			if err := v.s.RepairSegment(g.FileNum, g.UseNum, false /* hasDamagedRecords */); err != nil {
				return false, err
			}
		}
		v.Cursor.Next = g.UseNum + 1
		v.Bytes += segment.HeaderBytes
	}
	return len(views) == limit, nil
}

func (v *verifier) verifyLog() (more bool, err error) {
	if until := v.s.damage.LogRepair.Until(); v.Cursor.Next <= until { // compaction is replacing these segments
		v.Cursor.Next, v.Cursor.Offset = until+1, 0
	}
	views := v.nextSegments(1, segment.Record)
	if len(views) == 0 {
		return false, nil
	}
	g := views[0]
	var damage error
	v.Cursor.Next, v.Cursor.Offset, damage = v.verifyBatches(g, v.Cursor.Next, v.Cursor.Offset, verifyBytes)
	if damage != nil && v.reportSegment(g, damage) {
		return true, v.s.RepairSegment(g.FileNum, g.UseNum, true /* hasDamagedRecords */)
	}
	return true, nil
}

// verifyBatches verifies about limit bytes of a record segment. useNum and offset are a position in or before it. It returns the
// next position, which after damage is in the next segment.
func (v *verifier) verifyBatches(g *segment.File, useNum uint64, offset, limit int64) (nextUseNum uint64, nextOffset int64, damage error) {
	from := int64(segment.HeaderBytes)
	if g.UseNum == useNum {
		from = max(from, offset)
	}
	next, more, damage := v.s.log.Verify(g, from, limit, v.s.positions.completed.Load())
	v.Bytes += next - from
	if !more {
		return g.UseNum + 1, 0, damage
	}
	return g.UseNum, next, nil
}

// reportSegment counts and logs the damage of a segment. It reports whether the segment needs a repair: a read may also fail
// because the segment was freed meanwhile, or because the store failed.
func (v *verifier) reportSegment(view *segment.File, damage error) bool {
	if !v.s.segs.IsCurrent(view) || v.s.Failed() != nil {
		return false
	}
	v.s.damage.Reads.Add()
	v.s.cfg.Logger.Error("segment damaged", slog.Any("err", damage))
	return true
}

func (v *verifier) verifyTables() (more bool, err error) {
	numbers, err := v.s.rows.Tables()
	i, _ := slices.BinarySearch(numbers, v.Cursor.Next)
	if err != nil || i == len(numbers) {
		return false, err
	}
	if v.Cursor.Last == 0 {
		v.Cursor.Last = slices.Max(numbers)
	}
	v.Cursor.Next = numbers[i] + 1
	v.Bytes, err = v.s.rows.VerifyTable(v.s.dir.Join(rowsDir), numbers[i])
	return numbers[i] < v.Cursor.Last, v.failIfRowsDamaged(err)
}

func (v *verifier) verifyManifest() (more bool, err error) {
	v.Bytes, err = v.s.rows.VerifyManifest()
	return false, v.failIfRowsDamaged(err)
}

// failIfRowsDamaged fails the store if err means that its rows must be rebuilt. That needs an intact log, whose repair needs
// the running store. So during that repair it only returns an error, and the step is repeated.
func (v *verifier) failIfRowsDamaged(err error) error {
	switch {
	case !IsRebuilt(err):
		return err
	case v.s.maintenance.isLogRepairAdvancing(v.s.cfg.Now()):
		return fmt.Errorf("damaged rows wait for the repair of the log: %w", err)
	}
	return v.s.status.Fail("verify rows", err)
}

// SaveScrubState persists the scrubber's state. An error does not fail the store.
func (s *Store) SaveScrubState(state []byte) error {
	if err := s.status.usable(); err != nil {
		return err
	}
	return s.dir.WriteFile(scrubStateFile, binary.LittleEndian.AppendUint32(slices.Clip(state), format.Sum(0, state)))
}

// ScrubState returns the saved state, or nil if it is missing or damaged.
func (s *Store) ScrubState() []byte {
	b, err := vfs.ReadFile(s.dir.FS, s.dir.Join(scrubStateFile), 1<<20)
	n := len(b) - 4
	if err != nil || n < 0 || binary.LittleEndian.Uint32(b[n:]) != format.Sum(0, b[:n]) {
		return nil
	}
	return b[:n]
}
