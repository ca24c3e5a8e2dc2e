package rootkeys

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// Each round kills the server while it rotates a key and moves all keys to another root key.
func TestKillDuringRotation(t *testing.T) {
	h, files := newHost(t), []string{writeFile(t, newKey()), writeFile(t, newKey())}
	h.start()
	for i := range 100 {
		_, err := h.kms(adminapi.KMSCreate, fmt.Sprint("key", i))
		require.NoError(t, err)
		h.put(withKey(fmt.Sprint("key", i)))
	}
	acknowledged := 0
	for round := range 8 {
		h.start("--kms-key-file", files[round%2], "--kms-old-key-file", files[1-round%2])
		out, err := h.kms(adminapi.KMSStatus, "")
		require.NoError(t, err)
		t.Log("records to move after the start:", out.Status.Pending)
		_, err = h.kms(adminapi.KMSRewrap, "")
		require.NoError(t, err)
		time.AfterFunc(time.Duration(round)*170*time.Millisecond, h.Kill)
		for err == nil {
			if _, err = h.kms(adminapi.KMSRotate, "key0"); err == nil {
				acknowledged++
				_, err = h.tryPut(100, withKey("key0"))
			}
		}
		<-h.Done()
	}
	h.start("--kms-old-key-file", files[0], "--kms-key-file", files[1])
	h.settled()
	h.opts.Env = []string{"CATENA_KMS_KEY=local"}
	h.start("--kms-old-key-file", files[1])
	require.Contains(t, h.settled(), "on the same disks")
	h.start()
	h.readAll()
	key, err := h.kms(adminapi.KMSEnsure, "key0")
	require.NoError(t, err)
	require.Greater(t, key.Keys[0].Versions, acknowledged)
	t.Log("acknowledged rotations:", acknowledged)
}

func TestKillDuringBackgroundEncryption(t *testing.T) {
	h := newHost(t)
	h.opts.Args = append(h.opts.Args, "--release-grace=1s")
	h.start()
	for i := range 603 {
		size := []int64{0, 300, 20 << 10, 300 << 10}[i%4]
		if i >= 600 {
			size = 11 << 20
		}
		_, err := h.tryPut(size, nil)
		require.NoError(t, err)
	}
	names := slices.Sorted(maps.Keys(h.stored))
	h.run("kms create app")
	h.run("kms encrypt bucket --key app")
	for _, reached := range []int{0, 200, 400} {
		h.await("the pass", func() error {
			info, err := h.s3().StatObject(t.Context(), bucket, names[reached], minio.StatObjectOptions{})
			if info.Metadata.Get("X-Amz-Server-Side-Encryption") == "" {
				return errors.Join(errors.New("still plain"), err)
			}
			return nil
		})
		h.start()
		h.readAll()
	}
	require.Regexp(t, "^finished .* checked 603 of 603 .* failed 0", h.run("kms encrypt bucket --show --wait"))
	for _, name := range append(names, h.put(nil)) {
		h.requireMode(name, "aws:kms")
	}
	h.readAll()
	h.run("fsck")
	require.Contains(t, h.run("kms encrypt bucket --stop"), "no background encryption")
}
