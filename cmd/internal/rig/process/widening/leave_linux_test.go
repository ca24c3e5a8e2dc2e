package widening

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

// The server has the default --release-grace of 15 minutes, and no room for both layouts at once.
func TestAServerThatIsThreeFifthsFullLeavesItsCode(t *testing.T) {
	s, _ := onDisks(t, "2+2", 1024, 1024, 1024, 1024)
	require.NoError(t, s.gateway().MakeBucket(t.Context(), "bucket"))
	complete := s.beginUpload("bucket", "0", contentOf(0))
	isFilled := func(st adminapi.Status) bool {
		return slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Space.Used > (s.Space.Used+s.Space.Free)*3/5 })
	}
	n := 1
	for ; n%4 != 0 || !isFilled(s.await("a status", func(adminapi.Status) bool { return true })); n++ {
		require.NoError(t, s.gateway().Put(t.Context(), fmt.Sprint("bucket/", n), contentOf(n)))
	}

	began := time.Now()
	s.run("layout apply --survive 1")
	st := s.await("only the upload is left", func(st adminapi.Status) bool {
		l := st.Coding.Leaving
		return l != nil && !l.CountedAt.IsZero() && l.Versions.Objects == 0 && l.OldChunksUntil.IsZero()
	})
	require.Equal(t, []chain.Code{{K: 2, M: 2}}, st.Coding.Leaving.Codes)
	require.Equal(t, []adminapi.OpenUploads{{Bucket: "bucket", Count: 1}}, st.Coding.Leaving.Uploads)
	out, err := s.try("status") // its exit code may report the wait
	require.Contains(t, fmt.Sprint(out, err), "unfinished upload")
	complete()
	st = s.await("the code is retired", func(st adminapi.Status) bool { return st.Coding.Leaving == nil })
	require.Equal(t, []chain.Code{{K: 3, M: 1}}, st.Coding.Codes)
	t.Logf("%d MiB have moved in %s", n*versionSize>>20, time.Since(began))

	s.Kill()
	s.opts.Args = slices.DeleteFunc(s.opts.Args, func(arg string) bool { return arg == "--coded=2+2" })
	s.start()
	s.run("status --wait 5m")
	for i := range n {
		got, err := s.gateway().Get(t.Context(), fmt.Sprint("bucket/", i))
		require.NoError(t, err)
		require.True(t, bytes.Equal(contentOf(i), got), i)
	}
	s.run("fsck")
}
