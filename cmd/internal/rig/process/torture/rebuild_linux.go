package torture

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

// minRebuildRatio is the goal for a rebuild's speed, relative to that of a plain copy.
const minRebuildRatio = 0.5

// measureRebuild compares the rebuild of a lost store without load with a plain copy of as many bytes between the remaining disks.
func (c *change) measureRebuild(ctx context.Context) error {
	st, _, err := c.observe(ctx)
	if err != nil {
		return err
	}
	var bytes int64
	for _, s := range st.Stores {
		if c.victim.Has(s.ID) && s.Space != nil {
			bytes += s.Space.ChunkBytes
		}
	}
	if bytes == 0 {
		return fmt.Errorf("%w: %s has no chunk", harness.ErrNotFired, c.victim.Name)
	}
	if err := c.loseHost(ctx); err != nil {
		return err
	}
	c.began = time.Now()
	if err := c.removeVictim(ctx); err != nil {
		return err
	}
	course, err := c.follow(ctx, func(*adminapi.Status) bool { return true })
	if err != nil {
		return err
	}
	var dirs []string
	for _, n := range c.cluster.Select((*harness.Node).HasStore) {
		dirs = append(dirs, n.Disks[0].Mount)
	}
	plain, err := timePlainCopy(dirs, bytes)
	if err != nil {
		return fmt.Errorf("torture: plain copy: %w", err)
	}
	// The repair ended between two statuses. The later one counts.
	took, mib := course.redundant.Add(observeEvery).Sub(c.began), float64(bytes)/(1<<20)
	ratio := plain.Seconds() / took.Seconds()
	c.figures["bytes"], c.figures["rebuild_ms"], c.figures["plain_copy_ms"] = bytes, took.Milliseconds(), plain.Milliseconds()
	c.logf("%s (%s): %.0f MiB in %.1f s, %.0f MiB/s; a plain copy has %.0f MiB/s: %.2f times; goal at least %.1f: %s",
		c.name, c.victim.Name, mib, took.Seconds(), mib/took.Seconds(), mib/plain.Seconds(), ratio, minRebuildRatio, c.figures.judge("rebuild", ratio >= minRebuildRatio))
	return c.waitSpread(ctx)
}

// copyBuffer is the size of the reads and writes of a plain copy.
const copyBuffer = 1 << 20

// timePlainCopy returns how long it takes to copy bytes over loopback TLS and sync them. Each directory sends an equal part to the next
// one, all at once. The sources are in the page cache, which favours this copy.
func timePlainCopy(dirs []string, bytes int64) (time.Duration, error) {
	source := func(i int) string { return filepath.Join(dirs[i%len(dirs)], "plain-source") }
	target := func(i int) string { return filepath.Join(dirs[i], "plain-target") }
	for i := range dirs {
		defer os.Remove(source(i))
		defer os.Remove(target(i))
		if err := writeSynced(source(i), io.LimitReader(rand.Reader, bytes/int64(len(dirs)))); err != nil {
			return 0, err
		}
	}
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i, _ := strconv.Atoi(r.URL.Path[1:]) // only the loop below sends requests
		http.ServeFile(w, r, source(i))
	}))
	defer srv.Close()
	errs, began := make([]error, len(dirs)), time.Now()
	var wg sync.WaitGroup
	for i := range dirs {
		wg.Go(func() { errs[i] = download(srv.Client(), fmt.Sprint(srv.URL, "/", i+1), target(i)) })
	}
	wg.Wait()
	return time.Since(began), errors.Join(errs...)
}

func download(client *http.Client, url, path string) error {
	resp, err := client.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("get %s: %s", url, resp.Status)
	}
	return writeSynced(path, resp.Body)
}

func writeSynced(path string, from io.Reader) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	// Without the wrapper, the copy would use the file's ReadFrom, with small writes.
	w := bufio.NewWriterSize(struct{ io.Writer }{f}, copyBuffer)
	_, err = io.Copy(w, from)
	return errors.Join(err, w.Flush(), f.Sync(), f.Close())
}
