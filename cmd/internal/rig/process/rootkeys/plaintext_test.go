package rootkeys

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

// marker is in every 64 bytes of the plain objects. The other bytes are random, so that no compression hides it.
const marker = "KNOWN-PLAINTEXT"

func markedBody(size int) []byte {
	body := make([]byte, size)
	rand.Read(body)
	for off := 0; off < size; off += 64 {
		copy(body[off:], marker)
	}
	return body
}

// putMarked stores objects on both sides of each size at which the storage changes, each with a second version. The largest has parts.
func (h *host) putMarked(class string) {
	h.await("versioning", func() error { return h.s3().EnableVersioning(h.t.Context(), bucket) })
	for _, size := range []int{20, 512, 513, 3000, 64 << 10, 64<<10 + 1, 600_001, 1<<20 + 1, 6 << 20} {
		name := fmt.Sprint(class, size)
		for range 2 {
			body := markedBody(size)
			h.await("a write", func() error {
				_, err := h.s3().PutObject(h.t.Context(), bucket, name, bytes.NewReader(body), int64(size), minio.PutObjectOptions{PartSize: 5 << 20, StorageClass: class})
				return err
			})
			h.stored[name] = body
		}
	}
}

// crashDuringPut restarts the server while it has sealed chunks of an object that never arrives.
func (h *host) crashDuringPut() {
	const sent = 40 << 20 // more than the buffers on the way can hold
	body, w := io.Pipe()
	client, ended := h.s3(), make(chan error, 1)
	go func() {
		_, err := client.PutObject(h.t.Context(), bucket, "orphan", body, 2*sent, minio.PutObjectOptions{DisableMultipart: true})
		ended <- err
		body.Close()
	}()
	_, err := w.Write(markedBody(sent))
	require.NoError(h.t, err)
	h.start()
	w.Close()
	require.Error(h.t, <-ended)
}

// filesWithMarker searches the directories of servers that may be running.
func filesWithMarker(t *testing.T, hosts ...*host) (found []string) {
	for _, h := range hosts {
		for _, dir := range h.opts.Dirs {
			require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
				var content []byte
				if err == nil && entry.Type().IsRegular() {
					content, err = os.ReadFile(path)
				}
				if bytes.Contains(content, []byte(marker)) {
					found = append(found, path)
				}
				if errors.Is(err, fs.ErrNotExist) {
					return nil
				}
				return err
			}))
		}
	}
	return found
}

// awaitWait waits until the job waits for one of some reasons. The job must not finish first.
func (h *host) awaitWait(reasons ...string) {
	h.t.Helper()
	h.await(strings.Join(reasons, " or "), func() error {
		job, err := adminapi.OpEncrypt.Call(h.t.Context(), h.opts.AdminClient(), adminapi.EncryptRequest{Action: adminapi.ShowEncrypt, Bucket: bucket})
		require.Zero(h.t, job.Finished)
		if slices.ContainsFunc(job.Waits, func(w adminapi.EncryptWait) bool { return slices.Contains(reasons, w.Reason) }) {
			return nil
		}
		return errors.Join(fmt.Errorf("the job is %+v", job), err)
	})
}

// requireErased waits for the end of the job, and searches all files at once.
func (h *host) requireErased(hosts ...*host) {
	h.t.Helper()
	h.await("the end", func() error {
		job, err := adminapi.OpEncrypt.Call(h.t.Context(), h.opts.AdminClient(), adminapi.EncryptRequest{Action: adminapi.ShowEncrypt, Bucket: bucket})
		if job.Finished.IsZero() {
			return errors.Join(fmt.Errorf("the job is %+v", job), err)
		}
		return nil
	})
	require.Empty(h.t, filesWithMarker(h.t, hosts...))
	require.Regexp(h.t, "^finished .* failed 0\n.* free blocks", h.run("kms encrypt bucket --show --wait"))
	require.Contains(h.t, h.run("kms status"), "finished encrypting bucket")
	h.readAll()
}

func TestFinishedEncryptionLeavesPlaintextInNoFile(t *testing.T) {
	h := newHost(t)
	h.opts.Dirs = harness.Dirs(t.TempDir(), 3)
	h.start()
	h.crashDuringPut()
	h.putMarked("")
	h.run("coding enable 2+1")
	h.run("status --wait 2m")
	h.putMarked("STANDARD_IA")
	core, body := minio.Core{Client: h.s3()}, markedBody(100<<10)
	upload, err := core.NewMultipartUpload(t.Context(), bucket, "late", minio.PutObjectOptions{})
	require.NoError(t, err)
	part, err := core.PutObjectPart(t.Context(), bucket, "late", upload, 1, bytes.NewReader(body), int64(len(body)), minio.PutObjectPartOptions{})
	require.NoError(t, err)

	h.run("kms encrypt bucket")
	h.awaitWait("upload")
	require.Contains(t, h.run("kms encrypt bucket"), "waiting for", "the same command must not begin again")
	_, err = core.CompleteMultipartUpload(t.Context(), bucket, "late", upload, []minio.CompletePart{{PartNumber: 1, ETag: part.ETag}}, minio.PutObjectOptions{})
	require.NoError(t, err)
	h.stored["late"] = body
	h.awaitWait("release_grace")
	require.Regexp(t, "waiting for --release-grace.* until about", h.run("kms status"))

	// A file that a salvage has set aside holds the job at its last step. The server is killed there.
	setAside := filepath.Join(h.opts.Dirs[1], "store", "seg", "00000099.seg.1.damaged")
	require.NoError(t, os.WriteFile(setAside, body, 0o600))
	h.start("--release-grace=1s")
	h.awaitWait("set_aside")
	h.start("--release-grace=1s")
	h.awaitWait("set_aside")
	require.NoError(t, os.Remove(setAside))
	h.requireErased(h)
	h.run("fsck")
}

// The absent host has the plaintext in replicas that have missed the encryption.
func TestEncryptionWaitsForAnAbsentHost(t *testing.T) {
	hosts := launchCluster(t, "--release-grace=1s", "--quarantine-grace=1s")
	first, late := hosts[0], hosts[2]
	first.run("status --wait 2m")
	first.putMarked("")
	late.kill()
	first.await("the start", func() error { _, err := first.try("kms encrypt bucket"); return err })
	first.awaitWait("host")
	require.Contains(t, first.run("kms encrypt bucket --show"), "on host h2, which is down")
	require.NotEmpty(t, filesWithMarker(t, late))
	late.start()
	first.requireErased(hosts...)
}

// One upload was forgotten, and another has stalled since before the job.
func TestUploadsFromBeforeAnEncryptionLeaveNoPlaintext(t *testing.T) {
	h := newHost(t)
	h.start("--release-grace=1s", "--upload-expiry=10s", "--body-timeout=10m")
	h.putMarked("")
	core, body := minio.Core{Client: h.s3()}, markedBody(4<<20)
	upload, err := core.NewMultipartUpload(t.Context(), bucket, "forgotten", minio.PutObjectOptions{})
	require.NoError(t, err)
	_, err = core.PutObjectPart(t.Context(), bucket, "forgotten", upload, 1, bytes.NewReader(body), int64(len(body)), minio.PutObjectPartOptions{})
	require.NoError(t, err)

	reader, writer := io.Pipe()
	defer reader.Close()
	stalled := make(chan error, 1)
	go func() {
		_, err := core.PutObject(t.Context(), bucket, "stalled", reader, int64(len(body)), "", "", minio.PutObjectOptions{DisableContentSha256: true})
		reader.Close()
		stalled <- err
	}()
	_, err = writer.Write(body[:100<<10])
	require.NoError(t, err)

	h.run("kms encrypt bucket")
	h.requireErased(h)
	_, _ = writer.Write(body[100<<10:]) // the server may refuse it early
	require.Error(t, <-stalled)
	require.Empty(t, filesWithMarker(t, h))
}
