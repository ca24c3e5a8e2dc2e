package objects_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/tags"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/console/objects"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/rig/process/harness"
)

// finish confirms an action, and asks for all its rounds.
func finish(b *consoletest.Browser, action string, fields ...string) consoletest.Page {
	p := b.Post(action, append(fields, "start", "", "confirmed", "")...)
	for strings.Contains(p.Body, `id="progress"`) {
		p = b.Post(action, hiddenFields(p)...)
	}
	return p
}

func (f fixture) read(key string) string { return f.root.Get(at("content", "key", key)).Body }

func (f fixture) namedKey() encrypt.ServerSide {
	_, err := adminapi.OpKMS.Call(f.t.Context(), f.Admin, adminapi.KMSRequest{Action: adminapi.KMSCreate, Name: "payroll"})
	require.NoError(f.t, err)
	key, err := encrypt.NewSSEKMS("payroll", nil)
	require.NoError(f.t, err)
	return key
}

func noise(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it cannot fail
	return string(b)
}

// writtenBytes counts the bytes in the data directories that are not zero, because stores allocate their files ahead.
func (f fixture) writtenBytes() (n int) {
	for _, dir := range f.Config.Dirs {
		require.NoError(f.t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			content, _ := os.ReadFile(path) // folders and files that have just been removed count as empty
			n += len(content) - bytes.Count(content, []byte{0})
			return nil
		}))
	}
	return n
}

func TestOddKeysAreMovedAndCopiedInRounds(t *testing.T) {
	objects.ShortenRounds(t)
	rest := append(numbered(40, func(i int) string { return fmt.Sprint(i) }), oddKeys...)
	f := start(t, false, append(numbered(len(rest), func(i int) string { return "d/" + rest[i] }), "c", "d", "dd", "e\n")...)
	require.NoError(t, f.S3.MakeBucket(t.Context(), "other", minio.MakeBucketOptions{}))
	selected := []string{"object", url.QueryEscape("e\n"), "folder", "d/", "object", "d/7", "object", "d", "object", "c", "to", "/new/"}
	require.Contains(t, finish(f.root, at("objects-copy"), append(selected, "to-bucket", "other")...).Body, "Copied 57 objects.")
	require.Equal(t, "d/7", f.root.Get("content?bucket=other&key=new/d/7").Body)
	require.Contains(t, finish(f.root, at("objects-move"), selected...).Body, "Moved 57 objects.")
	keys := f.keys(false)
	require.Len(t, keys, 58)
	require.Equal(t, "dd", keys[0])
	for _, key := range keys[1:] {
		require.Equal(t, key, "new/"+f.read(key))
	}
}

func TestAMoveThatCannotWorkChangesNothing(t *testing.T) {
	keys := []string{"a/a/a/x", "a/b", "k", "l"}
	f := start(t, false, keys...)
	for want, fields := range map[string][]string{
		"into itself: a/":             {"folder", "a/", "to", "a/a"},
		"into itself: a/a/":           {"object", "k", "folder", "a/a/", "to", "a/a/"},
		"one around it":               {"folder", "a/a/", "to", ""},
		"where it is now":             {"object", "k"},
		"cannot be empty":             {"object", "k", "name", ""},
		"cannot address":              {"object", "k", "to", "a/../b"},
		"not the name of a bucket":    {"object", "k", "to-bucket", "things/a"},
		"bucket does not exist":       {"object", "k", "to-bucket", "missing"},
		"too long":                    {"object", "k", "name", strings.Repeat("n", 1025)},
		"no longer exists":            {"object", "gone", "name", "n"},
		"another object of this name": {"object", "k", "name", "l"},
		"cannot be read":              {"object", "k", "name", "n", "progress", "{"},
	} {
		p := finish(f.root, at("objects-move"), fields...)
		require.Contains(t, p.Body, want)
		require.Equal(t, 4, p.Status/100, want)
	}
	ann := f.SignIn(t, f.AddUser(t, "ann", `{"Effect":"Allow","NotAction":"s3:DeleteObject","Resource":"*"}`))
	require.Contains(t, finish(ann, at("objects-rename"), "object", "k", "name", "n").Body, "You may not delete it")
	require.Equal(t, keys, f.keys(false))
	require.Equal(t, "l", f.read("l"))
}

func TestAMoveLeavesOldVersionsAndWhatItCannotRead(t *testing.T) {
	f := start(t, true, "d/k", "d/k")
	own, err := encrypt.NewSSEC([]byte(noise(32)))
	require.NoError(t, err)
	f.put("d/own", "x", minio.PutObjectOptions{ServerSideEncryption: own})
	require.Contains(t, f.root.Post(at("objects-rename"), "folder", "d/").Body, "Old versions stay under the old name")
	require.Contains(t, finish(f.root, at("objects-rename"), "folder", "d/", "name", "e/").Body, "d/own: It is encrypted with a key")
	require.Equal(t, []string{"d/own", "e/k"}, f.keys(false))
	require.Equal(t, []string{"d/k", "d/k", "d/k", "d/own", "e/k"}, f.keys(true))
}

func TestAnInterruptedMoveContinuesOnlyOverTrueCopies(t *testing.T) {
	f := start(t, false, "d/plain", "d/x-content", "d/x-metadata", "d/x-tags")
	encrypted := minio.PutObjectOptions{ServerSideEncryption: f.namedKey()}
	for _, key := range []string{"d/kms", "d/x-kms", "d/x-unencrypted"} {
		f.put(key, key, encrypted)
	}
	time.Sleep(2 * time.Millisecond)
	objects.AfterCopy(t, func(string) error { return errors.New("interrupted") })
	require.Contains(t, finish(f.root, at("objects-rename"), "folder", "d/", "name", "e").Body, "Renamed 0 objects, then stopped")
	require.Len(t, f.keys(false), 14)
	require.Contains(t, finish(f.root, at("objects-move"), "object", "e/plain", "to", "d").Body, "Nothing was moved", "a source is no copy of its copy")

	f.write("e/x-content", "D/X-CONTENT")
	f.write("e/x-unencrypted", "d/x-unencrypted")
	f.put("e/x-kms", "D/X-KMS", encrypted)
	f.put("e/x-metadata", "d/x-metadata", minio.PutObjectOptions{ContentType: "a/b"})
	f.put("e/x-tags", "d/x-tags", minio.PutObjectOptions{UserTags: map[string]string{"a": "b"}})
	require.Contains(t, f.root.Post(at("objects-rename"), "folder", "d/", "name", "e", "start", "").Body, "this continues it")
	require.Contains(t, finish(f.root, at("objects-rename"), "folder", "d/", "name", "e").Body, "That leaves 5 objects.")
	require.Equal(t, []string{"x-content", "x-kms", "x-metadata", "x-tags", "x-unencrypted"}, names(f.root.Get(at("objects", "prefix", "d/"))))
	require.Equal(t, []string{"d/kms", "d/plain", "D/X-CONTENT"}, []string{f.read("e/kms"), f.read("e/plain"), f.read("e/x-content")})
}

func TestASourceThatChangesAfterItsCopyStays(t *testing.T) {
	f := start(t, false, "d/content", "d/metadata", "d/same", "d/tags")
	tagged, err := tags.ParseObjectTags("a=b")
	require.NoError(t, err)
	objects.AfterCopy(t, func(key string) error {
		switch key {
		case "d/content":
			f.write(key, "D/CONTENT")
		case "d/metadata":
			f.put(key, key, minio.PutObjectOptions{ContentType: "a/b"})
		case "d/tags":
			return f.S3.PutObjectTagging(t.Context(), bucket, key, tagged, minio.PutObjectTaggingOptions{})
		}
		return nil
	})
	require.Contains(t, finish(f.root, at("objects-rename"), "folder", "d/", "name", "e").Body, "d/content: It has changed meanwhile")
	require.Equal(t, []string{"content", "metadata", "tags"}, names(f.root.Get(at("objects", "prefix", "d/"))))
}

func TestAWriteThatRacesWithTheDeletionSurvives(t *testing.T) {
	keys := numbered(100, func(i int) string { return fmt.Sprint("d/", i) })
	f := start(t, false, keys...)
	var writers sync.WaitGroup
	objects.AfterCopy(t, func(key string) error {
		writers.Go(func() { f.write(key, "newer") })
		return nil
	})
	finish(f.root, at("objects-rename"), "folder", "d/", "name", "e")
	writers.Wait()
	for _, key := range keys {
		require.Equal(t, "newer", f.read(key))
	}
}

func TestACopyInPartsNoticesChangesBetweenRounds(t *testing.T) {
	objects.ShortenRounds(t)
	objects.LimitCopies(t, 5<<20)
	f := start(t, false)
	for _, changed := range []string{"from", "to"} {
		f.write("from", noise(6<<20))
		round := f.root.Post(at("objects-rename"), "object", "from", "name", "to", "start", "")
		require.Regexp(t, `from: 5\S* MiB of 6`, round.Body)
		f.write(changed, "newer")
		require.Contains(t, finish(f.root, at("objects-rename"), hiddenFields(round)...).Body, "Nothing was renamed")
		require.Equal(t, "newer", f.read(changed))
		require.Contains(t, f.keys(false), "from")
		require.Empty(t, f.uploads())
	}
}

func TestCopiesShareBytesAndKeepAttributes(t *testing.T) {
	objects.ShortenRounds(t)
	const size = 11 << 20
	content := noise(size)
	for name, layout := range map[string]struct{ disks, copies int }{"replicated": {disks: 1, copies: 1}, "coded": {disks: 4, copies: 2}} {
		t.Run(name, func(t *testing.T) {
			if layout.disks > 1 {
				longtest.Skip(t)
			}
			f := startWith(t, func(c *config.Config) { c.Dirs = harness.Dirs(t.TempDir(), layout.disks) })
			modes := map[string]encrypt.ServerSide{"plain": nil, "s3": encrypt.NewSSE(), "kms": f.namedKey()}
			for key, mode := range modes {
				f.put("a/"+key, content, minio.PutObjectOptions{
					ServerSideEncryption: mode, PartSize: 5<<20 + 1000, ContentType: "a/b", CacheControl: "no-cache", WebsiteRedirectLocation: "/there",
					UserMetadata: map[string]string{"owner": "ann"}, UserTags: map[string]string{"a b": "c+d"},
				})
			}
			before := f.writtenBytes()
			require.InEpsilon(t, len(modes)*size*layout.copies, before, 0.1)

			require.Contains(t, finish(f.root, at("objects-copy"), "folder", "a/", "name", "whole").Body, "Copied 3 objects.")
			require.Less(t, f.writtenBytes()-before, size/5)
			objects.LimitCopies(t, 8<<20)
			require.Contains(t, finish(f.root, at("objects-copy"), "folder", "a/", "name", "b").Body, "Copied 3 objects.")
			require.Contains(t, finish(f.root, at("objects-rename"), "folder", "b/", "name", "parts").Body, "Renamed 3 objects.")
			require.Less(t, f.writtenBytes()-before, size/5)

			for _, key := range f.keys(false) {
				require.Equal(t, f.attributes("a/"+filepath.Base(key)), f.attributes(key), key)
				require.True(t, content == f.read(key), key)
			}
		})
	}
}

func (f fixture) attributes(key string) http.Header {
	info, err := f.S3.StatObject(f.t.Context(), bucket, key, minio.StatObjectOptions{})
	require.NoError(f.t, err)
	tagged, err := f.S3.GetObjectTagging(f.t.Context(), bucket, key, minio.GetObjectTaggingOptions{})
	require.NoError(f.t, err)
	info.Metadata.Set("Tags", tagged.String())
	return info.Metadata
}

func TestAMoveAbove5GiBSharesBytes(t *testing.T) {
	longtest.Skip(t)
	const partSize, parts = 65 << 20, 80
	f := startWith(t)
	f.put("part", noise(partSize), minio.PutObjectOptions{DisableMultipart: true})
	var sources []minio.CopySrcOptions
	for range parts {
		sources = append(sources, minio.CopySrcOptions{Bucket: bucket, Object: "part"})
	}
	source, err := f.S3.ComposeObject(t.Context(), minio.CopyDestOptions{Bucket: bucket, Object: "from"}, sources...)
	require.NoError(t, err)
	require.Contains(t, finish(f.root, at("objects-rename"), "object", "from", "name", "to").Body, "Renamed 1 object.")
	moved, err := f.S3.StatObject(t.Context(), bucket, "to", minio.StatObjectOptions{})
	require.NoError(t, err)
	require.Equal(t, source.ETag, moved.ETag)
	require.Equal(t, int64(partSize*parts), moved.Size)
	require.InEpsilon(t, partSize, f.writtenBytes(), 0.1)
}

func TestEmptyingReportsLockedVersions(t *testing.T) {
	f := start(t, true, oddKeys...)
	f.remove(oddKeys[0])
	f.leaveUpload("unfinished")
	f.put("held", "x", minio.PutObjectOptions{LegalHold: minio.LegalHoldEnabled, SendContentMd5: true})
	f.put("governed", "x", minio.PutObjectOptions{Mode: minio.Governance, RetainUntilDate: time.Now().Add(time.Hour), SendContentMd5: true})
	ann := f.SignIn(t, f.AddUser(t, "ann", `{"Effect":"Allow","NotAction":"s3:DeleteObjectVersion","Resource":"*"}`))
	require.Contains(t, ann.Post(at("empty"), "phrase", bucket).Body, "s3:DeleteObjectVersion")
	require.Contains(t, f.root.Post(at("empty"), "phrase", "thing").Body, "does not match")
	require.Contains(t, f.root.Post(at("objects-rename"), "object", "held", "name", "n", "start", "").Body, "legal holds stay with the versions")
	require.Contains(t, f.root.Get(at("empty")).Body, "with 17 versions")

	require.Regexp(t, `Deleted 15 versions.*governed: .*\nheld: .*\nThat leaves 2 versions`, f.root.Post(at("empty"), "phrase", bucket).Body)
	require.Empty(t, f.uploads())
	f.root.Post(at("empty"), "phrase", bucket, "bypass", "on")
	require.Equal(t, []string{"held"}, f.keys(true))
}

func TestDeletingAllVersionsUncoversNoLockedOne(t *testing.T) {
	for page, form := range map[string][]string{
		"empty":         {"phrase", bucket},
		"objects-purge": {"folder", "d/"},
	} {
		f := start(t, true, "d/a", "d/z", "d/z")
		held := minio.PutObjectOptions{LegalHold: minio.LegalHoldEnabled, SendContentMd5: true}
		for _, key := range []string{"d/fixed", "d/withdrawn"} {
			f.put(key, "old", held)
			f.write(key, "between")
			f.write(key, "new")
		}
		f.remove("d/withdrawn")

		require.Regexp(t, `(?s)Deleted 6 versions.*no older one takes its place.*That leaves 4 versions`, finish(f.root, at(page), form...).Body, page)
		require.Equal(t, []string{"d/fixed"}, f.keys(false), page)
		require.Equal(t, "new", f.read("d/fixed"), page)
	}
}

func TestAMoveReportsWhatWasWrittenBehindIt(t *testing.T) {
	f := start(t, false, "d/k")
	objects.AfterCopy(t, func(string) error {
		f.write("d/a", "late")
		return nil
	})
	require.Contains(t, finish(f.root, at("objects-rename"), "folder", "d/", "name", "e").Body, "New objects were written to d/")
	require.Equal(t, []string{"d/a", "e/k"}, f.keys(false))
}

func TestAMoveAsksBeforeAnotherRuleCanExpireItsObjects(t *testing.T) {
	f := startWith(t)
	for _, key := range []string{"k", "tmp/k", "d/logs/k"} {
		f.write(key, key)
	}
	rule := func(prefix, status string, e lifecycle.Expiration) lifecycle.Rule {
		return lifecycle.Rule{ID: prefix, Status: status, RuleFilter: lifecycle.Filter{Prefix: prefix}, Expiration: e}
	}
	date := lifecycle.ExpirationDate{Time: time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC)}
	require.NoError(t, f.S3.SetBucketLifecycle(t.Context(), bucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{
		rule("tmp/", "Enabled", lifecycle.Expiration{Days: 1}),
		rule("off/", "Disabled", lifecycle.Expiration{Days: 1}),
		rule("e/logs/", "Enabled", lifecycle.Expiration{Date: date}),
	}}))
	move := func(fields ...string) string {
		return f.root.Post(at("objects-move"), append(fields, "start", "")...).Body
	}
	require.Regexp(t, "“tmp/” deletes .* after 1 day", move("object", "k", "to", "tmp", "name", "n"))
	require.Contains(t, move("folder", "d/", "name", "e"), "from 2020-01-02 on")
	move("object", "tmp/k", "name", "l")
	move("object", "k", "to", "off")
	require.Equal(t, []string{"d/logs/k", "off/k", "tmp/l"}, f.keys(false))
}

func TestAMoveNeedsQuotaForOnlyOneCopyUnlessVersionsStay(t *testing.T) {
	for hasVersions, want := range map[bool]string{false: "Renamed 4 objects.", true: "Raise the quota"} {
		f := startWith(t)
		if hasVersions {
			require.NoError(t, f.S3.EnableVersioning(t.Context(), bucket))
		}
		for i := range 4 {
			f.write(fmt.Sprint("d/", i), noise(1<<20))
		}
		_, err := adminapi.OpQuotas.Call(t.Context(), f.Admin, adminapi.QuotasRequest{Action: adminapi.SetQuota, Bucket: bucket, Limit: 6 << 20})
		require.NoError(t, err)
		require.Contains(t, finish(f.root, at("objects-rename"), "folder", "d/", "name", "e").Body, want)
		require.Len(t, f.keys(false), 4)
	}
}
