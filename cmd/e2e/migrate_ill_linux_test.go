package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// illMinIO is a real MinIO whose drives a test can fill or take away.
type illMinIO struct {
	*foreignStore
	drives []string
}

// oldMinIO returns the program of a release from before April 2024.
func oldMinIO() string { return cmp.Or(os.Getenv("CATENA_E2E_OLD_MINIO"), "old-minio") }

// startIllMinIO starts the program on small drives in memory.
func startIllMinIO(t *testing.T, program string, drives int) *illMinIO {
	s := &illMinIO{foreignStore: newForeignStore(t, program)}
	needMounts(t)
	for i := range drives {
		dir := filepath.Join(s.dir, fmt.Sprint("drive", i))
		require.NoError(t, os.Mkdir(dir, 0o700))
		require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=256m"))
		t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // the test may have done it
		s.drives = append(s.drives, dir)
	}
	s.env = []string{"MINIO_UPDATE=off", "MINIO_CI_CD=1", "MINIO_BROWSER=off", "MINIO_ROOT_USER=" + s.access, "MINIO_ROOT_PASSWORD=" + s.secret}
	s.start("server --address " + s.addr + " " + strings.Join(s.drives, " "))
	s.poll(func() error {
		_, _, err := s.try("GET", "minio/admin/v3/groups", "", "")
		return err
	})
	return s
}

// fill takes the last byte of each drive, and waits until MinIO refuses writes.
func (s *illMinIO) fill(bucket string) {
	for _, dir := range s.drives {
		var stat syscall.Statfs_t
		require.NoError(s.t, syscall.Statfs(dir, &stat))
		ballast, err := os.Create(filepath.Join(dir, "ballast"))
		require.NoError(s.t, err)
		for size := int64(stat.Bavail) * int64(stat.Bsize); size > 0 && syscall.Fallocate(int(ballast.Fd()), 0, 0, size) != nil; {
			size -= 4096 // MinIO has just written something
		}
		require.NoError(s.t, ballast.Close())
	}
	s.poll(func() error {
		_, _, err := s.try("PUT", bucket+"/refused", "", noiseOf(1<<20))
		if err == nil || !strings.Contains(err.Error(), "StorageFull") {
			return fmt.Errorf("not full: %v", err)
		}
		return nil
	})
}

// lose replaces drives by files, which MinIO cannot format again.
func (s *illMinIO) lose(n int) {
	for _, dir := range s.drives[:n] {
		require.NoError(s.t, syscall.Unmount(dir, syscall.MNT_DETACH))
		require.NoError(s.t, os.Rename(dir, dir+".lost"))
		require.NoError(s.t, os.WriteFile(dir, nil, 0o600))
	}
	s.drives = s.drives[n:]
	s.poll(func() error {
		res, err := http.Get("http://" + s.addr + "/minio/health/cluster")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusServiceUnavailable {
			return fmt.Errorf("its health is %s", res.Status)
		}
		return nil
	})
}

func (s *illMinIO) dirFlags() string {
	return " --source-dir " + strings.Join(s.drives, " --source-dir ")
}

// randomKeys returns a tree in which a folder has more than a page of keys in neighbours that sort just before it. No key is a folder of another.
func randomKeys(seed uint64) (keys []string) {
	r := rand.New(rand.NewPCG(seed, 0))
	parent := []string{"", "up/", "up/per/"}[r.IntN(3)]
	for i := range 1100 + r.IntN(100) {
		keys = append(keys, fmt.Sprintf("%slogs%s%d", parent, []string{"-old/", ".", " x/y/", "-old/deep/"}[r.IntN(4)], i))
	}
	for i := range 950 + r.IntN(150) {
		keys = append(keys, fmt.Sprintf("%slogs/%s%d", parent, []string{"", "a/", "a-/", "a.b/c/"}[r.IntN(4)], i))
	}
	for i := range 100 {
		keys = append(keys, fmt.Sprintf("%s%d", []string{"a/", parent + "logs0", parent + "photos/", "z+%3A/"}[r.IntN(4)], i))
	}
	return append(keys, parent+"logs0", parent+"logs/a/")
}

func TestMigrateRandomTreesFromIllMinIO(t *testing.T) {
	for i, name := range []string{"healthy", "full", "degraded", "old", "old and full", "old and degraded"} {
		t.Run(name, func(t *testing.T) {
			program := "minio"
			if strings.Contains(name, "old") {
				program = oldMinIO()
			}
			isDegraded := strings.Contains(name, "degraded")
			s := startIllMinIO(t, program, map[bool]int{false: 1, true: 4}[isDegraded])
			m := s.rig()
			keys := randomKeys(uint64(i))
			s.put(t, "tree", "")
			s.putAll(t, "tree", keys)
			// Pages now end on null versions.
			require.NoError(t, s.sdk(t).EnableVersioning(t.Context(), "tree"))
			s.putAll(t, "tree", keys[:50])
			keys = append(keys, keys[:50]...)
			switch {
			case strings.Contains(name, "full"):
				s.fill("tree")
			case isDegraded:
				s.lose(2)
			}
			if name == "full" || name == "degraded" {
				require.Less(t, len(s.keysOf(t, "tree")), len(keys), "an ordinary listing must end early, or this test shows nothing")
			}

			if isDegraded {
				m.run(t, "FROM", 1, "lost too many drives", "stay closed")
			} else {
				m.run(t, "FROM", 0, "Checked:", "Not known:", "hides", switchOffAdvice)
			}
			m.requireKeys(t, "tree", keys)
			m.run(t, "finish"+s.dirFlags(), 0, switchOffAdvice, "hidden ones too")
		})
	}
}

// snapshot describes the files of the buckets on the drives.
func (s *illMinIO) snapshot(bucket string) (files []string) {
	for _, drive := range s.drives {
		require.NoError(s.t, filepath.Walk(filepath.Join(drive, bucket), func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				files = append(files, fmt.Sprint(path, info.Size(), info.ModTime()))
			}
			return err
		}))
	}
	return files
}

// fillHidden creates objects that MinIO serves but does not list, and returns their bodies by path and query.
func (s *illMinIO) fillHidden(bucket string) map[[2]string]string {
	t, hidden := s.t, map[[2]string]string{}
	put := func(key, body string, headers ...string) {
		id := s.put(t, bucket+"/"+key, body, headers...)
		hidden[[2]string{bucket + "/" + key, "versionId=" + cmp.Or(id, "null")}] = body
	}
	s.put(t, bucket, "")
	put("reports/unversioned", "before versioning")
	require.NoError(t, s.sdk(t).EnableVersioning(t.Context(), bucket))
	put("reports", "uploaded without the slash")
	s.do(t, "DELETE", bucket+"/reports", "", "")
	put("reports-old", "listed")
	put("reports/2026.pdf", "first", "X-Amz-Tagging", "k=v")
	put("reports/2026.pdf", noiseOf(300_000))
	put("reports/2026.pdf/deeper/still", "x")
	put("reports/deleted", "x")
	s.do(t, "DELETE", bucket+"/reports/deleted", "", "")
	return hidden
}

func TestMigrateHiddenKeysOfMinIO(t *testing.T) {
	for name, program := range map[string]string{"new": "minio", "old": oldMinIO()} {
		t.Run(name, func(t *testing.T) {
			s := startIllMinIO(t, program, 4)
			m := s.rig()
			hidden := s.fillHidden("docs")
			require.NotContains(t, s.keysOf(t, "docs"), "reports/2026.pdf")
			before := s.snapshot("docs")
			m.run(t, "FROM --dry-run", 0, "MinIO hides", "--source-dir")
			m.run(t, "FROM --source-dir "+t.TempDir(), 2, "not a drive of MinIO")
			m.catchUp(t, s.dirFlags())
			m.run(t, "finish", 0, "Everything has arrived", "hidden ones too")
			m.run(t, "verify --data", 0, "Both sides are the same.")
			require.Equal(t, before, s.snapshot("docs"))
			for at, want := range hidden {
				theirs, _ := s.do(t, "GET", at[0], at[1], "")
				ours, body := m.to.do(t, "GET", at[0], at[1], "")
				require.Equal(t, want, body, at)
				for _, header := range []string{"Etag", "Last-Modified", "X-Amz-Tagging-Count"} {
					require.Equal(t, theirs.Get(header), ours.Get(header), "%s of %s", header, at)
				}
			}
			_, newest := m.to.do(t, "GET", "docs/reports/2026.pdf", "", "")
			require.Len(t, newest, 300_000)
			_, _, err := m.to.try("GET", "docs/reports/deleted", "", "")
			require.ErrorContains(t, err, "NoSuchKey")

			// A later look at the directories still tells the truth about a bucket that was opened without them.
			m = newMoveRig(t, s.s3Side, serveKillable(t, harness.Options{}))
			require.NotContains(t, m.run(t, "FROM", 0, "whether MinIO hides"), "Everything has arrived")
			m.run(t, "finish"+s.dirFlags(), 1, "never arrived")
			m.run(t, "verify"+s.dirFlags(), 1, `"reports/2026.pdf"`)

			// A drive that lacks a listed key cannot vouch for the hidden ones.
			stale := t.TempDir()
			require.NoError(t, os.CopyFS(filepath.Join(stale, "docs/reports"), os.DirFS(filepath.Join(s.drives[0], "docs/reports"))))
			require.NoError(t, os.Mkdir(filepath.Join(stale, ".minio.sys"), 0o700))
			writeText(t, stale, ".minio.sys/format.json", readText(t, filepath.Join(s.drives[0], ".minio.sys/format.json")))
			m = newMoveRig(t, s.s3Side, serveKillable(t, harness.Options{}))
			m.run(t, "FROM --source-dir "+stale, 1, "lack keys that the source lists", "stay closed")

			// An object that has lost three of its four drives is named.
			for _, drive := range s.drives[1:] {
				require.NoError(t, os.RemoveAll(filepath.Join(drive, "docs/reports-old")))
			}
			m = newMoveRig(t, s.s3Side, serveKillable(t, harness.Options{}))
			m.run(t, "FROM"+s.dirFlags(), 1, `"reports-old"`, "stay closed")
		})
	}
}

// MinIO counts only once a minute, so the proxy supplies the counts.
func TestMigrateHeedsTheCountsOfMinIO(t *testing.T) {
	s := startIllMinIO(t, "minio", 1)
	m := s.rig()
	s.put(t, "bucket", "")
	s.putAll(t, "bucket", []string{"a", "b/c", "d", "e", "f"})
	count := func(counts map[string]int) {
		usage := map[string]any{}
		for name, n := range counts {
			usage[name] = map[string]int{"objectsCount": n}
		}
		text, err := json.Marshal(map[string]any{"lastUpdate": "2027-01-01T00:00:00Z", "bucketsUsageInfo": usage})
		require.NoError(t, err)
		m.inject(t, func(res *http.Response) {
			res.Header.Set("Server", "nginx")
			if strings.HasSuffix(res.Request.URL.Path, "datausageinfo") {
				editResponse(res, 200, func([]byte) []byte { return text })
			}
		})
	}
	count(map[string]int{"bucket": 6})
	m.run(t, "FROM", 1, "counts 1 object more than it lists", "stay closed")
	m.run(t, "verify", 1, "counts 1 object more")
	m.run(t, "verify"+s.dirFlags(), 0, "its directories have no more objects")

	// A deletion that MinIO has counted explains no later difference.
	s.startUpload(t, "bucket/keeps-it-closed")
	s.do(t, "DELETE", "bucket/f", "", "")
	count(map[string]int{"bucket": 4})
	m.run(t, "finish", 1, "removed 1 object")
	count(map[string]int{"bucket": 5})
	m.run(t, "finish", 1, "counts 1 object more")
	require.NoError(t, s.sdk(t).RemoveIncompleteUpload(t.Context(), "bucket", "keeps-it-closed"))

	count(map[string]int{"bucket": 4, "unlisted": 7})
	s.do(t, "DELETE", "bucket/e", "", "")
	require.NotContains(t, m.run(t, "finish", 0, "seen as many deletions", "folder by folder", "a bucket unlisted"), switchOffAdvice)

	m.heal()
	s.poll(func() error { // the real counts have the same form
		_, text, err := s.try("GET", "minio/admin/v3/datausageinfo", "", "")
		if err == nil && !strings.Contains(text, `"objectsCount":3`) {
			err = fmt.Errorf("not counted yet: %s", text)
		}
		return err
	})
	m.run(t, "finish", 0, "own count of objects agrees", "online and have space", "counts no other bucket", switchOffAdvice)
}

// This is the job that most users come for, on their worst day.
func TestMigrateFromAFullMinIOThatDies(t *testing.T) {
	s := startIllMinIO(t, "minio", 1)
	needClients(t, "aws", "restic")
	m := s.rig()
	store := newMCStore(t, s.addr, printedPair{s.access, s.secret})
	store.run("mc", "alias", "set", "s", store.url, s.access, s.secret)
	for line := range strings.Lines(`mb s/backups
		mb --with-versioning s/photos
		admin user add s restic restic-secret
		admin policy attach s readwrite --user restic
		admin user svcacct add s restic --access-key sync --secret-key sync-secret`) {
		store.mc(line)
	}
	apps := &minioApps{t: t, store: store}
	tree := t.TempDir()
	sync := func(from, to string) string {
		return apps.client("sync", "aws", "--endpoint-url", store.url, "s3", "sync", "--delete", "--no-progress", from, to)
	}
	apps.restic("init")
	apps.restic("backup", goSource(t, "net"))
	writeText(t, tree, "changed", "first")
	writeText(t, tree, "deleted", "x")
	sync(tree, "s3://photos/tree")
	writeText(t, tree, "changed", "the second")
	require.NoError(t, os.Remove(filepath.Join(tree, "deleted")))
	sync(tree, "s3://photos/tree")
	keys := randomKeys(7)
	s.putAll(t, "photos", keys)
	keys = append(keys, "tree/changed", "tree/changed", "tree/deleted", "tree/deleted")
	s.fill("photos")

	follower := m.start(t, "FROM --follow")
	follower.await(t, "caught up")
	s.kill()
	m.proxy.Close()
	m.run(t, "finish --retry-for 100ms", 1, "--without-source")
	m.run(t, "finish --without-source", 2, "LAST COMPLETE PASS", " ago", "--yes")
	m.requireClosed(t, "backups")
	m.run(t, "finish --without-source --yes", 0, "bucket backups is open", "bucket photos is open")
	follower.wait(t, 1, "opened without the source")
	m.requireKeys(t, "photos", keys)

	// Catena takes MinIO's address, and the clients change nothing.
	options := m.srv.Options
	m.srv.Kill()
	options.S3 = s.addr
	serveKillable(t, options)
	apps.restic("check", "--read-data")
	apps.restic("backup", goSource(t, "fmt"))
	require.Contains(t, apps.restic("snapshots"), "2 snapshots")
	apps.restic("check", "--read-data")
	require.Empty(t, strings.TrimSpace(sync(tree, "s3://photos/tree")), "nothing differs")
	writeText(t, tree, "new", "written at Catena")
	require.Contains(t, sync(tree, "s3://photos/tree"), "upload:")
	restored := t.TempDir()
	sync("s3://photos/tree", restored)
	sameTree(t, tree, restored)
}
