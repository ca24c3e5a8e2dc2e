package chart

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/rig/process/harness"
)

const (
	apiURL = "https://127.0.0.1:6443"
	// core is the prefix of the core objects in the test's namespace.
	core = "/api/v1/namespaces/store/"
)

// insecure does not verify certificates, like the probes of a kubelet.
var insecure = &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}

// kube is a control plane without nodes, and the network of its pods.
type kube struct {
	t          *testing.T
	dir, token string
	cert       tlsconf.Made
	network    *harness.Network
	starts     int
}

// startKube starts the control plane, and points helm at it. Its namespace enforces the strictest pod security standard.
func startKube(t *testing.T, dir string) *kube {
	k := &kube{t: t, dir: dir, token: rand.Text()}
	var err error
	k.network, err = harness.NewNetwork(t.Context(), dir)
	require.NoError(t, err)
	k.cert, err = tlsconf.SelfSigned{Dirs: []string{dir}, Now: time.Now()}.LoadOrMake()
	require.NoError(t, err)
	kubeconfig := k.write(dir+"/kubeconfig", fmt.Sprintf(`current-context: c
contexts: [{name: c, context: {cluster: c, user: u, namespace: store}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: u, user: {token: %q}}]`, apiURL, k.cert.CAFile, k.token))
	t.Setenv("KUBECONFIG", kubeconfig)
	t.Setenv("HOME", dir)

	k.start(exec.Command("etcd", "--data-dir="+dir+"/etcd", "--unsafe-no-fsync", "--log-level=error"))
	k.start(exec.Command("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24", "--tls-cert-file="+k.cert.CertFile, "--tls-private-key-file="+k.cert.KeyFile,
		"--service-account-issuer="+apiURL, "--service-account-key-file="+k.cert.CertFile, "--service-account-signing-key-file="+k.cert.KeyFile,
		"--token-auth-file="+k.write(dir+"/tokens", k.token+",admin,admin,system:masters")))
	k.get("/readyz", nil)
	k.start(exec.Command("kube-controller-manager", "--kubeconfig="+kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,serviceaccount,endpoint,disruption"))
	k.send("POST", "/api/v1/namespaces", `metadata: {name: store, labels: {pod-security.kubernetes.io/enforce: restricted}}`)
	k.send("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", k.read("testdata/servicemonitors.yaml"))
	k.get(core+"serviceaccounts/default", nil)
	return k
}

// start runs a process until kill is called or the test ends.
func (k *kube) start(cmd *exec.Cmd) (kill func()) {
	log := &harness.Log{Limit: 4 << 10}
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(k.t, cmd.Start())
	kill = sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	k.t.Cleanup(func() {
		if kill(); k.t.Failed() {
			k.t.Logf("%s:\n%s", cmd, log)
		}
	})
	return kill
}

func (k *kube) read(path string) string {
	b, err := os.ReadFile(path)
	require.NoError(k.t, err)
	return string(b)
}

// write creates a file with its directories, and returns its path.
func (k *kube) write(path, text string) string {
	require.NoError(k.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(k.t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

func (k *kube) await(what string, check func() error) {
	k.t.Helper()
	require.NoError(k.t, harness.Poll(k.t.Context(), what, 2*time.Minute, func(context.Context) error { return check() }))
}

// get waits until an object exists, and decodes it unless out is nil.
func (k *kube) get(path string, out any) {
	k.t.Helper()
	k.await(path, func() error { return k.call("GET", path, "", out) })
}

// send changes an object. The body is YAML, or JSON for PATCH.
func (k *kube) send(method, path, body string) {
	k.t.Helper()
	require.NoError(k.t, k.call(method, path, body, nil))
}

func (k *kube) call(method, path, body string, out any) error {
	header := http.Header{"Authorization": {"Bearer " + k.token}, "Content-Type": {"application/yaml"}}
	if method == "PATCH" {
		header.Set("Content-Type", "application/merge-patch+json")
	}
	b, err := request(method, apiURL+path, header, body)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(b, out)
}

// request returns the body of a successful response.
func request(method, url string, header http.Header, body string) ([]byte, error) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = header
	resp, err := insecure.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, b)
	}
	return b, err
}

func (k *kube) secret(name string) map[string][]byte {
	var s struct{ Data map[string][]byte }
	k.get(core+"secrets/"+name, &s)
	return s.Data
}
