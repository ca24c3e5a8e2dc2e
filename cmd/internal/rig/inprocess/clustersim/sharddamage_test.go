package clustersim

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/master"
	"catena/master/state"
	"catena/objectd"
	"catena/objectd/fsck"
	"catena/objectd/store"
	"catena/objectd/vfs"
	"catena/s3api/objects"
)

func (s *shardTest) diskOf(number int) *Disk { return s.Disk(s.position(number).Head().Store) }

// flip damages or restores a block of a shard.
func (s *shardTest) flip(number, block int) {
	require.Positive(s.t, flipByte(s.t, s.diskOf(number), s.shards[number][block*data.BlockSize:]))
}

func (s *shardTest) read() error { return get(s.t, s.ctx, s.Cluster, s.content) }

func (s *shardTest) copyTo(key string) error {
	_, err := s.Process().Backend.Copy(s.ctx, objects.Copy{SourceBucket: "ledger", SourceKey: "k", Bucket: "ledger", Key: key})
	return err
}

// findings runs fsck, and returns the kind, the key and the number of stores of each finding.
func (s *shardTest) findings() (lines []string) {
	for _, f := range runFsck(s.t, s.Process()).Findings {
		_, key := chain.ParseOwnerKey(f.Owner)
		lines = append(lines, fmt.Sprint(f.Kind, " ", key, " ", len(f.Stores)))
	}
	return lines
}

// isReported reports whether the stores list the object as damaged. The marks at the tablet must agree.
func (s *shardTest) isReported() bool {
	p := s.Process()
	rec, err := p.recordOf(s.ctx, "ledger")
	require.NoError(s.t, err)
	q := tablet.Query{Bucket: rec.ID, BucketGen: rec.Generation, Key: "k", Ask: tablet.AskObject{Bytes: true}}
	res, err := p.Client.Query(s.ctx, q.Owner(), q)
	require.NoError(s.t, err)
	listed := p.Node.DamagedObjects(10)
	require.Len(s.t, listed, len(res.Object.Damaged), "the stores and the tablet must agree")
	return len(listed) == 1 && listed[0].Key == "k"
}

func (s *shardTest) requireRepaired() {
	s.t.Helper()
	require.NoError(s.t, s.same())
	require.Empty(s.t, s.findings())
	require.NoError(s.t, s.read())
}

func TestScrubRepairsShards(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		for _, number := range []int{1, 5} { // data and parity
			s.flip(number, 2)
			for id, found := range scrubAndRepair(s.t, s.ctx, s.Cluster) {
				require.Equal(s.t, id == s.diskOf(number).ID, found > 0)
			}
			s.requireRepaired()
			require.False(s.t, s.isReported())
		}
		_, _, quarantined := sumStats(s.Process())
		require.Equal(s.t, 2, quarantined)
	})
}

// The read does not touch the parity shard. The check of the other shards finds its damage.
func TestShardsDamagedInDifferentBlocksAreRepaired(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		s.flip(0, 0)
		s.flip(1, 1)
		s.flip(4, 3)
		_, err := s.Process().Client.Read(s.ctx, s.extent, make([]byte, 10), 0)
		require.NoError(s.t, err)
		time.Sleep(3 * time.Second)
		_, damaged, quarantined := sumStats(s.Process())
		require.Equal(s.t, []int{0, 3}, []int{damaged, quarantined})
		require.False(s.t, s.isReported())
		s.requireRepaired()
	})
}

// Full disks keep the damage from being repaired.
func TestDecodableChunkIsNeverReported(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		for number := range 3 {
			s.diskOf(number).Fill(0)
			s.flip(number, number)
		}
		time.Sleep(2 * time.Second)
		require.Equal(s.t, []string{"damaged_shard k 3"}, s.findings())
		time.Sleep(7 * time.Second)
		_, damaged, _ := sumStats(s.Process())
		require.Equal(s.t, 3, damaged)
		require.NoError(s.t, s.read())
		require.False(s.t, s.isReported())
	})
}

func TestShardsDamagedInTheSameBlockAreReportedAndHeal(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		for _, number := range []int{0, 2, 5} {
			s.flip(number, 1)
		}
		requireKind(s.t, objects.KindDamaged, s.read())
		time.Sleep(2 * time.Second)
		require.True(s.t, s.isReported())
		require.Equal(s.t, []string{"unreadable_chunk k 3"}, s.findings())
		requireKind(s.t, objects.KindDamaged, s.copyTo("twin"))
		b, err := s.Process().Client.Read(s.ctx, s.extent, make([]byte, data.BlockSize), 0)
		require.NoError(s.t, err, "other blocks stay readable")
		require.Equal(s.t, s.content[:data.BlockSize], b)

		s.flip(2, 1)
		require.NoError(s.t, waitUntil(s.ctx, "the object heals", func() error {
			if _, damaged, _ := sumStats(s.Process()); damaged+len(s.Process().Node.DamagedObjects(1)) > 0 {
				return errNotYet
			}
			return nil
		}))
		s.requireRepaired()
	})
}

func TestRepairOmitsAShardThatContradictsTheChecksums(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		s.alter(3)
		found := runFsck(s.t, s.Process()).Findings
		require.Len(s.t, found, 1)
		require.Equal(s.t, fsck.WrongParity, found[0].Kind)
		require.Equal(s.t, []chain.StoreID{s.diskOf(3).ID}, found[0].Stores)
		for _, number := range []int{0, 5} {
			s.flip(number, 2) // the block that alter has changed
			scrubAndRepair(s.t, s.ctx, s.Cluster)
			shards, err := s.Process().readShards(s.ctx, s.extent)
			require.NoError(s.t, err)
			require.True(s.t, slices.Equal(s.shards[number], shards[number]), "the repair has stored wrong bytes")
		}
	})
}

func TestClonesOfADamagedShardAreRepaired(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		require.NoError(s.t, s.copyTo("early"))
		s.flip(2, 0)
		require.NoError(s.t, s.read())
		require.NoError(s.t, s.copyTo("late"))
		scrubAndRepair(s.t, s.ctx, s.Cluster)
		s.requireRepaired()
	})
}

func TestDamagedShardIsRepairedInAMove(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		old, generation := s.diskOf(4), s.position(4).Shard.Generation
		require.NoError(s.t, s.Stop())
		require.Positive(s.t, flipByte(s.t, old, s.shards[4]))
		_, err := s.AddDisk()
		require.NoError(s.t, err)
		require.NoError(s.t, s.Start(s.ctx))
		require.NoError(s.t, waitUntil(s.ctx, "the drain is accepted", func() error {
			_, err := s.Process().Operator.Propose(s.ctx, state.Proposal{Intent: &state.SetIntent{Stores: []chain.StoreID{old.ID}, Intent: chain.IntentDrain}}, false)
			return err
		}))
		require.NoError(s.t, waitUntil(s.ctx, "the shard has moved", func() error {
			if cfg := s.position(4); len(cfg.Serving) > 1 || cfg.Head().Store == old.ID {
				return errNotYet
			}
			return nil
		}))
		require.Equal(s.t, generation, s.position(4).Shard.Generation, "the position was rebuilt instead")
		require.NoError(s.t, s.Process().WaitReplicated(s.ctx))
		require.False(s.t, s.isReported())
		s.requireRepaired()
	})
}

// overwrite damages the files with a suffix in a directory of a stopped disk.
func (s *shardTest) overwrite(d *Disk, dir, suffix string) {
	names, err := d.mem.List(d.Name + dir)
	require.NoError(s.t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) })
	require.NotEmpty(s.t, names)
	for _, name := range names {
		f, err := d.mem.OpenRW(vfs.Join(d.Name+dir, name))
		require.NoError(s.t, err)
		_, err = f.WriteAt([]byte("damage"), 8)
		require.NoError(s.t, err)
		require.NoError(s.t, f.Close())
	}
}

// No store is free for its positions, so the failed one stays their member. That used to prevent the repair of its log.
func TestDamagedStoreWithPositionsIsRepaired(t *testing.T) {
	longtest.Skip(t)
	for dir, suffix := range map[string]string{"/store/rows": ".sst", "/store": "STORE"} {
		withShards(t, func(s *shardTest) {
			d := s.diskOf(0)
			require.NoError(s.t, s.Stop())
			s.overwrite(d, dir, suffix)
			require.NoError(s.t, s.Start(s.ctx))
			require.NoError(s.t, s.read())
			p := s.Process()
			require.NoError(s.t, waitUntil(s.ctx, "the store may be repaired", func() error {
				if !p.Node.CanReopen(d.ID) {
					return errNotYet
				}
				return nil
			}))
			require.NoError(s.t, p.ReopenDisk(s.ctx, objectd.DiskConfig{ID: d.ID, Incarnation: d.incarnation, FS: d.fault, Dir: d.Name + "/store"}))
			require.NoError(s.t, p.WaitReplicated(s.ctx))
			require.False(s.t, s.isReported())
			s.requireRepaired()
		})
	}
}

func TestChunkThatARebuildCannotDecodeIsReported(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		lost := s.diskOf(0)
		s.remove(1)
		s.remove(2)
		require.Equal(s.t, []string{"missing_shard k 2"}, s.findings())
		require.NoError(s.t, s.Stop())
		require.NoError(s.t, s.Empty(lost))
		require.NoError(s.t, s.Start(s.ctx))
		time.Sleep(10 * time.Second)
		require.True(s.t, s.isReported())
		require.Equal(s.t, []string{"unreadable_chunk k 3"}, s.findings())
	})
}

func TestDamagedShardStaysInQuarantineWhileItsGroupLacksAPosition(t *testing.T) {
	longtest.Skip(t)
	withShardsAndGrace(t, 3*time.Second, func(s *shardTest) {
		absent, quarantined := s.diskOf(1), func() int { _, _, n := sumStats(s.Process()); return n }
		require.NoError(s.t, s.Stop())
		require.NoError(s.t, s.PullOut(absent))
		require.NoError(s.t, s.Start(s.ctx))
		s.flip(0, 0)
		require.NoError(s.t, s.read())
		time.Sleep(12 * time.Second)
		require.Equal(s.t, 1, quarantined())
		require.NoError(s.t, s.Stop())
		require.NoError(s.t, s.PutBack(absent))
		require.NoError(s.t, s.Start(s.ctx))
		time.Sleep(12 * time.Second)
		require.Zero(s.t, quarantined())
	})
}

func TestFsckIsSilentWhileCodedObjectsChange(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx, c := testContext(t), build(t, Config{Disks: 6, Tablets: 1, DataChains: 1, Code: chain.DefaultCode, ReleaseGrace: 100 * time.Millisecond})
		startCluster(t, c, 1)
		p, done := c.Process(), make(chan error, 1)
		require.NoError(t, p.WaitWriting(ctx))
		go func() {
			var err error
			for i := uint64(0); i < 8 && err == nil; i++ {
				_, err = p.Put(ctx, "ledger", fmt.Sprint(i%2), Content(i, chain.MinCoded), objects.Condition{})
				sleepAligned(ctx, 50*time.Millisecond)
			}
			done <- err
		}()
		for ; len(done) == 0; sleepAligned(ctx, 50*time.Millisecond) {
			require.Empty(t, runFsck(t, p).Findings)
		}
		require.NoError(t, <-done)
		extents, err := p.extentsOf(ctx, "ledger")
		require.NoError(t, err)
		require.Equal(t, chain.DefaultCode, extents[0].Code)
		require.NoError(t, c.Stop())
	})
}

func TestShardsAreCheckedAndRepairedAcrossHosts(t *testing.T) {
	longtest.Skip(t)
	inFleetOf(t, Config{Tablets: 1, DataChains: 1, ChunkSize: chain.MinCoded, SegmentSize: 2 << 20}, func(f *fleetTest) {
		for range 3 {
			f.add(chain.AllRoles, 2)
		}
		p, ctx, content := f.Machines[0].Process(), f.within(2*time.Minute), Content(1, chain.MinCoded)
		require.NoError(f.t, p.Operator.SetFactor(ctx, 3))
		f.prepare(p)
		_, err := p.Operator.SetCoding(ctx, master.CodingOrder{IsDefault: new(true)})
		require.NoError(f.t, err)
		require.NoError(f.t, waitUntil(ctx, "a group has started", func() error {
			if !p.Client.CanCode(chain.DefaultCode) {
				return errNotYet
			}
			return nil
		}))
		_, err = p.Put(ctx, "ledger", "k", content, objects.Condition{})
		require.NoError(f.t, err)
		require.Empty(f.t, runFsck(f.t, p).Findings)

		for _, m := range f.Machines {
			for _, d := range m.Disks() {
				flipByte(f.t, d, content)
				flipByte(f.t, d, content[len(content)/2:])
			}
		}
		found := runFsck(f.t, p).Findings
		require.Len(f.t, found, 1)
		require.Equal(f.t, fsck.DamagedShard, found[0].Kind)
		require.Len(f.t, found[0].Stores, 2)
		time.Sleep(3 * time.Second)
		require.Empty(f.t, runFsck(f.t, p).Findings)
		require.NoError(f.t, p.Same(ctx, "ledger"))
	})
}

// garbleRow makes the row of a shard undecodable. objectd/store/rowformat.go describes the key. A start would replay the row or fail the store,
// so garbleRow has to reach the database of a running store, which no API exposes.
func garbleRow(n *objectd.Node, position *chain.Config, id chain.ChunkID) error {
	key := binary.BigEndian.AppendUint64([]byte{2}, uint64(position.Chain))
	key = append(binary.BigEndian.AppendUint64(key, position.Head().Incarnation), 2)
	key = binary.BigEndian.AppendUint32(append(key, id.Blob[:]...), id.Ordinal)
	field := reflect.ValueOf(n).Elem().FieldByName("diskSet").Addr()
	disks := reflect.NewAt(field.Type().Elem(), field.UnsafePointer()).MethodByName("Load").Call(nil)[0].Elem()
	v := disks.MapIndex(reflect.ValueOf(position.Head().Store))
	for _, name := range []string{"st", "rows", "DB", "DB"} {
		v = v.Elem().FieldByName(name)
	}
	return (*pebble.DB)(v.UnsafePointer()).Set(key, []byte{1, 1, 0xff}, pebble.NoSync)
}

// Regression: the old member could not list its shards, so the comparison of the new one never ended.
func TestAPositionWithADamagedRowIsRebuilt(t *testing.T) {
	longtest.Skip(t)
	withSixDisks(t, func(x *codedTest) {
		at, err := x.p().Backend.Locate(x.ctx, codedBucket, "first0", "", 0, 100)
		require.NoError(x, err)
		e := at.Places[0].Extent
		old := x.p().Map().Chains[e.Chain]
		require.NoError(x, garbleRow(x.p().Node, &old, e.Chunk))
		x.verify()
		time.Sleep(30 * time.Second)
		m := x.p().Map()
		require.Greater(x, m.Chains[e.Chain].Shard.Generation, old.Shard.Generation)
		require.False(x, m.Pending[e.Chain])
		x.verify()
	})
}

// garbleRows damages the row of a different chunk at each of three positions of one group, which it returns. Reads then find the
// damage at the first two, which must hold data shards.
func (x *codedTest) garbleRows(positions [3]chain.ChainID) (group chain.ChainID) {
	keys, chunks := map[chain.ChainID][]string{}, map[string]chain.ChunkID{}
	for i := 0; len(keys[group]) < len(positions); i++ {
		key := x.put(fmt.Sprint("k", i))
		at, err := x.p().Backend.Locate(x.ctx, codedBucket, key, "", 0, 100)
		require.NoError(x, err)
		group, chunks[key] = at.Places[0].Extent.Chain, at.Places[0].Extent.Chunk
		keys[group] = append(keys[group], key)
	}
	for i, number := range positions {
		c := x.p().Map().Chains[group+number]
		require.NoError(x, garbleRow(x.p().Node, &c, chunks[keys[group][i]]))
	}
	for _, key := range keys[group][:2] {
		_, _, err := x.p().Get(x.ctx, codedBucket, key)
		require.NoError(x, err)
	}
	return group
}

// Regression: a sibling that could not list its shards ended each comparison. It was replaced only after the rebuilds that waited
// for it, so a chunk with five intact shards became unreadable.
func TestARebuildContinuesWithoutTheListOfADamagedSibling(t *testing.T) {
	longtest.Skip(t)
	withSixDisks(t, func(x *codedTest) {
		damaged := [3]chain.ChainID{0, 1, 5}
		group := x.garbleRows(damaged)
		time.Sleep(time.Minute)
		x.verify()
		x.awaitGroups()
		for _, number := range damaged {
			require.NotEqualValues(x, 1, x.p().Map().Chains[group+number].Serving[0].Incarnation, "position %d was not rebuilt", number)
		}
	})
}

// With 2+2, only one list remains, so the rebuilds may not end. `catena store rebuild` restores the rows from the log.
func TestARebuildWithTooFewListsKeepsObjectsReadable(t *testing.T) {
	longtest.Skip(t)
	withCode(t, chain.Code{K: 2, M: 2}, nil, func(x *codedTest) {
		x.garbleRows([3]chain.ChainID{0, 1, 3})
		time.Sleep(time.Minute)
		x.verify()
		x.restart(func(d *Disk) error {
			_, err := store.Rebuild(store.Config{FS: d.mem, Dir: d.Name + "/store", DecodeRows: tablet.DecodeRows}, store.RebuildOptions{})
			return err
		}, 0, 1, 2, 3, 4, 5)
		x.awaitGroups()
		x.verify()
	})
}
