package store

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/objectd/bubbletest"
	"catena/objectd/disktest"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

const scannedBytes = 8 << 10

// timedDisk is a store whose reads of the log take the time of a hard disk. It must be used in a bubble.
type timedDisk struct {
	*Store
	mem     *vfs.Mem
	disk    *disktest.Disk
	isTimed atomic.Bool
	// arm serializes the reads. It guards scanned, the work of the log scan, and byKey, the number of the other reads.
	arm     chan struct{}
	scanned disktest.Counts
	byKey   int
}

func newTimedDisk(t *testing.T, sortBytes int) *timedDisk {
	d := &timedDisk{mem: vfs.NewMem(), arm: make(chan struct{}, 1)}
	d.disk = disktest.New(d.mem)
	d.disk.Ignore = func(op vfs.Op) bool { return !strings.HasSuffix(op.Name, ".seg") }
	cfg := testConfig(&vfs.Hook{FS: d.mem, Before: d.use})
	cfg.SegmentSize, cfg.MemTableBytes, cfg.SortBytes, cfg.forwardFrom = 16<<20, 4<<20, sortBytes, 1000
	var err error
	d.Store, err = Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d
}

func (d *timedDisk) use(op vfs.Op) error {
	if op.Kind != vfs.OpRead || !d.isTimed.Load() || d.disk.Ignore(op) {
		return d.disk.Before(op)
	}
	d.arm <- struct{}{}
	defer func() { <-d.arm }()
	err := d.disk.Before(op)
	c := d.disk.Take()
	if op.Direct {
		d.scanned.Seeks, d.scanned.ReadBytes = d.scanned.Seeks+c.Seeks, d.scanned.ReadBytes+c.ReadBytes+c.SkippedBytes
	} else {
		d.byKey++
	}
	time.Sleep(c.Busy())
	return err
}

func tabletKey(n int) Key { return Key{Chain: chain.ChainID(100 + n), Incarnation: 1} }

// load writes objects with random keys. pick chooses the tablet of each.
func (d *timedDisk) load(t *testing.T, tablets, objects int, pick func(i int) int) {
	for n := range tablets {
		require.NoError(t, appendAll(d.Store, CreateReplica(tabletKey(n), chain.KindIndex)))
	}
	rng := rand.New(rand.NewPCG(1, 0))
	var batch []Record
	for i := range objects {
		row := index.Row{Key: fmt.Appendf(nil, "\x30%016x", rng.Uint64()), Payload: chunkBytes(i, scannedBytes)}
		if batch = append(batch, pageRecords(tabletKey(pick(i)), []index.Row{row}, d.cfg.SegmentSize)...); len(batch) == 100 || i == objects-1 {
			require.NoError(t, appendAll(d.Store, batch...))
			batch = nil
		}
	}
	d.endSegment(t)
}

// endSegment ends the newest segment, which a log scan would leave to the pages by key.
func (d *timedDisk) endSegment(t *testing.T) {
	d.maintenance.mu.Lock()
	require.NoError(t, d.maintenance.rotatePast(newestRecords(d.Store)))
	d.maintenance.mu.Unlock()
	require.NoError(t, appendAll(d.Store, State(tabletKey(0), chain.KindIndex, []byte("state"))))
	require.NoError(t, d.Maintain())
	d.disk.Take()
	d.isTimed.Store(true)
}

// newestRecords returns the use number of the segment with the newest record.
func newestRecords(s *Store) uint64 {
	fileNum, _ := s.log.ActiveFileNum()
	all := s.segs.ByKind(segment.Record)
	return all[slices.IndexFunc(all, func(g *segment.File) bool { return g.FileNum == fileNum })].UseNum
}

func freeTurn(int) func() { return func() {} }

// copyTablet reads all pages of a replica, and installs them in target unless that is nil. It returns the number of rows.
func copyTablet(t *testing.T, source, target *Store, k Key, urgency int) (rows int) {
	q := PageQuery{MaxRows: 8192, MaxBytes: 4 << 20, LogScanAfter: 200 * time.Millisecond, Boot: 1, Urgency: urgency, Turn: freeTurn}
	if target != nil {
		assert.NoError(t, appendAll(target, CreateReplica(k, chain.KindIndex)))
	}
	for pager := source.NewPager(k); ; {
		page, err := pager.Read(q)
		assert.NoError(t, err)
		if target != nil {
			assert.NoError(t, wait(func(done func(error)) { target.InstallPage(k, page, done) }))
		}
		time.Sleep(30 * time.Millisecond) // the joiner syncs
		if rows, q.From = rows+len(page.Rows), page.Next; page.Next == nil {
			return rows
		}
	}
}

// copyAll copies the first tablets, each beginning a little later, and checks the cost.
func (d *timedDisk) copyAll(t *testing.T, target *Store, tablets, objects int) {
	var copies sync.WaitGroup
	var rows atomic.Int64
	for n := range tablets {
		copies.Go(func() { rows.Add(int64(copyTablet(t, d.Store, target, tabletKey(n), 0))) })
		time.Sleep(5 * time.Millisecond)
	}
	copies.Wait()
	require.EqualValues(t, objects, rows.Load())
	rate := float64(objects*scannedBytes) / d.scanned.Busy().Seconds() / 1e6
	t.Logf("%d payloads: %d reads by key; log scan: %d seeks, %d MiB, %.0f MB/s", objects, d.byKey, d.scanned.Seeks, d.scanned.ReadBytes>>20, rate)
	require.LessOrEqual(t, d.byKey, tablets*8*pageReaders, "a tablet tries the order of keys once, whatever its size")
	require.Less(t, d.scanned.Seeks, objects/100)
	require.Greater(t, rate, 30.0)
}

func TestOnePassOverTheLogServesAllTablets(t *testing.T) {
	const tablets, copied, objects = 100, 32, 16000
	const copiedObjects = objects / tablets * copied
	for name, c := range map[string]struct {
		sortBytes int
		isFull    bool
	}{"default": {}, "a hundred times the rows that are sorted at once": {sortBytes: 120}, "full disk": {sortBytes: 3000, isFull: true}} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				source, joiner := newTimedDisk(t, c.sortBytes), newTimedDisk(t, c.sortBytes)
				source.load(t, tablets, objects, func(i int) int { return i % tablets })
				if c.isFull {
					source.mem.SetCapacity(source.mem.Used())
				}
				source.copyAll(t, joiner.Store, copied, copiedObjects)
				writes := joiner.disk.Take()
				t.Logf("joiner: %+v", writes)
				require.Less(t, writes.Flushes, copied*8)
			})
		})
	}
}

func TestJoinerIsAsGoodASourceAsItsOwn(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const tablets, objects = 3, 9000
		source, joiner := newTimedDisk(t, 0), newTimedDisk(t, 0)
		source.load(t, tablets, objects, func(i int) int { return i % tablets })
		source.copyAll(t, joiner.Store, tablets, objects)
		joiner.endSegment(t)
		joiner.copyAll(t, nil, tablets, objects)
		require.LessOrEqual(t, joiner.scanned.Busy(), source.scanned.Busy()*3/2)
	})
}

func TestUrgentAndSmallTabletsDoNotWaitForTheLogScan(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		d := newTimedDisk(t, 0)
		d.load(t, 3, 8000, func(i int) int {
			if i == 7999 {
				return 2
			}
			return i / 4000
		})
		var ended []int
		var copies sync.WaitGroup
		for n, urgency := range []int{2, 1, 2} {
			copies.Go(func() {
				copyTablet(t, d.Store, nil, tabletKey(n), urgency)
				d.arm <- struct{}{}
				ended = append(ended, n)
				<-d.arm
			})
		}
		copies.Wait()
		require.Equal(t, []int{2, 1, 0}, ended)

		head := bookmarkHead{Version: bookmarkVersion, Store: testStore, Incarnation: 1, Until: newestRecords(d.Store)}
		page, err := d.NewPager(tabletKey(2)).Read(PageQuery{From: bookmark{head, []byte{1}}.encode(), MaxRows: 10, MaxBytes: 1 << 20, Turn: freeTurn})
		require.NoError(t, err)
		require.Empty(t, page.Rows)
		require.Zero(t, parseBookmark(page.Next).Until, "a small tablet stays in the log scan")
	})
}

// scannedCopy copies a replica of a family into a map, with small pages.
type scannedCopy struct {
	*family
	of    *relative
	pager *Pager
	query PageQuery
	rows  map[string]string
	// scanned counts the rows that came from a log scan.
	scanned int
}

// newScannedCopy returns a copy whose log scan has begun. Small segments never make a Pager give up on the order of keys.
func newScannedCopy(t *testing.T) *scannedCopy {
	mem := vfs.NewMem()
	c := &scannedCopy{family: newFamily(t, mem, mem), rows: map[string]string{}}
	c.of = c.addRoot()
	for _, n := range rand.New(rand.NewPCG(1, 0)).Perm(familyKeys) {
		c.put(c.of, n)
	}
	until := newestRecords(c.s)
	fill(t, c.s)
	c.s.maintenance.mu.Lock()
	require.NoError(t, c.s.maintenance.flush())
	c.s.maintenance.mu.Unlock()
	head := bookmarkHead{Version: bookmarkVersion, Store: testStore, Incarnation: ix.Incarnation, Boot: 1, Until: until}
	c.pager = c.s.NewPager(ix)
	c.query = PageQuery{From: bookmark{head, []byte{1}}.encode(), MaxRows: 3, MaxBytes: 2000, Boot: 1, Turn: freeTurn}
	return c
}

// page installs the next page, and reports whether more follow.
func (c *scannedCopy) page() bool {
	page, err := c.pager.Read(c.query)
	require.NoError(c.t, err)
	for _, row := range page.Rows {
		if c.rows[string(row.Key)] = string(row.Value); row.Payload != nil && row.Damage == nil {
			c.rows[string(row.Key)] = "payload:" + string(row.Payload)
		}
	}
	if parseBookmark(c.query.From).Until != 0 {
		c.scanned += len(page.Rows)
	}
	c.query.From = page.Next
	return page.Next != nil
}

// change changes the source, and then the copy as the entries would.
func (c *scannedCopy) change(do func()) {
	before := maps.Clone(c.of.rows)
	do()
	for row := range before {
		if _, ok := c.of.rows[row]; !ok {
			delete(c.rows, row)
		}
	}
	for row, value := range c.of.rows {
		if before[row] != value {
			c.rows[row] = value
		}
	}
}

func (c *scannedCopy) restart(on *vfs.Mem, rebuild bool) {
	c.restartOn(on, rebuild)
	c.pager, c.query.PreviousBoot, c.query.Boot = c.s.NewPager(ix), c.query.Boot, c.query.Boot+1
}

func (c *scannedCopy) finish() {
	for c.page() {
	}
	require.Empty(c.t, diffRows(c.of.rows, c.rows))
}

func TestScannedCopyIsCompleteWhileItsSourceChanges(t *testing.T) {
	seeds := uint64(200)
	if longtest.Short() {
		seeds = 15
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c, rng := newScannedCopy(t), rand.New(rand.NewPCG(seed, 0))
			for c.page() {
				switch n, action := rng.IntN(c.of.end), rng.IntN(60); {
				case action < 15:
					c.change(func() { c.delete(c.of, n) })
				case action < 25:
					c.change(func() { c.put(c.of, n) })
				case action < 28:
					_, _ = c.pager.Read(c.query) // the page is lost
				case action == 28:
					c.compact()
				case action == 29 && n > familyKeys/2:
					c.change(func() { c.split(c.of, n) })
				case action == 30:
					c.restart(c.mem.CrashClone(50, seed), rng.IntN(3) == 0)
				}
			}
			require.Empty(t, diffRows(c.of.rows, c.rows))
			require.Positive(t, c.scanned)
		})
	}
}

func TestScannedCopyHasTheRowsOfAPendingChild(t *testing.T) {
	c := newScannedCopy(t)
	c.page()
	require.NoError(t, c.s.Split(ix, childAt(tabletKey(1), familyKeys/2, c.of.seq)))
	c.restart(c.mem, false)
	c.finish()
}

func TestLogScanContinuesAfterARestart(t *testing.T) {
	c := newScannedCopy(t)
	for c.scanned < familyKeys/2 {
		c.page()
	}
	c.restart(c.mem.CrashClone(0, 0), false)
	c.finish()
	require.Equal(t, familyKeys, c.scanned)
}

// The log scan passes the places of rows that compaction has moved. In the image, they are back there.
func TestBookmarkIsNotTrustedOnAnOlderImage(t *testing.T) {
	for _, restarts := range []int{1, 2} {
		c := newScannedCopy(t)
		image := c.mem.CrashClone(100, 0)
		c.compact()
		for parseBookmark(c.query.From).Until != 0 {
			c.page()
		}
		require.Less(t, c.scanned, familyKeys)
		c.restart(image, false)
		if restarts == 2 {
			for c.s.positions.completed.Load() < parseBookmark(c.query.From).Record {
				require.NoError(t, appendAll(c.s, State(ix, chain.KindIndex, []byte("state"))))
			}
			c.restart(image, false)
		}
		c.finish()
	}
}

func TestAnotherSourceSendsThePayloadsAgain(t *testing.T) {
	c := newScannedCopy(t)
	m := parseBookmark(c.query.From)
	m.Store[0]++
	m.Sent.Segment, m.Until = m.Until+1, 0
	c.query.From = m.encode()
	c.finish()

	page, err := c.s.ReadPage(ix, m.encode(), 1000, 1<<20)
	require.NoError(t, err)
	require.Len(t, page.Rows, len(c.of.rows), "release 0.4 takes the bookmark for a key")
}

func TestLogScanCopiesADamagedPayloadWithItsDamage(t *testing.T) {
	c := newScannedCopy(t)
	_, body := rowsOf(7)
	payload := bytes.TrimPrefix([]byte(c.of.rows[body]), []byte("payload:"))
	damagePayload(t, c.mem, payload)
	c.of.rows[body] = ""
	c.finish()
	require.Equal(t, familyKeys, c.scanned)
	require.EqualValues(t, 1, c.s.Stats().DamagedReads)
}

func FuzzParseBookmark(f *testing.F) {
	f.Add([]byte("key"))
	f.Add(bookmark{bookmarkHead{Version: bookmarkVersion, Until: 3}, []byte("key")}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if again := parseBookmark(b).encode(); len(again) > 0 {
			require.Equal(t, b, again)
		}
	})
}
