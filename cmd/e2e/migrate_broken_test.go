package e2e

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

func numberedKeys(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("%s%05d", prefix, i))
	}
	return keys
}

func (s s3Side) deleteAll(t *testing.T, bucket string, keys []string) {
	for _, key := range keys {
		s.do(t, "DELETE", bucket+"/"+key, "", "")
	}
}

func TestMigrateKeepsWhatTheSourceHasLost(t *testing.T) {
	needGate(t)
	m := betweenCatenas(t)
	keys := append(numberedKeys("data/", 20), "config")
	const policy = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::repo/*"}]}`
	m.from.put(t, "repo", "")
	m.from.do(t, "PUT", "repo", "policy=", policy)
	m.from.putAll(t, "repo", keys)
	m.catchUp(t, "")
	want := m.to.describe(t, "repo", true)
	requireKept := func() {
		t.Helper()
		require.Equal(t, want, m.to.describe(t, "repo", true))
		m.to.do(t, "GET", "repo", "policy=", "")
		m.requireClosed(t, "repo")
		m.run(t, "status", 0, "21 of 21 objects")
	}

	// Most objects are missing, and one is replaced.
	m.from.deleteAll(t, "repo", keys[5:])
	m.from.put(t, "repo/config", "of a new repository")
	m.run(t, "finish --accept-leftovers", 1, "no longer lists 15 of the 21 objects", "--accept-removals", "--without-source")
	requireKept()

	// The bucket is gone.
	m.from.deleteAll(t, "repo", keys)
	m.from.do(t, "DELETE", "repo", "", "")
	require.Regexp(t, `repo +0 objects \(0B\) +21 objects`, m.run(t, "finish", 1, "no longer has it"))
	requireKept()

	// A script has created it again.
	m.from.put(t, "repo", "")
	m.from.put(t, "repo/config", "of a new repository")
	m.from.put(t, "repo/keys/new", "x")
	follower := m.start(t, "FROM --follow")
	follower.await(t, "no longer lists 20 of the 21 objects")
	requireKept()

	m.from.secret = ""
	m.run(t, "finish --without-source", 2, "21 objects", " ago, at ", "--yes")
	requireKept()
	require.NotContains(t, m.run(t, "finish --without-source --yes", 0, "not compared with the source"), switchOffAdvice)
	follower.wait(t, 1, "opened without the source")
	require.Equal(t, want, m.to.describe(t, "repo", true))
	m.to.put(t, "repo/new", "x")
	m.run(t, "status", 0, "opened without the source", "here has 22 objects")
	m.run(t, "finish --without-source --yes", 1, "no such migration is unfinished")
}

// Both kinds of listing lack the same object, so only the source's count shows it.
func TestMigrateHeedsTheCountOfCatena(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.put(t, "bucket", "")
	m.from.putAll(t, "bucket", []string{"listed", "unlisted"})
	m.inject(t, func(res *http.Response) {
		if isVersionPage(res) || res.Request.URL.Query().Has("list-type") {
			editResponse(res, 200, func(b []byte) []byte {
				return regexp.MustCompile(`<(Version|Contents)><Key>unlisted</Key>.*</(Version|Contents)>`).ReplaceAll(b, nil)
			})
		}
	})
	m.run(t, "FROM", 1, "counts 1 object more than it lists", "stay closed")
	m.heal()
	m.run(t, "finish", 0, "own count of objects agrees", "Everything has arrived")
	m.requireSame(t, "bucket")
}

func TestMigrateTellsANewBucketFromANewObject(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.put(t, "state", "")
	m.from.put(t, "state/first", "x")
	m.catchUp(t, "")
	m.from.put(t, "state/db", "real data")
	m.from.deleteAll(t, "state", []string{"first"})
	m.catchUp(t, "")
	m.requireSame(t, "state")

	m.from.deleteAll(t, "state", []string{"db"})
	m.from.do(t, "DELETE", "state", "", "")
	m.from.put(t, "state", "")
	m.from.put(t, "state/db", "seed")
	m.run(t, "finish", 1, "has created the bucket again")
	_, body := m.to.do(t, "GET", "state/db", "", "")
	require.Equal(t, "real data", body)
}

func TestMigrateAcceptsRemovalsOnce(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	keys := numberedKeys("k", 40)
	m.from.put(t, "bucket", "")
	m.from.putAll(t, "bucket", keys)
	m.catchUp(t, "")
	m.from.deleteAll(t, "bucket", keys[15:])
	follower := m.start(t, "FROM --follow --accept-removals")
	follower.await(t, "caught up")
	m.requireKeys(t, "bucket", keys[:15])
	m.inject(t, func(res *http.Response) { // the source loses everything at once
		if isVersionPage(res) {
			editResponse(res, 200, func(b []byte) []byte { return regexp.MustCompile(`<Version>.*</Version>`).ReplaceAll(b, nil) })
		} else if strings.HasPrefix(res.Request.URL.Path, "/bucket/k") {
			failResponse(res, 404, "NoSuchKey")
		}
	})
	follower.await(t, "no longer lists 15 of the 15 objects")
	follower.kill(t)
	m.requireKeys(t, "bucket", keys[:15])
}

// A pass holds back only 10,000 keys.
func TestMigrateFollowsVeryManyOverwrites(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	keys := numberedKeys("k", 10_100)
	m.from.put(t, "bucket", "")
	m.from.putAll(t, "bucket", keys)
	m.catchUp(t, "")
	m.from.putAll(t, "bucket", keys[1:])
	m.from.deleteAll(t, "bucket", keys[len(keys)-10:])
	m.run(t, "finish", 0, switchOffAdvice)
	m.run(t, "verify", 0)
	m.requireKeys(t, "bucket", keys[:len(keys)-10])
}

func TestMigrateWithoutSourceBeforeAnyCompletePass(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.put(t, "bucket", "")
	m.from.putAll(t, "bucket", []string{"arrives", "fails"})
	m.inject(t, func(res *http.Response) {
		if strings.HasSuffix(res.Request.URL.Path, "fails") {
			failResponse(res, 500, "InternalError")
		}
	})
	m.run(t, "FROM --retry-for 10ms", 1, `"fails"`)
	m.run(t, "finish --without-source --yes", 0, "No pass has copied all of bucket", `"fails"`)
	m.to.put(t, "bucket/new", "x")
	m.heal()
	m.run(t, "finish", 1, `"fails"`)
	m.run(t, "verify", 1, `"fails": it is missing here`)
}

// The proxy imitates what other stores do to objects.
func TestMigrateOddObjectsOfOtherStores(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	fmt.Fprint(w, strings.Repeat("unpacked ", 100), noiseOf(1000))
	require.NoError(t, w.Close())
	m.from.put(t, "bucket", "")
	m.from.put(t, "bucket/packed", packed.String(), "Content-Encoding", "gzip")
	m.from.put(t, "bucket/plain", "a proxy would pack this")
	m.from.put(t, "bucket/cold", "archived")
	imitate := func(isArchived bool) {
		m.inject(t, func(res *http.Response) {
			acceptsGzip := strings.Contains(res.Request.Header.Get("Accept-Encoding"), "gzip")
			switch path := res.Request.URL.Path; {
			case isVersionPage(res):
				editResponse(res, 200, func(b []byte) []byte {
					return regexp.MustCompile(`(<Key>cold</Key>.*?<StorageClass>)\w+`).ReplaceAll(b, []byte("${1}DEEP_ARCHIVE"))
				})
			case !isObjectRead(res):
			case path == "/bucket/cold" && isArchived:
				failResponse(res, 403, "InvalidObjectState")
			case path == "/bucket/packed" && acceptsGzip:
				cutResponse(res, 600)
			case path == "/bucket/packed", acceptsGzip:
				res.Header.Del("Content-Encoding")
				res.Header.Set("Etag", "W/"+res.Header.Get("Etag"))
				editResponse(res, 200, func([]byte) []byte { return []byte("transcoded") })
			}
		})
	}
	imitate(true)
	m.run(t, "FROM --dry-run", 1, `"cold": it is archived in the storage class "DEEP_ARCHIVE"`)
	require.NotContains(t, m.run(t, "FROM", 1, `"cold": it is archived`), `"packed"`)
	imitate(false)
	m.run(t, "finish", 0, switchOffAdvice)
	m.run(t, "verify --data", 0)
	m.requireSame(t, "bucket")
}
