package chart

import (
	"crypto/rand"
	"encoding/json"
	"errors"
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

// workVariable passes the directory with the binaries to the isolated process.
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
	_, err = harness.RunIn(t.Context(), ".", "go", "build", "-o", dir, "./testdata/pause")
	require.NoError(t, err)
	copyRelease(t, dir)
	t.Setenv(workVariable, dir)
	code, err := harness.RunIsolated(t.Context(), []string{"-test.v", "-test.run=^" + t.Name() + "$"}, t.Output(), t.Output())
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

const guardPod = "catena-guard-0"

var clusterPods = []string{"catena-0", "catena-1", "catena-2"}

func (p *pod) readStatus() (st adminapi.Status) {
	require.NoError(p.k.t, json.Unmarshal([]byte(p.exec("status", "--json")), &st))
	return st
}

// addSecret creates the secret that fullValues names, and returns the user that they declare.
func (k *kube) addSecret() user {
	backup := user{"backup", rand.Text()}
	k.send("POST", core+"secrets", fmt.Sprintf("metadata: {name: mine}\nstringData: {rootUser: root, rootPassword: %q, join-secret: %q, backup: %q}",
		rand.Text(), rand.Text()+rand.Text(), backup.secret))
	return backup
}

func TestInstallCluster(t *testing.T) {
	withKube(t, func(k *kube) {
		backup := k.addSecret()
		k.pretendOpenShift()
		k.crashing["catena-2"] = true
		k.helm("install", "catena", chartDir, anyImage, fullValues)
		k.await("a pod that waits for its peers", func() error {
			if p := k.pods["catena-0"]; p != nil {
				return p.probe(p.LivenessProbe)
			}
			return errors.New("there is none")
		})
		first := k.pods["catena-0"]
		require.ErrorContains(t, first.probe(first.ReadinessProbe), "503")
		require.Equal(t, assignedID, first.Spec.SecurityContext.RunAsUser)
		clear(k.crashing)
		k.awaitReady(guardPod)
		st := first.readStatus()
		require.Equal(t, []int{3, 3, 0}, []int{st.Factor, st.VotersReady, st.Below})
		backup.put(k.awaitReady(clusterPods...))
		checkServices(first)

		// All pods restart at once with new addresses, and the founder loses its volume.
		for _, name := range append(clusterPods, guardPod) {
			k.remove(name)
		}
		require.NoError(t, os.RemoveAll(filepath.Join(k.dir, "data-1-catena-0")))
		first = k.awaitReady(clusterPods...)
		backup.get(k.pods["catena-2"])
		k.awaitGuardSeesAllReady()
		k.requireNoEviction(clusterPods...)
		lost := st.Nodes[slices.IndexFunc(st.Nodes, func(n adminapi.Node) bool { return n.Host == "catena-0" })]
		first.exec("node", "remove", lost.ID, "--wait")

		k.await("an eviction", func() error { return k.evict("catena-2") })
		require.ErrorContains(t, k.evict("catena-1"), "disruption budget")
		k.crashing["catena-2"] = true
		k.await("the eviction of the guard from the same machine", func() error { return k.evict(guardPod) })
		backup.put(k.awaitReady("catena-1"))
		k.requireNoEviction("catena-0", "catena-1")
	})
}

// pretendOpenShift adds the group of the API by which the chart recognizes OpenShift.
func (k *kube) pretendOpenShift() {
	k.send("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", strings.NewReplacer(
		"monitoring.coreos.com", "security.openshift.io", "ServiceMonitor", "Constraint", "servicemonitors", "constraints",
	).Replace(k.read("testdata/servicemonitors.yaml")))
	k.get("/apis/security.openshift.io/v1", nil)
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

// addWitnessVolume reserves a volume for the claim of the witness. Helm waits until that is bound.
func (k *kube) addWitnessVolume() {
	k.send("POST", "/api/v1/persistentvolumes", fmt.Sprintf(`metadata: {name: state}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  hostPath: {path: %q}
  claimRef: {namespace: store, name: catena-state}`, filepath.Join(k.dir, "catena-state")))
}

// A new server with two volumes has a witness, and an installed one gets it on request. The server then outlives a volume.
func TestAStandaloneServerHasAWitness(t *testing.T) {
	withKube(t, func(k *kube) {
		k.addWitnessVolume()
		const values = "--set=persistence.volumes=2,provision.buckets[0].name=backups,settings.drain-delay=0s,settings.tablets=2,settings.data-chains=3"
		hasWitness := func(flags ...string) bool {
			return strings.Contains(helm(t, append([]string{"upgrade", "--install", "catena", chartDir, anyImage, values}, flags...)...), "claimName: catena-state")
		}
		const dryRun = "--dry-run=server"
		require.True(t, hasWitness(dryRun))

		k.helm("install", "catena", chartDir, anyImage, values, "--set=persistence.witness.enabled=false")
		keys := k.secret("catena-auth")
		root := user{string(keys["access-key"]), string(keys["secret-key"])}
		root.put(k.awaitReady("catena-0"))
		require.False(t, hasWitness(dryRun), "an upgrade adds no claim")

		k.helm("upgrade", "catena", chartDir, anyImage, values, "--set=persistence.witness.enabled=true", "--wait")
		require.True(t, hasWitness(dryRun), "an upgrade removes no claim")
		require.True(t, k.awaitReady("catena-0").readStatus().Witness.Active)
		k.remove("catena-0")
		require.NoError(t, os.RemoveAll(filepath.Join(k.dir, "data-1-catena-0")))
		root.get(k.awaitReady("catena-0"))
	})
}

// A standalone server with TLS and generated keys survives a reinstallation under another user, and then becomes a cluster.
func TestInstallStandaloneAndGrow(t *testing.T) {
	withKube(t, func(k *kube) {
		k.send("POST", core+"secrets", fmt.Sprintf("metadata: {name: tls}\nstringData: {tls.crt: %q, tls.key: %q}", k.read(k.cert.CertFile), k.read(k.cert.KeyFile)))
		k.addWitnessVolume()
		install := func(more ...string) {
			k.helm(append([]string{"upgrade", "--install", "catena", chartDir, anyImage, "--wait", "--set=cluster.minReadySeconds=2,settings.drain-delay=0s",
				"--set=tls.existingSecret=tls,persistence.volumes=2,provision.buckets[0].name=backups,settings.tablets=2,settings.data-chains=3"}, more...)...)
		}
		install()
		keys := k.secret("catena-auth")
		root := user{string(keys["access-key"]), string(keys["secret-key"])}
		root.put(k.awaitReady("catena-0"))

		// An installation whose pods OpenShift has admitted keeps its user.
		k.pretendOpenShift()
		install("--set=podLabels.a=b")
		require.Equal(t, 65532, k.awaitReady("catena-0").Spec.SecurityContext.RunAsUser)

		// A new one gets another, which must work with the files of the first.
		k.helm("uninstall", "catena")
		k.remove("catena-0")
		install()
		first := k.awaitReady("catena-0")
		require.Equal(t, assignedID, first.Spec.SecurityContext.RunAsUser)
		root.get(first)
		root.put(first)

		install("--set=mode=cluster")
		secret := k.secret("catena-join")
		root.get(k.awaitReady("catena-2"))
		k.helm("upgrade", "catena", chartDir, "--reuse-values", "--set=cluster.antiAffinity=soft")
		require.Equal(t, secret, k.secret("catena-join"))
		require.Equal(t, keys, k.secret("catena-auth"))
	})
}
