package fsck

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/chain/tablet/tablettest"
	"catena/objectd/bubbletest"
	"catena/objectd/disktest"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

var (
	bucket            = chain.BucketID{0xB0}
	indexKey, dataKey = store.Key{Chain: 1, Incarnation: 1}, store.Key{Chain: 2, Incarnation: 1}
)

const objectSize = 2000

// fixture is a Cluster of three real stores without replication, so a test decides what each one has. Store 2 has the tails.
// The objects a, b and c have a chunk each, d had one and is deleted, and i is inline.
type fixture struct {
	t        *testing.T
	m        *chain.Map
	tablet   *tablettest.Replica
	disks    [3]*vfs.Mem
	heads    [3]*disktest.Disk
	stores   [3]*store.Store
	sweeper  Sweeper
	verdicts [3]LastVerdict
	ops      uint16
	// miscounts are added to the result of each store's Recount.
	miscounts [3][]string
	// before is called before each request, and may fail it.
	before func(Request) error
}

func withFixture(t *testing.T, test func(*fixture)) {
	bubbletest.Run(t, func(t *testing.T) {
		whole := chain.Tablet{ID: 1, Chain: 1, Generation: 1}
		f := &fixture{t: t, m: &chain.Map{Tablets: []chain.Tablet{whole}}, before: func(Request) error { return nil }}
		f.tablet = tablettest.NewReplica(whole, time.Now().UnixMilli())
		var members []chain.ReplicaID
		for i := range f.stores {
			members = append(members, f.open(i))
			defer f.stores[i].Close()
		}
		f.m.Chains = map[chain.ChainID]chain.Config{
			1: {Chain: 1, Kind: chain.KindIndex, Serving: members}, 2: {Chain: 2, Kind: chain.KindData, Serving: members},
		}
		f.fill()
		test(f)
	})
}

func storeID(i int) chain.StoreID { return chain.StoreID{byte(i), 1} }

func (f *fixture) open(i int) chain.ReplicaID {
	f.disks[i] = vfs.NewMem()
	f.heads[i] = disktest.New(f.disks[i])
	f.heads[i].Ignore = func(op vfs.Op) bool { return op.Kind != vfs.OpRead || !strings.HasPrefix(op.Name, "/s/seg") }
	st, err := store.Open(store.Config{
		SortBytes: 400, FS: f.heads[i], Dir: "/s", StoreID: storeID(i), SegmentSize: 256 << 10, DecodeRows: tablet.DecodeRows, Logger: slog.New(slog.DiscardHandler),
		RowPayloadBytes: []int{1, 1, objectSize}[i], // equal payloads must have equal sums wherever they are
	})
	require.NoError(f.t, err)
	f.stores[i], f.m.Stores = st, append(f.m.Stores, chain.Store{ID: storeID(i), State: chain.StoreLive})
	f.append(i, store.CreateReplica(indexKey, chain.KindIndex))
	f.append(i, store.CreateReplica(dataKey, chain.KindData))
	return chain.ReplicaID{Store: storeID(i), Incarnation: 1}
}

func (f *fixture) fill() {
	f.do("", &tablet.SetBucket{Row: tablet.BucketRow{Generation: 1}})
	f.do("", &tablet.CountUsage{})
	for _, key := range []string{"a", "b", "c", "d"} {
		f.setChunk(key, content(key), 0, 1, 2)
		l := tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{{Chain: 2, Chunk: chunkOf(key), Length: objectSize}}}
		f.do(key, &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: l}})
	}
	f.do("d", &tablet.DeleteObject{})
	l := tablet.Layout{Kind: tablet.LayoutInline, Blob: chunkOf("i").Blob}
	f.do("i", &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: l}, Bytes: content("i")})
	f.install(f.rows(), 0, 1, 2)
}

func content(key string) []byte { return bytes.Repeat([]byte(key), objectSize) }

func chunkOf(key string) (id chain.ChunkID) {
	copy(id.Blob[:], key)
	return id
}

// do changes f.tablet without touching the stores.
func (f *fixture) do(key string, a tablet.Action) {
	f.ops++
	now := f.tablet.Applied.Time
	answer, err := f.tablet.Do(tablet.Command{
		Op: chain.OpID{byte(f.ops), byte(f.ops >> 8)}, ObservedTime: now, Stamp: now, Tablet: 1, Generation: 1, Bucket: bucket, BucketGen: 1, Key: key, Action: a,
	})
	require.NoError(f.t, err)
	require.Equal(f.t, tablet.StatusOK, answer.Status, answer.Detail)
}

func (f *fixture) wait(start func(done func(error))) {
	done := make(chan error, 1)
	start(func(err error) { done <- err })
	require.NoError(f.t, <-done)
}

func (f *fixture) append(i int, r store.Record) {
	f.wait(func(done func(error)) { f.stores[i].Append(done, r) })
}

// setChunk replaces the chunk of a key on some stores. If b is nil, it removes the chunk.
func (f *fixture) setChunk(key string, b []byte, stores ...int) {
	f.setChunkOf(dataKey, key, b, stores...)
}

func (f *fixture) setChunkOf(k store.Key, key string, b []byte, stores ...int) {
	h := data.Header{ID: chunkOf(key), Bucket: bucket, Key: key, Stamp: f.tablet.WallMs, Size: uint32(len(b))}
	for _, i := range stores {
		f.append(i, store.Remove(k, []chain.ChunkID{h.ID}))
		if b == nil {
			continue
		}
		require.NoError(f.t, f.stores[i].Reserve(k, h))
		sums, err := f.stores[i].WriteFrame(k, h.ID, 0, b, func() {})
		require.NoError(f.t, err)
		f.wait(func(done func(error)) { f.stores[i].Seal(k, h, sums, done) })
	}
}

// rows returns the rows of f.tablet, except for those with names such as "body row i".
func (f *fixture) rows(except ...string) (rows []index.Row) {
	require.NoError(f.t, f.tablet.Rows.Scan(nil, nil, func(key, value []byte) bool {
		row := index.Row{Key: bytes.Clone(key), Value: bytes.Clone(value)}
		if tablet.RowKindName(key) == "body row" {
			row.Payload, _, _ = f.tablet.Rows.Payload(key)
		}
		if !slices.Contains(except, nameOf(key)) {
			rows = append(rows, row)
		}
		return true
	}))
	return rows
}

func nameOf(row []byte) string {
	owner, _, _ := tablet.RowOwner(row)
	_, key := chain.ParseOwnerKey(owner)
	return tablet.RowKindName(row) + " " + key
}

func (f *fixture) install(rows []index.Row, stores ...int) {
	for _, i := range stores {
		f.append(i, store.BeginInstall(indexKey))
		f.wait(func(done func(error)) { f.stores[i].InstallPage(indexKey, index.Page{Rows: rows}, done) })
		require.NoError(f.t, f.stores[i].EndInstall(indexKey, f.tablet.Applied))
	}
}

// damage changes a byte of an object in the segments of a store.
func (f *fixture) damage(key string, i int) {
	names, err := f.disks[i].List("/s/seg")
	require.NoError(f.t, err)
	for _, name := range names {
		b, _ := vfs.ReadFile(f.disks[i], "/s/seg/"+name, 1<<20) // a spare segment may be gone
		if at := bytes.LastIndex(b, content(key)); at >= 0 {
			file, err := f.disks[i].OpenRW("/s/seg/" + name)
			require.NoError(f.t, err)
			_, err = file.WriteAt([]byte{0}, int64(at+100))
			require.NoError(f.t, err)
			require.NoError(f.t, file.Close())
		}
	}
}

func (f *fixture) Map() *chain.Map { return f.m }

func (f *fixture) Examine(ctx context.Context, q Request) (reply Reply, err error) {
	st := f.stores[q.Replica.Store[0]]
	switch err := f.before(q); {
	case err != nil:
		return reply, err
	case q.Op == OpRecount:
		reply.Miscounts, err = st.Recount(ctx)
		reply.Miscounts = append(reply.Miscounts, f.miscounts[q.Replica.Store[0]]...)
		return reply, err
	case q.Op == OpSweep:
		return f.sweeper.Serve(ctx, st, &q)
	case q.Op == OpVerdict:
		return f.verdicts[q.Replica.Store[0]].Serve(&q), nil
	case q.Op == OpEvict:
		cfg := f.m.Chains[q.Chain]
		cfg.Serving = slices.DeleteFunc(slices.Clone(cfg.Serving), func(r chain.ReplicaID) bool { return r == q.Replica })
		f.m.Chains[q.Chain] = cfg
		return reply, nil
	case q.Chain != indexKey.Chain:
		return ServeChunks(ctx, st, store.Key{Chain: q.Chain, Incarnation: 1}, &q)
	}
	rd, err := st.Reader(indexKey)
	if err != nil {
		return reply, err
	}
	defer rd.Close()
	return ServeRows(ctx, rd, &q)
}

// check returns a checker whose clock is advanced by age.
func (f *fixture) check(pageSize int, age time.Duration) *Checker {
	c, err := New(Config{Cluster: f, PageSize: pageSize, Now: func() time.Time { return time.Now().Add(age) }})
	require.NoError(f.t, err)
	return c
}

// summary returns the kind, the key and the stores of each finding.
func summary(findings []Finding) (lines []string) {
	for _, f := range findings {
		_, key := chain.ParseOwnerKey(f.Owner)
		var stores []byte
		for _, s := range f.Stores {
			stores = append(stores, s[0])
		}
		lines = append(lines, fmt.Sprintf("%s %s %v", f.Kind, key, stores))
	}
	return lines
}
