package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/s3api/objects"
)

func (m *memoryCluster) AbortUploads(ctx context.Context, in adminapi.AbortUploadsRequest) (adminapi.AbortedUploads, error) {
	return operator.AbortIdleUploads(ctx, m.index, in)
}

func TestAbortUploadsCommand(t *testing.T) {
	m, env := listenInMemory(t)
	_, err := m.backend.CreateBucket(t.Context(), objects.Bucket{Name: "dumps"})
	require.NoError(t, err)
	for bucket, n := range map[string]int{"photos": 1, "dumps": 300} { // more than a page
		for i := range n {
			u, err := m.backend.CreateUpload(t.Context(), objects.CreateUpload{Bucket: bucket, Key: fmt.Sprint("k\n", i%7)})
			require.NoError(t, err)
			part := objects.PutPart{Bucket: bucket, Key: u.Key, UploadID: u.ID, Number: 1}
			_, err = m.backend.PutPart(t.Context(), part, fixture.Body{Reader: bytes.NewReader(make([]byte, 1024))})
			require.NoError(t, err)
		}
	}
	run := func(want int, line string) string {
		code, out, errOut := command(t, env, strings.Fields(line)...)
		require.Equal(t, want, code, errOut)
		return out + errOut
	}
	require.Regexp(t, `dumps .* 300 +300.0KiB\nphotos .* 1 +1.0KiB\n\(total\) .* 301 +301.0KiB\n$`, run(cli.ExitOK, "du"))
	require.Equal(t, "no upload to abort\nkept 301 unfinished uploads with 301.0KiB: active within 1d\n", run(cli.ExitOK, "bucket abort-uploads --older-than 1d"))
	out := run(cli.ExitOK, "bucket abort-uploads --older-than 0s --dry-run")
	require.Contains(t, out, "photos/k?0: 1.0KiB")
	require.Contains(t, out, "would abort 301 unfinished uploads with 301.0KiB")

	for _, args := range []string{"", "--older-than 7", "--older-than=-1ms", "--older-than 15000w", "A --older-than 0s"} {
		run(cli.ExitUsage, "bucket abort-uploads "+args)
	}
	out = run(cli.ExitFailed, "bucket abort-uploads dumps absent --older-than 0s")
	require.Contains(t, out, "aborted 300 unfinished uploads with 300.0KiB")
	require.Contains(t, out, "no such bucket: absent")
	require.Regexp(t, `dumps .* 0 +0B\nphotos +3 .* 1 +1.0KiB\n`, run(cli.ExitOK, "du"))

	for _, after := range [][]byte{{1}, make([]byte, 33), make([]byte, 2000)} {
		_, err := m.AbortUploads(t.Context(), adminapi.AbortUploadsRequest{Bucket: "photos", IdleSeconds: new(int64(0)), After: after})
		require.ErrorAs(t, err, new(*adminapi.Refusal))
	}
}
