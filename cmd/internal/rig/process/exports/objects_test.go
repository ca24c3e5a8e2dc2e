package exports

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/export/folder"
	"catena/cmd/internal/node/export/stopped"
	"catena/cmd/internal/rig/process/release"
)

const mib = 1 << 20

// putSizes stores an object in each layout.
func (h *host) putSizes(prefix string, opts minio.PutObjectOptions) {
	h.put(prefix+"empty", 0, opts)
	h.put(prefix+"tiny", 100, opts)
	h.put(prefix+"small", 20_000, opts)
	h.put(prefix+"chunk", mib+300_001, opts)
	opts.PartSize = 5 * mib
	h.put(prefix+"parts", 5*mib+1000, opts)
}

func TestObjectsOfAKilledServer(t *testing.T) {
	h := newHost(t, 3)
	h.opts.TLS = true
	h.start("plain", "secret", "history", "nothing")
	ctx, dirs := t.Context(), h.opts.Dirs
	h.putSizes("plain/a/", plain)
	h.put("plain/composite", 5*mib+70_000, minio.PutObjectOptions{PartSize: 5 * mib, Checksum: minio.ChecksumSHA256})
	h.put("plain/described", 10, minio.PutObjectOptions{ContentType: "text/x", UserMetadata: map[string]string{"who": "me"}, UserTags: map[string]string{"k": "v"}})
	_, err := h.s3.CopyObject(ctx, minio.CopyDestOptions{Bucket: "plain", Object: "copy"}, minio.CopySrcOptions{Bucket: "plain", Object: "a/parts"})
	require.NoError(t, err)
	h.stored["plain/copy"] = h.stored["plain/a/parts"]
	for _, key := range []string{"a", "b/../up", "/lead", "x//y", "full/", strings.Repeat("long", 200), "new\nline", "100%: ü?"} {
		h.put("plain/"+key, 50, plain)
	}
	h.put("plain/marker/", 0, plain)
	h.put("plain/deleted", 10, plain)
	h.remove("plain/deleted")

	customerKey := bytes.Repeat([]byte{7}, 32)
	ssec, err := encrypt.NewSSEC(customerKey)
	require.NoError(t, err)
	kms, err := encrypt.NewSSEKMS("", nil)
	require.NoError(t, err)
	for name, sse := range map[string]encrypt.ServerSide{"s3": encrypt.NewSSE(), "kms": kms, "c": ssec} {
		h.putSizes("secret/"+name+"/", minio.PutObjectOptions{ServerSideEncryption: sse})
	}
	withKey := []string{"--sse-c-key-file", writeFile(t, make([]byte, 32)), "--sse-c-key-file", writeFile(t, []byte(base64.StdEncoding.EncodeToString(customerKey)+"\n"))}

	h.put("history/doc.txt", 11, plain)
	older := map[string][]byte{"null": h.stored["history/doc.txt"]}
	require.NoError(t, h.s3.EnableVersioning(ctx, "history"))
	for _, name := range []string{"history/doc.txt", "history/gone"} {
		id := h.put(name, 100_000, plain).VersionID
		older[id] = h.stored[name]
	}
	h.put("history/doc.txt", 12, plain)
	h.remove("history/gone")

	running := exportNew(t, dirs...)
	require.Equal(t, 1, running.code)
	require.Contains(t, running.output, "is in use")
	h.kill()
	before := readTree(t, dirs[0])

	t.Run("all directories", func(t *testing.T) {
		r := exportNew(t, append(withKey, dirs...)...).require(0, h.stored)
		t.Log(r.output)
		require.Empty(t, r.gaps)
		require.Contains(t, r.output, "Nothing that was selected is missing.")
		require.DirExists(t, filepath.Join(r.folder, "nothing"))
		require.Equal(t, "plain/a/tiny", r.latest("plain/a/tiny").Path, "a directory keeps its name")
		require.EqualValues(t, 6, r.summary.Renamed)
		e := r.latest("plain/described")
		require.Equal(t, []string{"text/x", "me", "v"}, []string{e.Headers["Content-Type"], e.User["who"], e.Tags["k"]})
		info, err := os.Stat(filepath.Join(r.folder, e.Path))
		require.NoError(t, err)
		require.True(t, info.ModTime().Equal(e.Modified))
		require.Regexp(t, `^SHA256:.*-2$`, r.latest("plain/composite").Verified)
		require.NotEmpty(t, r.latest("secret/kms/parts").Verified)
	})
	t.Run("one directory, and then the key", func(t *testing.T) {
		r := exportNew(t, dirs[0], filepath.Join(t.TempDir(), "dead")).require(1, without(h.stored, "secret/c/"))
		t.Log(r.output)
		r.requireGap(stopped.Unconfirmed)
		require.Contains(t, r.output, dirs[2])
		require.Contains(t, r.output, "NOT USED")
		require.EqualValues(t, stopped.NoCustomerKey, r.latest("secret/c/tiny").Cause)
		again := exportTo(t, r.folder, append(withKey, dirs[0])...).require(0, h.stored)
		require.Equal(t, r.summary.Exported, again.summary.Resumed)
		require.Contains(t, again.output, "MAY NOT BE THE NEWEST")
	})
	t.Run("selection and versions", func(t *testing.T) {
		r := exportNew(t, "--bucket", "secret", "--prefix", "s3/", dirs[1]).require(0, without(h.stored, "plain", "history", "secret/c", "secret/kms"))
		r = exportTo(t, r.folder, "--bucket", "history", "--versions", dirs[1]).require(0, without(h.stored, "plain", "secret/c", "secret/kms"))
		require.Equal(t, folder.DeleteMarker, r.latest("history/gone").Status)
		got := map[string][]byte{}
		for _, e := range r.entries {
			if !e.IsLatest {
				got[e.VersionID] = r.read(e)
			}
		}
		require.Equal(t, digests(older), digests(got))
		typo := exportTo(t, r.folder, "--bucket", "typo", dirs[1])
		require.Contains(t, typo.output, `no bucket "typo": they have history, nothing, plain, secret`)
		require.Equal(t, r.entries, typo.entries, "a run that does not begin keeps the manifest")
	})
	t.Run("damage", func(t *testing.T) {
		a, b := copyDir(t, dirs[0]), copyDir(t, dirs[1])
		chunk, want := h.stored["plain/a/chunk"], without(h.stored, "secret", "history")
		damage(t, a, chunk[100:132])
		damage(t, b, chunk[200_000:200_032])
		damage(t, a, h.stored["plain/a/small"][:32])
		require.NoError(t, os.RemoveAll(filepath.Join(b, "store", "rows")))
		exportNew(t, "--bucket", "plain", a, b).require(0, want)
		r := exportNew(t, "--bucket", "plain", b).require(1, without(want, "plain/a/chunk"))
		t.Log(r.output)
		require.EqualValues(t, stopped.DataDamaged, r.latest("plain/a/chunk").Cause)

		damage(t, b, []byte("text/x")) // now the entry of one object is in neither the log nor the rows
		exportNew(t, "--bucket", "plain", b).require(1, without(want, "plain/a/chunk", "plain/described")).requireGap(stopped.Missing)
		exportNew(t, "--bucket", "plain", b, a).require(0, want)
	})
	t.Run("folder in a directory", func(t *testing.T) {
		require.Contains(t, exportTo(t, filepath.Join(dirs[0], "x", "y"), dirs...).output, "is in the data directory")
	})
	require.Equal(t, before, readTree(t, dirs[0]))
}

func TestShardsAreDecoded(t *testing.T) {
	h := newHost(t, 4, "--coded=2+2")
	h.start("bucket")
	h.await("a coding group", func(st adminapi.Status) bool {
		return st.Coding != nil && st.Coding.Groups > 0 && len(st.Coding.Unwritable) == 0
	})
	h.putSizes("bucket/", plain)
	h.put("bucket/secret", 3*mib+5, minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	h.kill()
	dirs := h.opts.Dirs
	for _, pair := range [][]string{dirs[:2], dirs[2:], {dirs[0], dirs[3]}} {
		exportNew(t, pair...).require(0, h.stored)
	}
	withIndex := 0
	for _, dir := range dirs {
		r := exportNew(t, dir)
		require.Equal(t, 1, r.code, r.output)
		require.NoFileExists(t, filepath.Join(r.folder, "bucket", "secret"))
		if !strings.Contains(r.output, "no directory has their index") {
			require.EqualValues(t, stopped.DataAbsent, r.latest("bucket/secret").Cause)
			withIndex++
		}
	}
	require.GreaterOrEqual(t, withIndex, 2, "the bucket's tablet and the system tablet each lack only one directory")
}

func TestOutsideRootKey(t *testing.T) {
	keyFile := writeFile(t, []byte(base64.StdEncoding.EncodeToString([]byte("0123456789abcdefghijklmnopqrstuv"))))
	h := newHost(t, 1, "--kms-key-file", keyFile)
	h.start("bucket")
	h.put("bucket/plain", 10, plain)
	h.put("bucket/secret", 200_000, minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	h.kill()
	r := exportNew(t, h.opts.Dirs...).require(1, without(h.stored, "bucket/secret"))
	t.Log(r.output)
	require.EqualValues(t, stopped.NoKey, r.latest("bucket/secret").Cause)
	exportTo(t, r.folder, "--kms-key-file", keyFile, h.opts.Dirs[0]).require(0, h.stored)

	other := newHost(t, 1)
	other.start()
	other.kill()
	require.Contains(t, exportNew(t, h.opts.Dirs[0], other.opts.Dirs[0]).output, "belong to different clusters")
}

func TestDirectoriesOfReleases(t *testing.T) {
	longtest.Skip(t)
	for _, old := range release.All {
		t.Run(old.Number, func(t *testing.T) {
			h := newHost(t, 1)
			var err error
			h.opts.OmitStateDir = old.Level == 0
			h.opts.Binary, err = old.Binary(t.Context())
			require.NoError(t, err)
			h.start("bucket")
			h.putSizes("bucket/", plain)
			h.put("bucket/manifest", 16*5*mib+1, minio.PutObjectOptions{PartSize: 5 * mib}) // its row cannot list 17 parts
			h.kill()
			id := exportNew(t, h.opts.Dirs...).require(0, h.stored).entries[0].BucketID.String()
			if old.Level < chain.FeatureRecovery {
				r := exportNew(t, "--bucket", id, "--prefix", "tiny", withoutSystemTablet(t, h.opts.Dirs[0]))
				r.require(0, map[string][]byte{id + "/tiny": h.stored["bucket/tiny"]})
			}
		})
	}
}
