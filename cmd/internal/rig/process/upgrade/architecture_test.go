//go:build upgrade

package upgrade

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// Each processor has its own code for checksums, ciphers and erasure codes. The step arm64 of .ci/long runs these tests on two,
// and carries the directory CATENA_E2E_DISKS between them.

// portableSizes has a size for each place that can hold an object's bytes. The last one takes two parts.
var portableSizes = []int{100, maxInPebble + 1, maxInline + 1, minCoded + 1, maxChunk + 1, 2*maxChunk + 1}

// exchangeDir returns the directory with the disks of each architecture.
func exchangeDir(t *testing.T) string {
	dir := os.Getenv("CATENA_E2E_DISKS")
	if dir == "" {
		t.Skip("CATENA_E2E_DISKS is not set")
	}
	return dir
}

func hostOn(t *testing.T, root string) *host {
	h := newHost(t, 4)
	h.opts.Dirs = harness.Dirs(root, 4)
	h.start(today)
	h.run("status", "--wait", patience.String())
	return h
}

func TestWriteForAnotherArchitecture(t *testing.T) {
	h := hostOn(t, filepath.Join(exchangeDir(t), runtime.GOARCH))
	h.run("bucket", "create", "plain")
	h.run("bucket", "create", "encrypted", "--encryption=sse-s3")
	for _, bucket := range []string{"plain", "encrypted"} {
		for _, size := range portableSizes {
			options := minio.PutObjectOptions{PartSize: 2 * maxChunk}
			_, err := h.sdk().PutObject(t.Context(), bucket, fmt.Sprint(size), bytes.NewReader(noise[:size]), int64(size), options)
			require.NoError(t, err)
		}
	}
	require.Equal(t, "AES256", h.do("HEAD", "/encrypted/100", nil).Header.Get(sse))
	h.await("the coded objects", h.hasConverted)
	require.EqualValues(t, 6, h.status().Coding.Objects.Coded.Objects)
	require.NoError(t, h.Stop(time.Minute))
}

func TestReadFromAnotherArchitecture(t *testing.T) {
	roots, err := filepath.Glob(filepath.Join(exchangeDir(t), "*"))
	require.NoError(t, err)
	roots = slices.DeleteFunc(roots, func(root string) bool { return filepath.Base(root) == runtime.GOARCH })
	require.Len(t, roots, 1)
	h := hostOn(t, roots[0])
	h.fsck()
	h.scrub()

	// This disk has a data shard of about every second coded chunk, which a read must then decode.
	h.kill()
	require.NoError(t, os.RemoveAll(h.Dirs[0]))
	h.start(today)
	for _, size := range portableSizes {
		require.NoError(t, h.read(pathOf("plain", fmt.Sprint(size)), content{noise[:size]}))
		require.NoError(t, h.read(pathOf("encrypted", fmt.Sprint(size)), content{noise[:size]}))
	}
}
