package widening

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"
)

// onDisks starts a server with a code on file systems of these sizes in MiB. A negative size stands for an SSD.
func onDisks(t *testing.T, code string, sizes ...int64) (s *server, console string) {
	longtest.Skip(t)
	if why := loopfs.MountProblem(); why != "" {
		t.Skip(why)
	}
	console, err := harness.FreeAddr()
	require.NoError(t, err)
	root := t.TempDir()
	o := harness.Options{StateDir: filepath.Join(root, "state"), Args: []string{"--coded=" + code, "--tablets=2", "--console-address=" + console}}
	var classes []string
	for i, size := range sizes {
		d, err := loopfs.New(t.Context(), root, fmt.Sprint("disk", i), max(size, -size)<<20)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, d.Unmount(context.Background())) })
		dir, class := filepath.Join(d.Mount, "data"), chain.ClassHDD
		if size < 0 {
			class = chain.ClassSSD
		}
		o.Dirs, classes = append(o.Dirs, dir), append(classes, dir+"="+class)
	}
	o.Args = append(o.Args, "--class="+strings.Join(classes, ","))
	s = newServer(t, o)
	s.run("status --wait 5m")
	return s, console
}

func TestStatusConsoleAndDryRunHaveOneFigure(t *testing.T) {
	s, console := onDisks(t, "2+2", 512, 1024, 1024, 1024)
	source := newServer(t, harness.Options{Dirs: harness.Dirs(t.TempDir(), 1)})
	require.NoError(t, source.gateway().MakeBucket(t.Context(), "bucket"))
	require.NoError(t, source.gateway().Put(t.Context(), "bucket/large", make([]byte, 8<<20)))
	require.NoError(t, source.gateway().Put(t.Context(), "bucket/small", make([]byte, 100<<10)))
	browser := (&consoletest.Server{URL: "http://" + console + "/"}).SignIn(t, consoletest.Key{Access: s.AccessKey, Secret: s.SecretKey})

	var dryRun string
	require.NoError(t, s.Poll(t.Context(), "all agree", patience, func(ctx context.Context) (err error) { // the logs still take their segments
		migrate := s.opts.Operator(ctx, "migrate", "--from", source.Endpoint(), "--dry-run")
		migrate.Env = append(migrate.Env, "CATENA_SOURCE_ACCESS_KEY="+source.AccessKey, "CATENA_SOURCE_SECRET_KEY="+source.SecretKey)
		dryRun, err = harness.Output(migrate)
		require.NoError(t, err)
		st := s.await("a status", func(adminapi.Status) bool { return true })
		want := "oom for about " + phrase.FormatSize(st.Usable.Free) + " of large files"
		page := regexp.MustCompile(`<[^>]*>`).ReplaceAllString(browser.Get("cluster").Body, "")
		page = strings.ReplaceAll(page, web.Size(st.Usable.Free), phrase.FormatSize(st.Usable.Free))
		for _, text := range []string{dryRun, s.run("status"), page} {
			if !strings.Contains(text, want) {
				return fmt.Errorf("%q is not in:\n%s", want, text)
			}
		}
		return nil
	}))
	require.Contains(t, dryRun, "takes about 16.3MiB", "two shards for each large byte, and three copies of each small one")
}

// fill uploads large objects until one is refused, and checks that the status had promised their size to within a tenth.
func (s *server) fill() {
	t := s.t
	require.NoError(t, s.gateway().MakeBucket(t.Context(), "bucket"))
	promised := s.await("a forecast", func(st adminapi.Status) bool { return st.Layout != nil }).Layout.Present.Free
	body, stored := make([]byte, 8<<20), int64(0)
	for ; ; stored += int64(len(body)) {
		err := s.gateway().Put(t.Context(), fmt.Sprint("bucket/", stored), body)
		if load.IsFull(err) {
			break
		}
		require.NoError(t, err)
	}
	t.Logf("%d MiB fit, and the status had promised %d MiB", stored>>20, promised>>20)
	require.InEpsilon(t, stored, promised, 0.1)
}

func TestAboutTheUsableFigureFits(t *testing.T) {
	for name, c := range map[string]struct {
		code  string
		sizes []int64
	}{
		"the smallest of K+M disks fills first": {code: "2+2", sizes: []int64{768, 2048, 2048, 2048}},
		"copies on uneven disks":                {code: "off", sizes: []int64{1024, 1024, 1536, 2048}},
		"a code on uneven disks":                {code: "2+2", sizes: []int64{1024, 1024, 2048, 2048, 2048}},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := onDisks(t, c.code, c.sizes...)
			s.fill()
		})
	}
}

func TestAnSSDKeepsTheIndexWhileTheDisksFill(t *testing.T) {
	for use, sizes := range map[chain.SSDUse][]int64{
		chain.SSDsForIndex: {-1024, 1536, 1536, 1536, 1536},
		chain.SSDsShared:   {-2048, 2048, 2048, 2048},
	} {
		t.Run(string(use), func(t *testing.T) {
			s, _ := onDisks(t, "2+2", sizes...)
			s.fill()
			st := s.await("a layout", func(st adminapi.Status) bool { return st.Layout != nil })
			require.Equal(t, use, st.Layout.Present.SSDs)
			ssd := st.Stores[slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.Class == chain.ClassSSD })]
			require.False(t, ssd.Full)
			require.Greater(t, ssd.Space.Free, ssd.Capacity/6)
			if use == chain.SSDsForIndex {
				require.Equal(t, st.Tablets, ssd.Replicas)
				require.Zero(t, ssd.Space.Chunks)
			} else {
				require.Greater(t, ssd.Space.ChunkBytes, ssd.Capacity/2)
			}
		})
	}
}

func TestShardsDoNotFillTheSmallestDisk(t *testing.T) {
	s, _ := onDisks(t, "2+2", 640, 1536, 1536, 1536)
	require.NoError(t, s.gateway().MakeBucket(t.Context(), "bucket"))
	body := make([]byte, 8<<20)
	for i, hasCopies := 0, false; !hasCopies; i++ {
		require.NoError(t, s.gateway().Put(t.Context(), fmt.Sprint("bucket/", i), body))
		st := s.await("a status", func(adminapi.Status) bool { return true })
		small := slices.MinFunc(st.Stores, func(a, b adminapi.Store) int { return cmp.Compare(a.Space.Total, b.Space.Total) })
		require.Positive(t, small.Space.Free, "its tablets would refuse all objects")
		hasCopies = small.Space.Free < 128<<20 && chunkBytes(st) > int64(2*(i+1)*len(body))
	}
}
