package cluster_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/objects"
)

var (
	unencrypted = objects.Encryption{}
	sseS3       = objects.Encryption{Mode: objects.SSES3}
	sseKMS      = objects.Encryption{Mode: objects.SSEKMS, KeyName: kms.DefaultKey, Account: iam.AccountID("me"), Context: "e30="}
	sseC        = objects.Encryption{Mode: objects.SSEC, CustomerKey: &objects.CustomerKey{1}}
	otherC      = objects.Encryption{Mode: objects.SSEC, CustomerKey: &objects.CustomerKey{2}}
	allModes    = []objects.Encryption{unencrypted, sseS3, sseKMS, sseC, otherC}
)

func keyed(e objects.Encryption) context.Context { return objects.WithCustomerKey(ctx, e.CustomerKey) }

func unpaced(int) error { return nil }

// putWith writes a single body, or else parts with the longest checksums.
func (f *fixture) putWith(e objects.Encryption, key string, data ...[]byte) objects.Info {
	f.t.Helper()
	meta := objects.Meta{Encryption: e}
	if len(data) == 1 {
		info, err := f.Put(ctx, objects.Put{Bucket: "b", Key: key, Meta: meta}, newBody(data[0]))
		require.NoError(f.t, err)
		return info
	}
	u, err := f.CreateUpload(ctx, objects.CreateUpload{Bucket: "b", Key: key, Meta: meta, Algorithm: checksum.SHA512})
	require.NoError(f.t, err)
	q := objects.Complete{Bucket: "b", Key: key, UploadID: u.ID, Size: -1}
	for i, d := range data {
		b := newBody(d)
		b.alg = checksum.SHA512
		p, err := f.PutPart(keyed(e), objects.PutPart{Bucket: "b", Key: key, UploadID: u.ID, Number: i + 1}, b)
		require.NoError(f.t, err)
		q.Parts = append(q.Parts, objects.CompletePart{Number: p.Number, ETag: p.ETag, Checksum: p.Checksum})
	}
	info, err := f.Complete(keyed(e), q)
	require.NoError(f.t, err)
	return info
}

// readWith reads a range, or all bytes if n is -1. After an error, it also returns the bytes before that.
func readWith(b objects.Backend, e objects.Encryption, key string, off, n int64) ([]byte, error) {
	o, err := b.Get(keyed(e), "b", key, "")
	if err != nil {
		return nil, err
	}
	defer o.Close()
	if n < 0 {
		n = o.Info().Size
	}
	r, err := o.Range(ctx, off, n)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	got := bytes.NewBuffer(make([]byte, 0, n+bytes.MinRead))
	_, err = got.ReadFrom(r)
	return got.Bytes(), err
}

func (f *fixture) sameWith(e objects.Encryption, key string, want ...[]byte) {
	f.t.Helper()
	got, err := readWith(f, e, key, 0, -1)
	require.NoError(f.t, err)
	require.True(f.t, bytes.Equal(slices.Concat(want...), got), "%s has other bytes", key)
}

func copyOf(from string, source objects.Encryption, to string, e objects.Encryption) objects.Copy {
	return objects.Copy{SourceBucket: "b", SourceKey: from, SourceCustomerKey: source.CustomerKey, Bucket: "b", Key: to, Meta: objects.Meta{Encryption: e}}
}

// encryptAll encrypts the current version of a key in place.
func (f *fixture) encryptAll(key string) {
	f.t.Helper()
	for done := false; !done; {
		var err error
		done, err = f.Encrypt(ctx, "b", key, "", sseS3, unpaced)
		require.NoError(f.t, err)
	}
}

// tap sees all commands, and can alter the rows that a gateway reads.
type tap struct {
	cluster.Index
	mu    sync.Mutex
	sent  []byte
	alter func(*tablet.ObjectResult)
}

func (x *tap) install(c *cluster.Config) { x.Index, c.Index = c.Index, x }

func (x *tap) Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	x.mu.Lock()
	x.sent = append(x.sent, tablet.EncodeCommand(&cmd)...)
	x.mu.Unlock()
	return x.Index.Do(ctx, owner, cmd)
}

func (x *tap) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	res, err := x.Index.Query(ctx, owner, q)
	if res.Object != nil && x.alter != nil {
		x.alter(res.Object)
	}
	return res, err
}

func TestChainsSeeNoPlaintext(t *testing.T) {
	short := large[:500]
	for _, e := range allModes[:4] {
		var x tap
		f := newFixture(t, x.install)
		f.putWith(e, "inline", short)
		f.putWith(e, "chunks", large)
		info := f.putWith(e, "parts", fullPart, short)
		_, err := f.Copy(ctx, copyOf("parts", e, "twin", e))
		require.NoError(t, err)
		seen := x.sent
		for _, key := range []string{"chunks", "parts"} {
			loc, err := f.Locate(ctx, "b", key, "", 0, 1)
			require.NoError(t, err)
			chunk, err := f.mem.Read(ctx, loc.Places[0].Extent, make([]byte, 10_000), 0)
			require.NoError(t, err)
			seen = append(seen, chunk...)
		}
		for _, plain := range [][]byte{short[:16], large[5000:5016], fullPart[:16]} {
			require.Equal(t, e == unencrypted, bytes.Contains(seen, plain), "mode %d", e.Mode)
		}
		whole, part := md5.Sum(large), md5.Sum(fullPart)
		for _, digest := range [][]byte{whole[:], part[:], sumOf(checksum.CRC64NVME, large).Sum, sumOf(checksum.SHA512, short).Sum, info.Checksum.Sum} {
			require.Equal(t, !e.Mode.HidesDigests(), bytes.Contains(seen, digest), "mode %d", e.Mode)
		}
	}
}

// The sample is the command of a PUT with sseC. It must never change.
func TestGoldenEncryptedObjectOpens(t *testing.T) {
	text, err := os.ReadFile("testdata/encrypted.golden")
	require.NoError(t, err)
	sample, err := hex.DecodeString(strings.TrimSpace(string(text)))
	require.NoError(t, err)
	cmd, err := tablet.DecodeCommand(sample)
	require.NoError(t, err)
	put, plain := cmd.Action.(*tablet.PutObject), []byte("golden")
	x := tap{alter: func(o *tablet.ObjectResult) { o.Object, o.Bytes = put.Object, put.Bytes }}
	f := newFixture(t, x.install)
	f.put("k", nil)
	f.sameWith(sseC, "k", plain)
	info, err := f.Head(keyed(sseC), "b", "k", "")
	require.NoError(t, err)
	require.Equal(t, sumOf(checksum.CRC64NVME, plain), info.Checksum)
}

func TestLimitsCountPlaintext(t *testing.T) {
	for _, size := range []int{0, 1, tablet.MaxInline, tablet.MaxInline + 1, chain.MinCoded - 1, chain.MinCoded} {
		for _, announced := range []int{size, -1} {
			f := newFixture(t, withCoding(true), defaultSizes)
			b := newBody(large[:size])
			b.size = int64(announced)
			_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k", Meta: objects.Meta{Encryption: sseS3}}, b)
			require.NoError(t, err)
			f.same("k", large[:size])
			require.Equal(t, size > tablet.MaxInline, f.mem.Written() > 0, size)
			if size == chain.MinCoded {
				f.stored("k", ia, chain.DefaultCode)
			} else if size > tablet.MaxInline {
				f.stored("k", "", chain.Code{})
			}
			require.Empty(t, f.unconverted())
			u, err := f.Usage(ctx, "b")
			require.NoError(t, err)
			require.EqualValues(t, size, u.Bytes)
		}
	}
}

func TestBadBodiesLeaveNoEncryptedObject(t *testing.T) {
	f, cut := newFixture(t), errors.New("cut")
	for _, size := range []int{1, 500, tablet.PackageSize, tablet.PackageSize + 1, 300_000} {
		for name, spoil := range map[string]func(*body){
			"short": func(b *body) { b.size++ }, "long": func(b *body) { b.size-- },
			"cut": func(b *body) { b.cut = cut }, "digest": func(b *body) { b.end = cut },
		} {
			b := &lateReader{body: newBody(large[:size])}
			spoil(b.body)
			_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k", Meta: objects.Meta{Encryption: sseC}}, b)
			require.Error(t, err, name)
			require.Equal(t, name == "cut" || name == "digest", errors.Is(err, cut), name)
			require.Empty(t, f.mem.ChunkIDs(), name)
			require.Zero(t, f.HoldMemory(), name)
		}
	}
}

func TestPlaintextIsKeptUntilTheBodyReleasesIt(t *testing.T) {
	for _, budget := range []int64{2 * cluster.SmallFrame, 1 << 20, 1 << 30} {
		f := newFixture(t, longChunks, func(c *cluster.Config) { c.HoldBudget = budget })
		for _, size := range []int{len(fullPart), -1} {
			b := &lateReader{body: newBody(fullPart)}
			b.size = int64(size)
			_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k", Meta: objects.Meta{Encryption: sseS3}}, b)
			require.NoError(t, err)
			require.EqualValues(t, len(fullPart), b.checked)
			require.False(t, b.changed)
			f.same("k", fullPart)
			require.Zero(t, f.HoldMemory()+f.ReadMemory())
		}
	}
}

func TestAlteredRowsAndChunksAreDetected(t *testing.T) {
	const onePackage = tablet.PackageSize + tablet.PackageOverhead
	var x tap
	f := newFixture(t, x.install, func(c *cluster.Config) { c.ChunkSize = onePackage })
	second := slices.Concat(fullPart[1:], []byte{0})
	want := map[string][]byte{"one": large, "inline": large[:100], "parts": slices.Concat(fullPart, second)}
	f.putWith(sseKMS, "one", large)
	f.putWith(sseKMS, "inline", large[:100])
	f.putWith(sseKMS, "parts", fullPart, second)
	type row = tablet.ObjectResult
	for name, tc := range map[string]struct {
		key   string
		alter func(*row)
	}{
		"reordered packages": {"one", func(o *row) { slices.Reverse(o.Extents[3:5]) }},
		"last package cut": {"one", func(o *row) {
			o.Extents, o.Object.Size = o.Extents[:15], 15*tablet.PackageSize
			o.Object.Layout.Ciphertext.Size -= onePackage
		}},
		"package of another part": {"parts", func(o *row) { o.Resolved[0].Extents[1] = o.Resolved[1].Extents[1] }},
		"swapped parts": {"parts", func(o *row) {
			slices.Reverse(o.Resolved)
			o.Resolved[0].Part.Number, o.Resolved[1].Part.Number = 1, 2
		}},
		"part without key":   {"parts", func(o *row) { o.Resolved[0].Part.Layout.Ciphertext = nil }},
		"inline without key": {"inline", func(o *row) { o.Object.Layout.Ciphertext = nil }},
		"inline cut":         {"inline", func(o *row) { o.Bytes = o.Bytes[:3] }},
		"no envelope":        {"one", func(o *row) { o.Object.Meta.Envelope = nil }},
		"other context":      {"one", func(o *row) { o.Object.Meta.Envelope.Context = "" }},
	} {
		x.alter = tc.alter
		got, err := readWith(f, sseKMS, tc.key, 0, -1)
		require.Equal(t, objects.KindDamaged, objects.KindOf(err), "%s: %v", name, err)
		require.True(t, bytes.HasPrefix(want[tc.key], got), name)
	}
}

func TestKeyErrorsNameTheirCause(t *testing.T) {
	otherRoot := func(f *fixture) {
		f.mem.Keys = kms.New(kms.Config{Records: f, Roots: func() []kms.Root { return []kms.Root{kms.LocalRoot([32]byte{2})} }})
	}
	disable := func(f *fixture) {
		_, err := f.mem.Keys.SetDisabled(ctx, kms.Key{Account: sseKMS.Account, Name: "own"}, true)
		require.NoError(t, err)
	}
	own := objects.Encryption{Mode: objects.SSEKMS, KeyName: "own"}
	for _, tc := range []struct {
		stored, sent objects.Encryption
		event        func(*fixture)
		want         objects.Kind
	}{
		{sseC, unencrypted, nil, objects.KindKeyRequired},
		{sseC, otherC, nil, objects.KindWrongKey},
		{sseS3, sseC, nil, objects.KindKeyNotApplicable},
		{unencrypted, sseC, nil, objects.KindKeyNotApplicable},
		{sseS3, unencrypted, otherRoot, objects.KindKeyUnavailable},
		{sseKMS, unencrypted, func(f *fixture) { f.mem.Keys = nil }, objects.KindKeyUnavailable},
		{own, unencrypted, disable, objects.KindKeyDisabled},
	} {
		for _, size := range []int{0, 10, 200_000} {
			f := newFixture(t)
			f.kind(objects.KindKeyNotFound, f.CheckEncryption(ctx, "b", own))
			_, err := f.mem.Keys.Create(ctx, kms.Key{Account: sseKMS.Account, Name: "own"})
			require.NoError(t, err)
			f.putWith(tc.stored, "k", large[:size])
			u, err := f.CreateUpload(ctx, objects.CreateUpload{Bucket: "b", Key: "k", Meta: objects.Meta{Encryption: tc.stored}})
			require.NoError(t, err)
			if tc.event != nil {
				tc.event(f)
			}
			_, err = readWith(f, tc.sent, "k", 0, -1)
			f.kind(tc.want, err)
			_, err = f.Copy(ctx, copyOf("k", tc.sent, "twin", tc.stored))
			f.kind(tc.want, err)
			part := objects.PutPart{Bucket: "b", Key: "k", UploadID: u.ID, Number: 1}
			_, err = f.PutPart(keyed(tc.sent), part, newBody(nil))
			f.kind(tc.want, err)
			_, err = f.CopyPart(keyed(tc.stored), objects.CopyPart{PutPart: part, SourceBucket: "b", SourceKey: "k", SourceCustomerKey: tc.sent.CustomerKey, Length: -1})
			f.kind(tc.want, err)
			info, err := f.Head(ctx, "b", "k", "")
			require.NoError(t, err)
			require.Equal(t, tc.stored.Mode.HidesDigests(), info.Checksum.IsZero())
			require.Zero(t, f.MissingReads())
		}
	}
}

func TestEncryptionWaitsForTheUpgrade(t *testing.T) {
	f := newFixture(t, func(c *cluster.Config) { c.Feature = func() uint32 { return chain.FeatureEncryption - 1 } })
	f.put("k", nil)
	meta := objects.Meta{Encryption: sseC}
	_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k", Meta: meta}, newBody(nil))
	f.kind(objects.KindNeedsUpgrade, err)
	_, err = f.CreateUpload(ctx, objects.CreateUpload{Bucket: "b", Key: "k", Meta: meta})
	f.kind(objects.KindNeedsUpgrade, err)
	_, err = f.Copy(ctx, copyOf("k", unencrypted, "k", sseC))
	f.kind(objects.KindNeedsUpgrade, err)
	_, err = f.Encrypt(ctx, "b", "k", "", sseS3, unpaced)
	f.kind(objects.KindNeedsUpgrade, err)
}

func TestOnlyCopiesUnderTheSameKeyShareChunks(t *testing.T) {
	longtest.Skip(t)
	for _, from := range allModes {
		f := newFixture(t, longChunks)
		f.putWith(from, "k", fullPart, large[:5000])
		for _, to := range allModes {
			before := f.mem.Written()
			_, err := f.Copy(ctx, copyOf("k", from, "twin", to))
			require.NoError(t, err)
			require.Equal(t, from == to, f.mem.Written() == before)

			u, err := f.CreateUpload(ctx, objects.CreateUpload{Bucket: "b", Key: "part", Meta: objects.Meta{Encryption: to}})
			require.NoError(t, err)
			before = f.mem.Written()
			p, err := f.CopyPart(keyed(to), objects.CopyPart{
				PutPart:      objects.PutPart{Bucket: "b", Key: "part", UploadID: u.ID, Number: 7},
				SourceBucket: "b", SourceKey: "k", SourceCustomerKey: from.CustomerKey, Offset: int64(len(fullPart)), Length: 5000,
			})
			require.NoError(t, err)
			require.Equal(t, from == to, f.mem.Written() == before)
			_, err = f.complete("part", u.ID, []objects.CompletePart{{Number: 7, ETag: p.ETag}})
			require.NoError(t, err)
			f.sameWith(to, "twin", fullPart, large[:5000])
			f.sameWith(to, "part", large[:5000])
		}
	}
}

func TestRepeatedConditionalPutReturnsTheStoredETag(t *testing.T) {
	f := newFixture(t)
	q := objects.Put{Bucket: "b", Key: "k", Meta: objects.Meta{Encryption: sseKMS}, If: objects.Condition{IfNoneMatch: "*"}, Token: "t"}
	first, err := f.Put(ctx, q, newBody(large[:10]))
	require.NoError(t, err)
	second, err := f.Put(ctx, q, newBody(large[:10]))
	require.NoError(t, err)
	require.Equal(t, first, second)
}

func TestConversionAndRevivalNeedNoKey(t *testing.T) {
	var x tap
	f := newFixture(t, withCoding(false), x.install)
	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	f.putWith(sseC, "parts", fullPart, large)
	_, err := f.Copy(ctx, copyOf("parts", sseC, "twin", sseC))
	require.NoError(t, err)
	for _, key := range []string{"parts", "twin"} {
		f.setClass(key, ia)
		f.convertAll()
		f.stored(key, ia, chain.DefaultCode)
		f.mem.SetGroupDown(true)
		require.NoError(t, f.Revive(ctx, objects.Revive{Bucket: "b", Key: key}))
		f.mem.SetGroupDown(false)
		f.convertAll()
		f.sameWith(sseC, key, fullPart, large)
	}
	f.setClass("twin", standard)
	x.alter = func(o *tablet.ObjectResult) { slices.Reverse(o.Extents[:2]) }
	f.kind(objects.KindDamaged, f.convertDuring(func() {}))
}

func TestEncryptionInPlaceChangesNothingElse(t *testing.T) {
	f := newFixture(t, withCoding(true))
	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	require.NoError(t, f.SetBucketLock(ctx, "b", objects.BucketLock{Enabled: true, Mode: objects.Compliance, Days: 1}))
	for _, data := range [][][]byte{{nil}, {large[:10]}, {large[:5000]}, {large}, {fullPart, nil}, {fullPart, large[:10]}} {
		f.putWith(unencrypted, "k", data...)
		f.copyAs("k", "twin", "")
		for _, key := range []string{"k", "twin"} {
			want, err := f.Head(ctx, "b", key, "")
			require.NoError(t, err)
			parts := f.parts(key)
			f.encryptAll(key)
			got, err := f.Head(ctx, "b", key, "")
			require.NoError(t, err)
			want.Meta.Encryption = sseS3
			require.Equal(t, want, got)
			require.Equal(t, parts, f.parts(key))
			f.sameWith(sseS3, key, data...)
			_, err = f.Encrypt(ctx, "b", key, "", sseKMS, unpaced)
			require.ErrorIs(t, err, cluster.ErrEncrypted)
		}
	}
}

// Part rows are read after the object's row, and can have been encrypted in between.
func TestRequestsThatOverlapAnEncryptionGetPlaintext(t *testing.T) {
	for name, request := range map[string]func(*fixture){
		"read":   func(*fixture) {},
		"copy":   func(f *fixture) { f.copyAs("k", "k", "") },
		"revive": func(f *fixture) { require.NoError(t, f.Revive(ctx, objects.Revive{Bucket: "b", Key: "k"})) },
	} {
		t.Run(name, func(t *testing.T) {
			var x tap
			f := newFixture(t, longChunks, x.install)
			require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
			f.putParts("k", fullPart, large)
			x.alter = func(o *tablet.ObjectResult) {
				x.alter, o.Resolved = nil, nil // as for an object with many parts
				f.encryptAll("k")
			}
			request(f)
			f.sameWith(unencrypted, "k", fullPart, large)
		})
	}
}

func TestReaderContinuesInEncryptedBytes(t *testing.T) {
	f := newFixture(t)
	f.put("k", large)
	o, err := f.Get(ctx, "b", "k", "")
	require.NoError(t, err)
	defer o.Close()
	r, err := o.Range(ctx, 0, o.Info().Size)
	require.NoError(t, err)
	defer r.Close()
	old := f.mem.ChunkIDs()
	f.encryptAll("k")
	require.NoError(t, f.mem.Remove(ctx, 0, old))
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	require.True(t, bytes.Equal(large, got))
}
