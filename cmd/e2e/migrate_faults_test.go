package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

func isVersionPage(res *http.Response) bool {
	query := res.Request.URL.Query()
	return query.Has("versions") && query.Get("max-keys") != "1"
}

func failResponse(res *http.Response, status int, code string) {
	editResponse(res, status, func([]byte) []byte { return []byte("<Error><Code>" + code + "</Code></Error>") })
}

// cutResponse ends the connection after n bytes of the body.
func cutResponse(res *http.Response, n int64) {
	res.Body = struct {
		io.Reader
		io.Closer
	}{io.LimitReader(res.Body, n), res.Body}
}

func TestMigrateSurvivesBadListings(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.fillHistory(t, "bucket")
	m.from.put(t, "bucket/last", "x")
	m.catchUp(t, "")
	for name, c := range map[string]struct {
		status               int
		pattern, replacement string
	}{
		"failed":          {500, `.+`, ""},
		"denied":          {403, `.+`, ""},
		"no bucket":       {404, `.+`, "<Error><Code>NoSuchBucket</Code></Error>"},
		"no body":         {200, `.+`, ""},
		"other document":  {200, `.+`, "<html></html>"},
		"cut":             {200, `<DeleteMarker>.*`, ""},
		"empty":           {200, `<Version>.*</Version>`, ""},
		"without markers": {200, `<DeleteMarker>.*?</DeleteMarker>`, ""},
		"ends early":      {200, `(.*)<Version>.*</Version>`, "$1"},
		"no next page":    {200, `<IsTruncated>false`, "<IsTruncated>true"},
		"unordered":       {200, `(<Version>.*)(<Version>.*</Version>)`, "$2$1"},
	} {
		t.Run(name, func(t *testing.T) {
			m.inject(t, func(res *http.Response) {
				if isVersionPage(res) {
					editResponse(res, c.status, func(b []byte) []byte {
						return regexp.MustCompile("(?s)"+c.pattern).ReplaceAll(b, []byte(c.replacement))
					})
				}
			})
			m.run(t, "finish --retry-for 100ms", 1)
			m.requireSame(t, "bucket")
			m.requireClosed(t, "bucket")
		})
	}
	m.from.put(t, "bucket/new", "never listed")
	m.inject(t, func(res *http.Response) {
		if isVersionPage(res) {
			editResponse(res, 200, func(b []byte) []byte {
				return regexp.MustCompile(`(.*)<Version>.*</Version>`).ReplaceAll(b, []byte("$1"))
			})
		}
	})
	m.run(t, "finish", 1, "two listings")
	m.heal()
	m.run(t, "finish", 0, switchOffAdvice)
	m.requireSame(t, "bucket")
}

func TestMigrateSurvivesThrottlingAndCuts(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.fillAwkward(t, "bucket")
	var requests atomic.Int64
	m.inject(t, func(res *http.Response) {
		switch n := requests.Add(1); {
		case n%7 == 0:
			failResponse(res, 503, "SlowDown")
		case n%11 == 0:
			failResponse(res, 429, "TooManyRequests")
		case isObjectRead(res):
			cutResponse(res, res.ContentLength/2+5)
		}
	})
	m.run(t, "FROM", 0, switchOffAdvice)
	m.requireSame(t, "bucket")
}

// The damaged version is the oldest of its key. Once it is readable, it must go below the locked ones.
func TestMigrateRejectsWrongBytes(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.fillHistory(t, "bucket")
	m.from.putParts(t, "bucket/parts")
	m.from.put(t, "bucket/failing", "x")
	damage := func(res *http.Response) {
		res.Header.Del("X-Amz-Checksum-Crc64nvme") // leaves the ETag as the only check
		res.Header.Del("X-Amz-Checksum-Crc32")
		if isObjectRead(res) && strings.HasSuffix(res.Request.URL.Path, "failing") {
			failResponse(res, 500, "InternalError")
		} else if isObjectRead(res) {
			editResponse(res, res.StatusCode, func(b []byte) []byte { return bytes.Replace(b, []byte("1"), []byte("?"), 1) })
		}
	}
	m.inject(t, damage)
	m.run(t, "FROM --retry-for 100ms", 1, `"key", version`, `"parts"`, "do not match", `"failing"`)
	require.Len(t, m.to.describe(t, "bucket", true), 5)
	m.heal()
	m.run(t, "FROM", 0, switchOffAdvice)
	m.requireSame(t, "bucket")
	m.inject(t, damage)
	m.run(t, "verify", 0)
	m.run(t, "verify --data --retry-for 100ms", 1, "its bytes differ")
}

func TestMigrateWhileObjectsChange(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.put(t, "bucket", "")
	m.from.put(t, "bucket/key", noiseOf(1000))
	overwrite := func() {
		_, _, err := m.from.try("PUT", "bucket/key", "", noiseOf(1000))
		assert.NoError(t, err)
	}
	m.inject(t, func(res *http.Response) {
		res.Header.Del("X-Amz-Checksum-Crc64nvme")
		if isObjectRead(res) && res.StatusCode == 200 {
			overwrite()
			cutResponse(res, 500)
		}
	})
	c := m.start(t, "FROM --ignore-etags")
	c.await(t, "keeps changing")
	c.kill(t)
	require.Empty(t, m.to.describe(t, "bucket", true), "halves of two objects were joined")

	m.inject(t, func(res *http.Response) {
		if isObjectRead(res) {
			overwrite()
		}
	})
	m.run(t, "finish --accept-leftovers", 1, "still changing")
	m.requireClosed(t, "bucket")
	m.heal()
	m.run(t, "finish", 0, switchOffAdvice)
	m.requireSame(t, "bucket")
}

func TestMigrateSurvivesKills(t *testing.T) {
	longtest.Skip(t)
	origin := serveKillable(t, harness.Options{})
	m := newMoveRig(t, sideOf(origin), serveKillable(t, harness.Options{}))
	m.from.fillHistory(t, "bucket")
	m.from.putParts(t, "bucket/0-parts")
	for i := range 300 {
		m.from.put(t, fmt.Sprint("bucket/", i%30), noiseOf(i*400))
	}
	// Each read needs a permit, so that every kill finds work in flight.
	permits := make(chan struct{})
	m.inject(t, func(res *http.Response) {
		if isObjectRead(res) {
			select {
			case <-permits:
			case <-res.Request.Context().Done():
			}
		}
	})
	c := m.start(t, "FROM")
	for round := range 6 {
		for range 30 {
			select {
			case permits <- struct{}{}:
			case <-time.After(time.Minute):
				t.Fatalf("no progress in round %d\n%s", round, c.out)
			}
		}
		switch round % 3 {
		case 0:
			c.kill(t)
			c = m.start(t, "FROM")
		case 1:
			m.srv.Kill()
			m.srv = serveKillable(t, m.srv.Options)
		case 2:
			origin.Kill()
			origin = serveKillable(t, origin.Options)
		}
	}
	close(permits)
	c.wait(t, 0, switchOffAdvice)
	m.requireSame(t, "bucket")
	_, uploads := m.to.do(t, "GET", "bucket", "uploads=", "")
	require.NotContains(t, uploads, "<Upload>")
}
