package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/objects"
	"catena/s3api/s3test/model"
)

// encryptedRun applies random writes to a cluster and to the model, in all modes.
type encryptedRun struct {
	*fixture
	rng  *rand.Rand
	both [2]objects.Backend
	// modes has the encryption with which each key was written.
	modes map[string]objects.Encryption
}

func anyOf[T any](r *encryptedRun, from ...T) T { return from[r.rng.IntN(len(from))] }

// upTo returns a number in [0, n], often next to the boundary of a package or a part.
func (r *encryptedRun) upTo(n int64) int64 {
	x := r.rng.Int64N(n + 1)
	return min(max(anyOf(r, 0, n, x, x%2000, x-x%tablet.PackageSize, 5<<20)+anyOf[int64](r, -1, 0, 0, 1), 0), n)
}

func (r *encryptedRun) put(key string, e objects.Encryption) {
	data := fullPart[r.rng.IntN(1000):][:r.upTo(1_200_000)]
	for _, b := range r.both {
		body := newBody(data)
		body.size = anyOf(r, body.size, -1)
		_, err := b.Put(ctx, objects.Put{Bucket: "b", Key: key, Meta: objects.Meta{Encryption: e}}, body)
		require.NoError(r.t, err)
	}
	r.modes[key] = e
}

func (r *encryptedRun) copy(from, key string, e objects.Encryption) {
	q := copyOf(from, r.modes[from], key, e)
	q.Algorithm = anyOf(r, checksum.None, checksum.None, checksum.CRC32)
	for _, b := range r.both {
		_, err := b.Copy(ctx, q)
		require.NoError(r.t, err)
	}
	r.modes[key] = e
}

// partWriter returns a function that uploads or copies a part with at least the given size.
func (r *encryptedRun) partWriter(from string, e objects.Encryption, least int64) func(objects.Backend, objects.PutPart) (objects.Part, error) {
	source, err := r.Head(ctx, "b", from, "")
	require.NoError(r.t, err)
	if source.Size < least || r.rng.IntN(3) == 0 {
		data := fullPart[r.rng.IntN(5):][:max(least, r.upTo(200_000))]
		return func(b objects.Backend, p objects.PutPart) (objects.Part, error) {
			return b.PutPart(keyed(e), p, newBody(data))
		}
	}
	q := objects.CopyPart{SourceBucket: "b", SourceKey: from, SourceCustomerKey: r.modes[from].CustomerKey, Offset: r.upTo(source.Size - least)}
	q.Length = max(least, r.upTo(min(source.Size-q.Offset, 6<<20)))
	return func(b objects.Backend, p objects.PutPart) (objects.Part, error) {
		q.PutPart = p
		return b.CopyPart(keyed(e), q)
	}
}

func (r *encryptedRun) multipart(from, key string, e objects.Encryption) {
	create := objects.CreateUpload{Bucket: "b", Key: key, Meta: objects.Meta{Encryption: e}, Algorithm: anyOf(r, checksum.None, checksum.CRC64NVME)}
	count := anyOf(r, 1, 2, 2, 3)
	var ends [2]objects.Complete
	for i, b := range r.both {
		u, err := b.CreateUpload(ctx, create)
		require.NoError(r.t, err)
		ends[i] = objects.Complete{Bucket: "b", Key: key, UploadID: u.ID, Size: -1, Parts: make([]objects.CompletePart, count)}
	}
	for _, n := range append(r.rng.Perm(count), count-1) { // the last part is replaced
		write := r.partWriter(from, e, int64(min(count-1-n, 1))*5<<20)
		for i, b := range r.both {
			p, err := write(b, objects.PutPart{Bucket: "b", Key: key, UploadID: ends[i].UploadID, Number: 3*n + 2})
			require.NoError(r.t, err)
			ends[i].Parts[n] = objects.CompletePart{Number: p.Number, ETag: p.ETag, Checksum: p.Checksum}
		}
	}
	for i, b := range r.both {
		for range 2 {
			_, err := b.Complete(keyed(e), ends[i])
			require.NoError(r.t, err)
		}
	}
	r.modes[key] = e
}

// changeStorage changes how a key is stored, which the model does not notice.
func (r *encryptedRun) changeStorage(key string) {
	var err error
	switch r.rng.IntN(3) {
	case 0:
		err = r.Revive(ctx, objects.Revive{Bucket: "b", Key: key})
	case 1:
		_, err = r.SetStorageClass(ctx, "b", key, "", anyOf(r, ia, standard))
		r.convertAll()
	default:
		_, err = r.Encrypt(ctx, "b", key, "", anyOf(r, sseS3, sseKMS), unpaced) // only one part
	}
	if !errors.Is(err, cluster.ErrEncrypted) {
		require.NoError(r.t, err)
	}
}

func (r *encryptedRun) compare(key string) {
	e := r.modes[key]
	var infos [2]objects.Info
	var parts [2][]objects.PartInfo
	for i, b := range r.both {
		o, err := b.Get(keyed(e), "b", key, "")
		require.NoError(r.t, err)
		list, err := o.Parts(ctx)
		require.NoError(r.t, err)
		infos[i], parts[i] = o.Info(), slices.Collect(list)
		require.NoError(r.t, o.Close())
	}
	require.Equal(r.t, parts[0], parts[1])
	require.Equal(r.t, infos[0].Checksum, infos[1].Checksum)
	require.Equal(r.t, e.Mode.HidesDigests(), infos[0].ETag != infos[1].ETag)
	if e != unencrypted {
		require.Equal(r.t, infos[0].Meta.Encryption, infos[1].Meta.Encryption)
	}
	want, err := readWith(r.both[0], e, key, 0, -1)
	require.NoError(r.t, err)
	r.sameWith(e, key, want)
	for range 8 {
		off := r.upTo(infos[0].Size)
		n := r.upTo(min(infos[0].Size-off, 700_000))
		got, err := readWith(r, e, key, off, n)
		require.NoError(r.t, err)
		require.True(r.t, bytes.Equal(want[off:off+n], got), "%d bytes at %d", n, off)
	}
}

func TestRandomEncryptedWritesAgreeWithTheModel(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	seeds := uint64(12)
	if longtest.Short() {
		seeds = 2
	}
	keys := []string{"x", "y"}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFixture(t, withCoding(seed%2 == 0))
			r := &encryptedRun{f, rand.New(rand.NewPCG(seed, 0)), [2]objects.Backend{model.New(model.Config{}), f}, map[string]objects.Encryption{}}
			_, err := r.both[0].CreateBucket(ctx, objects.Bucket{Name: "b"})
			require.NoError(t, err)
			require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
			for _, key := range keys {
				r.put(key, unencrypted)
			}
			for range 30 {
				from, key := anyOf(r, keys...), anyOf(r, keys...)
				switch e, op := anyOf(r, r.modes[from], anyOf(r, allModes...)), r.rng.IntN(9); {
				case op < 1:
					r.put(key, e)
				case op < 3:
					r.multipart(from, key, e)
				case op < 6:
					r.copy(from, key, e)
				default:
					r.changeStorage(key)
				}
				r.compare(key)
			}
			require.Zero(t, f.HoldMemory()+f.ReadMemory())
		})
	}
}
