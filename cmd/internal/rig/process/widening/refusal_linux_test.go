package widening

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/loopfs"
)

// newDisk returns a missing directory on a new file system.
func newDisk(t *testing.T, mib int64) string {
	d, err := loopfs.New(t.Context(), t.TempDir(), "disk", mib<<20)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Unmount(context.Background())) })
	return filepath.Join(d.Mount, "data")
}

func TestAChangeThatCannotEndIsRefused(t *testing.T) {
	s, _ := onDisks(t, "off", 1024, 1024, 1024, 1024)
	require.NoError(t, s.gateway().MakeBucket(t.Context(), "bucket"))
	for n := range s.layout().Present.Free * 8 / 10 / versionSize {
		require.NoError(t, s.gateway().Put(t.Context(), fmt.Sprint("bucket/", n), contentOf(int(n))))
	}
	last := s.opts.Dirs[3]
	require.NoError(t, s.Poll(t.Context(), "the masters know the sizes", patience, func(context.Context) error {
		if out, err := s.try("factor 4 --dry-run"); err == nil {
			return fmt.Errorf("no refusal: %s", out)
		}
		return nil
	}))
	for _, command := range []string{"factor 4", "store drain " + last, "store remove " + last, "layout apply --survive 3", "layout apply --without " + last} {
		s.refuses(command+" --dry-run", "could not end. The files take")
		s.refuses(command, "could not end. The files take")
	}
	s.refuses("plan factor 4", "could not end")
	s.refuses("plan drain "+last, "could not end")
	st := s.await("a status", func(adminapi.Status) bool { return true })
	require.Equal(t, 3, st.Factor)
	require.Empty(t, st.Stores[3].Intent)
	require.Contains(t, s.run("factor 2 --dry-run"), "Afterwards: 2 copies")

	// The size that the refusal names is enough, also for a disk that is lost.
	small := newDisk(t, 400)
	_, err := s.try("store replace " + last + " " + small)
	require.ErrorContains(t, err, small+" is too small")
	require.NoDirExists(t, small)
	s.Kill()
	require.NoError(t, os.RemoveAll(last))
	s.opts.Dirs = s.opts.Dirs[:3]
	s.start()
	require.NoError(t, s.Poll(t.Context(), "the space is known", patience, func(ctx context.Context) error {
		_, err := s.try("layout")
		return err
	}))
	_, err = s.try(fmt.Sprintf("store replace %s %s", last, small))
	require.Error(t, err)
	needed := regexp.MustCompile(`needs a disk of (\S+B)`).FindStringSubmatch(err.Error())
	require.NotNil(t, needed, err)
	require.NoDirExists(t, small)
	size, err := input.ParseSize(needed[1])
	require.NoError(t, err)
	t.Log(s.run(fmt.Sprintf("store replace --wait %s %s", last, newDisk(t, int64(size)/10*11>>20)))) // the file system takes a part
	s.run("status --wait 5m")
	s.Kill() // before the new disk is unmounted
}
