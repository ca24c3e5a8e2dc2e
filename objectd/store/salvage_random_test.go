package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/vfs"
)

// salvageHistory is a random history of a tablet.
type salvageHistory struct {
	*loggedTablet
	rng *rand.Rand
	// ids has the version ids that each key has had in versionedBucket.
	ids map[string][]string
	singleLoss
}

// singleLoss describes the loss of exactly one record. A salvage that keeps uncertain objects must then restore all intact ones.
type singleLoss struct{ hasAllEntries, lacksOneEntry, lacksTruncation bool }

func (h *salvageHistory) change() {
	key := fmt.Sprint(h.rng.IntN(6))
	switch n, ids := h.rng.IntN(10), h.ids[key]; {
	case n < 3:
		h.put(plainBucket, key)
	case n < 5:
		h.propose(plainBucket, key, &tablet.DeleteObject{})
	case n < 6:
		h.propose(versionedBucket, key, &tablet.DeleteObject{})
	case n < 7 && len(ids) > 0:
		h.propose(versionedBucket, key, &tablet.DeleteObject{Version: ids[len(ids)-1-h.rng.IntN(min(len(ids), 2))]})
	default:
		h.ids[key] = append(ids, h.put(versionedBucket, key))
	}
}

// advance commits or discards several groups of changes.
func (h *salvageHistory) advance(groups int) {
	for range groups {
		for range 1 + h.rng.IntN(3) {
			h.change()
		}
		if h.rng.IntN(4) == 0 {
			h.truncate()
		}
		h.commit()
	}
}

// compactedRecords is the number of records that compaction must free. They fill about two segments.
const compactedRecords = 120

func (h *salvageHistory) compact() {
	for round := 0; h.s.log.First() <= compactedRecords; round++ {
		require.Less(h.t, round, 100, "compaction frees no segments")
		h.advance(15)
		h.s.maintenance.mu.Lock()
		h.s.maintenance.copiedAt = time.Time{} // as in finishRepair
		h.s.maintenance.mu.Unlock()
		require.NoError(h.t, h.s.Maintain())
	}
}

// crash continues the history, and returns a damaged image. The seed selects the kind of damage, and whether the rows survive.
func (h *salvageHistory) crash(seed uint64) *vfs.Mem {
	h.flush()
	from := h.s.positions.completed.Load() + h.rng.Uint64N(10)
	h.advance(20)
	h.put(plainBucket, "last") // an entry follows each truncation
	h.commit()
	isTarget := []func(*Record) bool{nil, isSeal, isTruncation, h.movesVersion}[seed/2%4]
	if isTarget == nil {
		defer h.s.Close()
		return crashWithDamage(h.t, h.rng, h.mem, h.s)
	}
	first, end, count := uint64(0), h.s.positions.completed.Load(), 1+seed/8%2*h.rng.Uint64N(6)
	return crashAndLose(h.t, h.mem, h.s, func(r *Record) bool {
		if first == 0 && r.no > from && isTarget(r) {
			first, h.lacksTruncation = r.no, isTruncation(r)
			h.hasAllEntries, h.lacksOneEntry = count == 1 && r.entry() == nil, count == 1 && r.entry() != nil
		}
		return r.no < first+count && r.no <= end
	})[seed%2]
}

func (h *salvageHistory) isCommitted(e *index.Entry) bool {
	return e.Seq <= h.Last() && h.log[e.Seq-1].Epoch == e.Epoch
}

// movesVersion reports whether a record is a committed entry that adds a version and moves the previous one.
func (h *salvageHistory) movesVersion(r *Record) bool {
	e := r.entry()
	return e != nil && h.isCommitted(e) && len(etagPattern.FindAll(e.Body, -1)) > 1
}

// survivors describes what verifies in a damaged store.
type survivors struct {
	// versions and bodies have the newest record of each, or 0 if only the rows have it.
	versions map[int]uint64
	bodies   map[string]uint64
	chunks   map[chain.ChunkID]bool
	// certainFrom is the first record after all gaps.
	certainFrom uint64
	singleLoss
}

func (h *salvageHistory) findSurvivors(mem *vfs.Mem) *survivors {
	in, err := inspect(testConfig(mem), false)
	require.NoError(h.t, err)
	v := &survivors{versions: map[int]uint64{}, bodies: map[string]uint64{}, chunks: map[chain.ChunkID]bool{}, singleLoss: h.singleLoss}
	for _, g := range in.survey.Gaps {
		v.certainFrom = g.To
	}
	if !in.survey.HasEnd {
		v.certainFrom = noneCertain.Record
	}
	if in.rowsUsable {
		withClosedStore(h.t, mem, v.addRows)
	}
	eachValidRecord(h.t, mem, func(r *Record) {
		if e := r.entry(); e == nil || h.isCommitted(e) {
			v.addRecord(h.t, r)
		}
	})
	return v
}

func (v *survivors) addRows(s *Store) (err error) {
	if err := s.rows.open("d/rows"); err != nil {
		return err
	}
	return s.rows.eachPointer(s.rows, []byte{keyReplica}, func(key, value []byte, _ uint64, _ int64) (bool, error) {
		v.versions[versionIn(key[prefixLen:], value)] = 0
		return true, nil
	})
}

func (v *survivors) addRecord(t *testing.T, r *Record) {
	add := func(row, value []byte, isBody bool) {
		v.versions[versionIn(row, value)] = r.no
		if isBody {
			v.bodies[string(row)] = r.no
		}
		if isBody && r.damaged {
			delete(v.bodies, string(row))
		}
	}
	switch c := r.content.(type) {
	case *entryRecord:
		for _, p := range mustRows(t, r.entry()).Puts {
			add(p.Key, p.Value, p.Payload)
		}
	case *pageRecord:
		for _, p := range c.rows {
			add(p.key, p.value, p.hasPayload)
		}
	case *chunkRecord:
		v.chunks[c.chunk.header.ID] = true
	}
}

// salvageOutcome is a salvaged store, with what it should have.
type salvageOutcome struct {
	*survivors
	policy    UncertainPolicy
	report    Report
	s         *Store
	rows      map[string]string
	live, got map[int]string
}

// isListed reports whether the report explains the absence of a version of a key.
func (o *salvageOutcome) isListed(bucket chain.BucketID, key string) bool {
	return slices.ContainsFunc(o.report.Objects, func(a AffectedObject) bool {
		return a.BucketID == bucket && a.Key == key && a.Problem != problemNoBucket
	})
}

// checkVersion checks a live version, and returns what became of it.
func (o *salvageOutcome) checkVersion(t *testing.T, n int) string {
	bucket, key := chain.ParseOwnerKey(tablet.VersionOwner([]byte(o.live[n])))
	body := inlineLayout(n).BodyRowKey(bucket, key)
	record, verifies := o.versions[n]
	isWhole := isChunked(n) || o.bodies[string(body)] != 0 && o.bodies[string(body)] >= o.certainFrom
	switch {
	case o.got[n] != "" && isChunked(n) && o.chunks[chunkID(n)]:
		requireChunk(t, o.s, n, versionSize)
		return "back"
	case o.got[n] != "" && o.rows[string(body)] != "":
		require.Equal(t, "payload:"+string(chunkBytes(n, versionSize)), o.rows[string(body)])
		return "back"
	case o.got[n] != "": // fsck lists it
		require.True(t, isChunked(n) || !isWhole, "version %d has lost its intact body", n)
		return "damaged"
	case verifies:
		isRestorable := o.hasAllEntries || o.lacksOneEntry && (isChunked(n) || o.bodies[string(body)] != 0)
		require.False(t, o.policy == KeepUncertain && isRestorable, "version %d is intact", n)
		require.False(t, record >= o.certainFrom && isWhole, "version %d is certain", n)
		require.True(t, o.isListed(bucket, key), "version %d is neither back nor listed", n)
		return "listed"
	}
	require.True(t, slices.ContainsFunc(o.report.Findings, func(f Finding) bool { return f.Part == "log" || f.Part == "header" }), "no lost range is listed")
	require.False(t, slices.ContainsFunc(o.report.Replicas, func(r SalvagedReplica) bool { return r.Chain == ix.Chain && r.CanStart && !r.MayLackRows }))
	return "lost"
}

// mayReturn reports whether KeepUncertain may restore a version that is not live. A lost truncation looks like lost entries, which
// may have added versions. A later delete of the current row may then have meant one of those. Discarded entries never return.
func (o *salvageOutcome) mayReturn(n int, row string) bool {
	bucket, _ := chain.ParseOwnerKey(tablet.VersionOwner([]byte(row)))
	_, wasCommitted := o.versions[n]
	return !o.hasAllEntries || o.lacksTruncation && bucket == versionedBucket && wasCommitted && o.live[n] == ""
}

// check salvages a store, and adds the fates of its versions to counts.
func (o salvageOutcome) check(t *testing.T, mem *vfs.Mem, counts map[string]int) {
	var err error
	o.report, err = salvageWith(o.policy, mem)
	require.NoError(t, err)
	s, found := openApplied(t, mem)
	defer s.Close()
	if _, ok := found[ix]; ok {
		o.rows = readRows(t, s, ix)
	}
	o.s, o.got = s, versionRows(o.rows)
	for n, row := range o.got {
		isKeep, isListed := o.policy == KeepUncertain, o.isListed(chain.ParseOwnerKey(tablet.VersionOwner([]byte(row))))
		isAllowed := isKeep && isListed && o.mayReturn(n, row)
		require.True(t, o.live[n] == row || isAllowed, "version %d was deleted, replaced or discarded (keep %t, listed %t)", n, isKeep, isListed)
	}
	for n := range o.live {
		counts[o.checkVersion(t, n)]++
	}
}

func TestSalvageOfRandomHistories(t *testing.T) {
	longtest.Skip(t)
	counts := map[UncertainPolicy]map[string]int{OmitUncertain: {}, KeepUncertain: {}}
	for seed := range *salvageSeeds / 2 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &salvageHistory{newLoggedTablet(t, begin), rand.New(rand.NewPCG(seed, 3)), map[string][]string{}, singleLoss{}}
			h.compact()
			mem, live := h.crash(seed), map[string]string{}
			require.NoError(t, h.Rows.Scan(nil, nil, func(row, value []byte) bool { live[string(row)] = string(value); return true }))
			o := salvageOutcome{survivors: h.findSurvivors(mem), live: versionRows(live)}
			for _, o.policy = range []UncertainPolicy{OmitUncertain, KeepUncertain} {
				o.check(t, mem.CrashClone(100, 1), counts[o.policy])
			}
		})
	}
	t.Logf("live versions with omit: %v; with keep: %v", counts[OmitUncertain], counts[KeepUncertain])
}
