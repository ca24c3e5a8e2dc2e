package damage

import (
	"log/slog"
	"maps"
	"slices"

	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Tracker holds all that a store knows about damage on its disk. SetDisk must precede any other use.
type Tracker struct {
	Chunks    Chunks
	Reads     Reads
	ReadBack  ReadBack
	LogRepair LogRepair
	disk      Disk
}

// SetDisk sets the store whose damage is tracked.
func (t *Tracker) SetDisk(d Disk) {
	t.disk, t.Chunks.Disk, t.Reads.Disk, t.ReadBack.Disk, t.LogRepair.Disk = d, d, d, d, d
}

// Load reads the files of all parts but LogRepair, which needs the segments.
func (t *Tracker) Load() {
	t.Reads.Load()
	t.Chunks.Load()
	t.ReadBack.Load()
}

// Save writes Reads and Chunks if they have changed. The other parts write their files at once. Calls must not overlap.
func (t *Tracker) Save() {
	t.Reads.Save()
	t.Chunks.Save()
}

// RepairLog makes maintenance compact the log up to the segment with this use number.
func (t *Tracker) RepairLog(useNum uint64) {
	if err := t.LogRepair.Begin(useNum, t.disk.Now()); err != nil {
		t.disk.Logger.Error("failed to record that the log is damaged", slog.Any("err", err))
	}
}

// ReportSkipped handles damage that the replay could skip. Several replays may skip the same.
func (t *Tracker) ReportSkipped(g *segment.File) {
	if g.UseNum <= t.LogRepair.Until() {
		return
	}
	t.disk.Logger.Warn("log is damaged, but no record is lost; compaction repairs it", slog.String("file", segment.Name(g.FileNum)))
	t.Reads.Add()
	t.RepairLog(g.UseNum)
}

// ReportRewrittenHeaders logs the segments that had only one valid header. That does not count as damage, because a crash can cause it.
func (t *Tracker) ReportRewrittenHeaders(segs *segment.Dir) {
	for _, fileNum := range segs.HeaderProblems().Degraded {
		t.disk.Logger.Warn("invalid segment header restored from its copy; check the disk, unless this follows a crash", slog.String("file", segment.Name(fileNum)))
	}
}

// ReportLogGap counts lost segments of the log as damage, and keeps their names free. The store still works, but cannot read
// the payloads that were in them.
func (t *Tracker) ReportLogGap(segs *segment.Dir) {
	if !segs.HasGap() {
		return
	}
	segs.AvoidUsedFileNums()
	t.disk.Logger.Error("segment files of the log are missing, so small objects may be damaged on this disk; if you still have the files, stop the server and put them back, but overwrite no file")
	if t.Reads.Count() == 0 {
		t.Reads.Add()
	}
}

// ReportLostSegments logs the segments that lack chunks, and keeps their names free. path is their directory.
func (t *Tracker) ReportLostSegments(segs *segment.Dir, path string, chunks map[uint32][]Chunk) {
	isNew := func(c Chunk) bool { return !t.Chunks.WasCounted(c.Key, c.ID) }
	for _, fileNum := range slices.Sorted(maps.Keys(chunks)) {
		segs.Avoid(fileNum)
		if slices.ContainsFunc(chunks[fileNum], isNew) {
			t.Reads.Add()
		}
		t.disk.Logger.Error("segment is missing or too short; if you still have the file, stop the server and put it back",
			slog.Int("chunks", len(chunks[fileNum])), slog.String("file", vfs.Join(path, segment.Name(fileNum))))
	}
}
