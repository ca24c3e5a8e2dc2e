package chart

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

// workVariable passes the directory with the binary to the isolated process.
const workVariable = "CHART_TEST_DIR"

// withKube runs the calling test again in namespaces, where it calls f.
func withKube(t *testing.T, f func(*kube)) {
	if harness.IsIsolated() {
		require.NoError(t, harness.EnterIsolation())
		f(startKube(t, os.Getenv(workVariable)))
		return
	}
	longtest.Skip(t)
	needPrograms(t, "helm", "etcd", "kube-apiserver", "kube-controller-manager")
	if problem := harness.IsolationProblem(); problem != "" {
		t.Skip(problem)
	}
	dir := t.TempDir()
	_, err := harness.Build(t.Context(), dir)
	require.NoError(t, err)
	t.Setenv(workVariable, dir)
	code, err := harness.RunIsolated(t.Context(), []string{"-test.run=^" + t.Name() + "$"}, t.Output(), t.Output())
	require.NoError(t, err)
	require.Zero(t, code)
}

// user writes and reads one object in the bucket backups.
type user struct{ access, secret string }

var content = strings.Repeat("catena", 100_000)

func (u user) client(p *pod) *minio.Client {
	c, err := minio.New(p.address("s3"), &minio.Options{
		Creds: credentials.NewStaticV4(u.access, u.secret, ""), Secure: p.ReadinessProbe.HTTPGet.Scheme == "HTTPS", Transport: insecure.Transport, Region: "us-east-1",
	})
	require.NoError(p.k.t, err)
	return c
}

func (u user) put(p *pod) {
	t := p.k.t
	_, err := u.client(p).PutObject(t.Context(), "backups", "key", strings.NewReader(content), int64(len(content)), minio.PutObjectOptions{})
	require.NoError(t, err)
}

func (u user) get(p *pod) {
	t := p.k.t
	o, err := u.client(p).GetObject(t.Context(), "backups", "key", minio.GetObjectOptions{})
	require.NoError(t, err)
	b, err := io.ReadAll(o)
	require.NoError(t, err)
	require.True(t, string(b) == content, "the object differs")
}

// awaitRedundancy waits until the cluster has three copies and three voters.
func awaitRedundancy(p *pod) (st adminapi.Status) {
	p.k.await("three copies", func() error {
		out := p.exec("status", "--json", "--wait", "2m")
		if err := json.Unmarshal([]byte(out), &st); err != nil || st.Factor != 3 || st.VotersReady != 3 {
			return fmt.Errorf("status: %s", out)
		}
		return nil
	})
	return st
}

func TestInstallCluster(t *testing.T) {
	withKube(t, func(k *kube) {
		backup := user{"backup", rand.Text()}
		k.send("POST", core+"secrets", fmt.Sprintf("metadata: {name: mine}\nstringData: {rootUser: root, rootPassword: %q, join-secret: %q, backup: %q}",
			rand.Text(), rand.Text()+rand.Text(), backup.secret))
		helm(t, "install", "catena", chartDir, anyImage, fullValues)
		runAll := func() []*pod { return []*pod{k.run("catena-2"), k.run("catena-1"), k.run("catena-0")} }
		pods := runAll()
		require.ErrorContains(t, pods[0].probe(pods[0].ReadinessProbe), "503")
		require.NoError(t, pods[0].probe(pods[0].LivenessProbe))
		k.publishNames(pods...)
		backup.put(pods[0])
		nodes := awaitRedundancy(pods[0]).Nodes
		checkServices(pods[0])

		// All addresses change, and the founder loses its volume.
		for _, p := range pods {
			p.replace()
		}
		require.NoError(t, os.RemoveAll(filepath.Join(k.dir, "data-1-catena-0")))
		pods = runAll()
		k.publishNames(pods...)
		backup.get(pods[2])
		lost := nodes[slices.IndexFunc(nodes, func(n adminapi.Node) bool { return n.Host == "catena-0" })]
		pods[0].exec("node", "remove", lost.ID, "--wait")
		awaitRedundancy(pods[0])

		evict := func(name string) error {
			return k.call("POST", core+"pods/"+name+"/eviction", "apiVersion: policy/v1\nkind: Eviction\nmetadata: {name: "+name+"}", nil)
		}
		k.await("an eviction", func() error { return evict("catena-2") })
		require.ErrorContains(t, evict("catena-1"), "disruption budget")
		pods[0].kill()
		k.await("the failover", func() error { return pods[2].probe(pods[2].ReadinessProbe) })
		backup.put(pods[2])
	})
}

// checkServices checks that the ServiceMonitor leads to the metrics, and that the pod serves the console.
func checkServices(p *pod) {
	k := p.k
	var monitor struct {
		Spec struct {
			Selector  struct{ MatchLabels map[string]string }
			Endpoints []struct{ Path, Port, Scheme string }
		}
	}
	k.get("/apis/monitoring.coreos.com/v1/namespaces/store/servicemonitors/catena", &monitor)
	var labels []string
	for name, value := range monitor.Spec.Selector.MatchLabels {
		labels = append(labels, name+"%3D"+value)
	}
	type port struct{ Name, TargetPort string }
	var services struct {
		Items []struct{ Spec struct{ Ports []port } }
	}
	k.get(core+"services?labelSelector="+strings.Join(labels, ","), &services)
	require.Len(k.t, services.Items, 1)
	scrape := monitor.Spec.Endpoints[0]
	require.Contains(k.t, services.Items[0].Spec.Ports, port{scrape.Port, scrape.Port})
	require.NoError(k.t, p.probe(probe{scrape}))
	page, err := request("GET", "http://"+p.address("console"), nil, "")
	require.NoError(k.t, err)
	require.Contains(k.t, string(page), "<html")
}

// A standalone server with TLS and generated keys survives a reinstallation, and then becomes a cluster.
func TestInstallStandaloneAndGrow(t *testing.T) {
	withKube(t, func(k *kube) {
		k.send("POST", core+"secrets", fmt.Sprintf("metadata: {name: tls}\nstringData: {tls.crt: %q, tls.key: %q}", k.read(k.cert.CertFile), k.read(k.cert.KeyFile)))
		install := func(more ...string) {
			helm(t, append([]string{"upgrade", "--install", "catena", chartDir, anyImage,
				"--set=tls.existingSecret=tls,persistence.volumes=2,provision.buckets[0].name=backups,settings.tablets=2,settings.data-chains=3"}, more...)...)
		}
		install()
		keys := k.secret("catena-auth")
		root, first := user{string(keys["access-key"]), string(keys["secret-key"])}, k.run("catena-0")
		k.publishNames(first)
		root.put(first)

		helm(t, "uninstall", "catena")
		first.replace()
		install()
		first = k.run("catena-0")
		k.publishNames(first)
		root.get(first)

		install("--set=mode=cluster")
		secret, added := k.secret("catena-join"), []*pod{k.run("catena-1"), k.run("catena-2")}
		first.replace()
		k.publishNames(append(added, k.run("catena-0"))...)
		root.get(added[1])
		install("--set=mode=cluster,cluster.antiAffinity=soft")
		require.Equal(t, secret, k.secret("catena-join"))
		require.Equal(t, keys, k.secret("catena-auth"))
	})
}
