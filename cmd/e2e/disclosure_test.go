package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
)

// MinIO CVE-2023-28432.
func TestOpenPathsRevealNoSecret(t *testing.T) {
	log := filepath.Join(t.TempDir(), "audit.log")
	c := newConsole(t, "--audit-log", log)
	user := c.pair("user add ann")
	doc, err := os.ReadFile("../../docs/reference/admin-api.md")
	require.NoError(t, err)
	paths := append(regexp.MustCompile(`/v1/[a-z/-]+`).FindAllString(string(doc), -1),
		"/", "/healthz", "/readyz", "/metrics", "/debug/vars", "/debug/pprof/", "/debug/pprof/cmdline",
		"/debug/pprof/goroutine?debug=2", "/debug/pprof/heap?debug=1", "/minio/bootstrap/v1/verify")
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		for _, addr := range []string{c.srv.S3, c.srv.Admin} {
			for _, method := range []string{"GET", "POST"} {
				requireNone(t, path, fetchUnsigned(t, method, "http://"+addr+path), c.srv.SecretKey, user.secret)
			}
		}
	}
	rejection := regexp.MustCompile(`"unknown","operation":"Admin","resource":"/v1/iam".*"status":401`)
	require.Eventually(t, func() bool {
		lines, _ := os.ReadFile(log)
		return rejection.Match(lines)
	}, time.Minute, 20*time.Millisecond)
}

func fetchUnsigned(t *testing.T, method, url string) []byte {
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	require.NoError(t, err)
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return body
}

// MinIO CVE-2022-35919. Only this request of the admin API takes a path.
func TestAnAdminPathRevealsNoFile(t *testing.T) {
	longtest.Skip(t)
	const content = "content of a private file"
	dir, srv := t.TempDir(), newConsole(t).srv
	require.NoError(t, os.WriteFile(filepath.Join(dir, "private"), []byte(content), 0o600))
	client := srv.AdminClient()
	for _, path := range []string{dir, dir + "/private", "/.." + dir + "/private", "../.." + dir + "/private", dir + "/private\x00"} {
		_, err := adminapi.OpAddStore.Call(t.Context(), client, adminapi.AddStoreRequest{Dir: path})
		require.ErrorContains(t, err, dir[:min(len(dir), 50)])
		require.NotContains(t, err.Error(), content)
	}
	require.Equal(t, map[string][]byte{"private": []byte(content)}, readFilesBelow(t, dir))
}
