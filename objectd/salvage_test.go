package objectd

import (
	"bytes"
	"testing"
	"testing/synctest"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// onlyCopy is a node with one disk, whose tablet has small objects with keys of one letter.
type onlyCopy struct {
	*host
	ops byte
}

func bodyOf(key rune) []byte { return bytes.Repeat([]byte(string(key)+"-body "), 20) }

func (c *onlyCopy) write(key rune, a tablet.Action) {
	c.ops += 2
	now := order(c.t, c.node, on(0), c.ops).Time
	got, err := c.node.Propose(c.t.Context(), indexChain, on(0), &tablet.Command{
		Op: chain.OpID{c.ops + 1}, ObservedTime: now, Stamp: now, Tablet: 1, Generation: 1, Bucket: chain.BucketID{7}, BucketGen: 1,
		Key: string(key), Action: a,
	})
	require.NoError(c.t, err)
	require.Equal(c.t, tablet.StatusOK, got.Status, got.Detail)
}

func (c *onlyCopy) put(key rune) {
	c.write(key, &tablet.PutObject{Bytes: bodyOf(key), Object: tablet.Object{
		Size: int64(len(bodyOf(key))), VersionID: tablet.NullVersion, Layout: tablet.Layout{Kind: tablet.LayoutInline, Blob: chain.BlobID{1, c.ops}},
	}})
}

// crash cuts the power, lets change modify the disk, and starts the node with a map.
func (c *onlyCopy) crash(m *chain.Map, change func(*vfs.Mem)) {
	synctest.Wait()
	mem := c.mems[0].CrashClone(0, 1)
	c.stop()
	change(mem)
	c.mems[0], c.disks[0] = mem, vfs.NewFault(mem)
	c.start().SetMap(m)
	synctest.Wait()
}

// check writes another object. It then checks that the intact objects can be read, and that the damaged ones cannot.
func (c *onlyCopy) check(intact, damaged string) {
	require.Zero(c.t, c.master.lost(on(0), indexChain))
	c.put('z')
	for _, key := range intact + damaged {
		res, err := c.node.Query(c.t.Context(), indexChain, on(0), &tablet.Query{
			Tablet: 1, Generation: 1, Bucket: chain.BucketID{7}, BucketGen: 1, Key: string(key), Ask: tablet.AskObject{Bytes: true},
		})
		if bytes.ContainsRune([]byte(damaged), key) {
			require.ErrorContains(c.t, err, "bad checksum", "%c", key)
			continue
		}
		require.NoError(c.t, err, "%c", key)
		require.Equal(c.t, bodyOf(key), res.Object.Bytes)
	}
}

// withObjects returns a node with the objects a, b and c. The rows on its disk do not have them yet.
func withObjects(t *testing.T) *onlyCopy {
	c := &onlyCopy{host: newHost(t, 1)}
	c.start().SetMap(chainsOn(1, 1, on(0)))
	c.write('a', &tablet.SetBucket{Row: tablet.BucketRow{Generation: 1}})
	for _, key := range "abc" {
		c.put(key)
	}
	putChunk(t, c.node, on(0), 1, 7, []byte("content")) // its record proves that c was durable
	return c
}

func (c *onlyCopy) damage(keys string) func(*vfs.Mem) {
	return func(mem *vfs.Mem) {
		for _, key := range keys {
			replaceContent(c.t, mem, bodyOf(key), damage(bodyOf(key)))
		}
	}
}

// Regression: with a single copy, a damaged payload among the last writes before a crash cost the whole tablet.
func TestADamagedPendingPayloadOfTheOnlyCopyCostsOneObject(t *testing.T) {
	for damaged, intact := range map[string]string{"a": "bc", "c": "ab", "ac": "b"} {
		t.Run(damaged, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, m := withObjects(t), chainsOn(1, 1, on(0))
				c.crash(m, c.damage(damaged))
				reports := c.master.countReports(chain.ReportDamaged, on(0), indexChain)
				c.check(intact, damaged)
				require.Positive(t, reports, "the damage is reported before any read")
				c.crash(m, c.damage(""))
				c.check(intact+"z", damaged)
				c.stop()
				c.start().SetMap(m)
				c.check(intact+"z", damaged)
			})
		})
	}
}

// After a transient read error, the payload is intact again, but the log has continued with a substitute digest.
func TestASalvagedPayloadMayBeIntactAgain(t *testing.T) {
	for _, end := range []string{"crash", "stop"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, m := withObjects(t), chainsOn(1, 1, on(0))
				c.crash(m, c.damage("c"))
				c.check("ab", "c")
				if end == "stop" {
					c.stop()
				}
				c.crash(m, func(mem *vfs.Mem) { replaceContent(t, mem, damage(bodyOf('c')), bodyOf('c')) })
				c.check("abcz", "")
			})
		})
	}
}

// The core verifies retained entries too, so it must not get one that was salvaged and is intact again.
func TestASalvagedEntryIsNotRetained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, n := onThree(t)
		e := &index.Entry{Seq: 1, Payload: []byte("intact")}
		for digest, want := range map[uint64]int{substituteDigest(e): 0, e.DigestAfter(): 1, e.DigestAfter() + 1: 1} {
			r, err := newIndexReplica(n, n.disks()[disk1(0)], store.Recovered{
				Key: store.Key{Chain: otherChain, Incarnation: 1}, Applied: index.Applied{Seq: 1, Digest: digest}, Retained: []*index.Entry{e},
			})
			require.NoError(t, err)
			require.Len(t, r.found.Retained, want)
		}
	})
}

// If the chain has other members, in the map or in the replica's state, they may have discarded the entry.
func TestOnlyTheSoleMemberSalvagesEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withObjects(t)
		c.crash(chainsOn(2, 2, on(0), on(1)), c.damage("b"))
		require.Positive(t, c.master.lost(on(0), indexChain))
	})
	alone, two := chainsOn(1, 1, on(0)), chainsOn(1, 1, on(0), on(1))
	belowMinAck := alone.Chains[indexChain]
	belowMinAck.MinAck = 2
	for name, st := range map[string]*index.State{
		"no state":     nil,
		"two members":  {Config: two.Chains[indexChain]},
		"below MinAck": {Config: belowMinAck},
		"commit path":  {Config: alone.Chains[indexChain], CommitPath: on(1)},
		"snapshot":     {Config: alone.Chains[indexChain], Installing: true},
	} {
		require.False(t, commitsAlone(on(0), &index.Recovered{State: st}, alone.Chains[indexChain]), name)
	}
}

// A damaged payload does not excuse a wrong digest of another entry.
func TestSalvageVerifiesTheOtherDigests(t *testing.T) {
	first := &index.Entry{Seq: 1, Payload: []byte("intact")}
	second := &index.Entry{Seq: 2, PrevSeq: 1, Digest: first.DigestAfter() + 1, Payload: []byte("damaged")}
	_, err := salvagePositions(&index.Recovered{Entries: []*index.Entry{first, second}}, []uint64{2})
	require.ErrorIs(t, err, store.ErrDamaged)
}
