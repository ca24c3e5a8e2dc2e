package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// Each sentence of the headline is compared with what a client can do, while one directory after another is lost.
func TestTheHeadlineOfTheStatusIsTrue(t *testing.T) {
	longtest.Skip(t)
	for _, c := range []struct {
		code      string
		dirs      int
		headlines []string
	}{
		{code: "off", dirs: 3, headlines: []string{
			"All files can be read and written, and have two copies instead of three.",
			"Files can be read, but not written. Stored files have only one copy instead of three.",
		}},
		{code: "4+2", dirs: 6, headlines: []string{
			"All files can be read and written, and survive the loss of one more directory.",
			"All files can be read and written, but some may not survive the loss of one more directory.",
			"Some files cannot be read",
		}},
	} {
		t.Run(c.code, func(t *testing.T) {
			dirs := harness.Dirs(t.TempDir(), c.dirs)
			srv := serveDirs(t, dirs, false, "--coded", c.code, "--buckets", "data")
			mustOperate(t, srv, "status --wait 2m")
			s3, content := clientOf(t, srv), make([]byte, 3*mib)
			rand.Read(content)
			put := func(ctx context.Context, key string) error {
				_, err := s3.PutObject(ctx, "data", key, bytes.NewReader(content), int64(len(content)), minio.PutObjectOptions{})
				return err
			}
			get := func(ctx context.Context, key string) error {
				object, err := s3.GetObject(ctx, "data", key, minio.GetObjectOptions{})
				require.NoError(t, err)
				defer object.Close()
				_, err = io.Copy(io.Discard, object)
				return err
			}
			fails := func(request func(context.Context, string) error, key string) {
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				require.Error(t, request(ctx, key))
			}
			require.NoError(t, put(t.Context(), "old"))

			for i, headline := range c.headlines {
				require.NoError(t, os.Rename(dirs[i], dirs[i]+".lost"))
				require.EventuallyWithT(t, func(c *assert.CollectT) {
					out, _ := operate(t, srv, "status") // the output has the error
					assert.Contains(c, out, headline)
					assert.Equal(c, i+1, strings.Count("\n"+out, "\nDisk "), out)
					assert.NotRegexp(c, "chain|tablet|voter|chunk|position", out)
				}, time.Minute, 200*time.Millisecond)
				switch {
				case strings.Contains(headline, "cannot be read"):
					fails(get, "old")
				case strings.Contains(headline, "not written"):
					require.NoError(t, get(t.Context(), "old"))
					fails(put, "new")
				default:
					require.NoError(t, get(t.Context(), "old"))
					require.NoError(t, put(t.Context(), "new"))
				}
			}
		})
	}
}
