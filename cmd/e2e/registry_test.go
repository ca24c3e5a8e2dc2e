package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// registryConfig lowers the threshold for part copies, with which the registry moves a finished upload.
const registryConfig = `version: 0.1
http: {addr: "127.0.0.1:0"}
storage:
  s3:
    region: us-east-1
    regionendpoint: %q
    accesskey: %q
    secretkey: %q
    bucket: %q
    chunksize: 5242880
    multipartcopythresholdsize: 5242880
    multipartcopychunksize: 5243001
`

const manifestType = "application/vnd.docker.distribution.manifest.v2+json"

// registry is the URL of a running Docker registry.
type registry string

// startRegistry starts a registry that stores its images in a bucket. It stops at the end of the test. The test is skipped
// if the program is missing, unless CATENA_E2E_REGISTRY is set.
func startRegistry(t *testing.T, endpoint, access, secret, bucket string, env ...string) registry {
	t.Helper()
	if _, err := exec.LookPath("docker-registry"); err != nil && os.Getenv("CATENA_E2E_REGISTRY") == "" {
		t.Skip("docker-registry is not installed")
	}
	config, log := filepath.Join(t.TempDir(), "config.yml"), &tail{}
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, registryConfig, endpoint, access, secret, bucket), 0o600))
	cmd := exec.CommandContext(t.Context(), "docker-registry", "serve", config)
	cmd.Env, cmd.Stderr = append([]string{"HOME=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true"}, env...), log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		if _ = cmd.Wait(); t.Failed() {
			t.Logf("registry log:\n%s", log)
		}
	})
	listening := regexp.MustCompile(`listening on ([\d.:]+)"`)
	require.Eventually(t, func() bool { return listening.MatchString(log.String()) }, time.Minute, 50*time.Millisecond)
	return registry("http://" + listening.FindStringSubmatch(log.String())[1])
}

// send makes a request that must succeed.
func (registry) send(t *testing.T, method, url, mediaType string, body []byte) (location string, content []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(body))
	require.NoError(t, err)
	if mediaType != "" {
		req.Header = http.Header{"Content-Type": {mediaType}, "Accept": {mediaType}}
	}
	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer res.Body.Close()
	content, err = io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Less(t, res.StatusCode, 300, "%s %s: %.500s", method, url, content)
	return res.Header.Get("Location"), content
}

// pushBlob uploads a blob in several requests, so that the registry resumes its multipart upload. It returns the descriptor.
func (r registry) pushBlob(t *testing.T, repository, mediaType string, blob []byte) string {
	t.Helper()
	next, _ := r.send(t, "POST", string(r)+"/v2/"+repository+"/blobs/uploads/", "", nil)
	for piece := range slices.Chunk(blob, 3*mib+1) {
		next, _ = r.send(t, "PATCH", next, "application/octet-stream", piece)
	}
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(blob))
	r.send(t, "PUT", next+"&digest="+digest, "", nil)
	return fmt.Sprintf(`{"mediaType":%q,"size":%d,"digest":%q}`, mediaType, len(blob), digest)
}

// push stores an image with one layer.
func (r registry) push(t *testing.T, repository string, layer []byte) {
	t.Helper()
	manifest := fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":%q,"config":%s,"layers":[%s]}`, manifestType,
		r.pushBlob(t, repository, "application/vnd.docker.container.image.v1+json", []byte("{}")),
		r.pushBlob(t, repository, "application/vnd.docker.image.rootfs.diff.tar.gzip", layer))
	r.send(t, "PUT", string(r)+"/v2/"+repository+"/manifests/latest", manifestType, manifest)
}

// pull returns the layer that push has stored.
func (r registry) pull(t *testing.T, repository string) []byte {
	t.Helper()
	_, text := r.send(t, "GET", string(r)+"/v2/"+repository+"/manifests/latest", manifestType, nil)
	var manifest struct{ Layers [1]struct{ Digest string } }
	require.NoError(t, json.Unmarshal(text, &manifest))
	_, layer := r.send(t, "GET", string(r)+"/v2/"+repository+"/blobs/"+manifest.Layers[0].Digest, "", nil)
	return layer
}
