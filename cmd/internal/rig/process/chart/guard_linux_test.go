package chart

import (
	"bytes"
	"crypto/rand"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/release"
)

// copyRelease copies the binary and the chart of 0.3, which has no guard, to the names `released` and `released-chart`.
func copyRelease(t *testing.T, dir string) {
	r := release.All[2]
	binary, err := r.Binary(t.Context())
	require.NoError(t, err)
	source, err := r.Source(t.Context())
	require.NoError(t, err)
	for from, to := range map[string]string{binary: "released", filepath.Join(source, "deploy/helm"): "released-chart"} {
		_, err = harness.RunIn(t.Context(), dir, "cp", "-r", from, to)
		require.NoError(t, err)
	}
}

func (k *kube) evict(name string) error {
	return k.call("POST", core+"pods/"+name+"/eviction", "apiVersion: policy/v1\nkind: Eviction\nmetadata: {name: "+name+"}", nil)
}

// requireNoEviction tries to evict pods for several times as long as the guard needs to act.
func (k *kube) requireNoEviction(names ...string) {
	k.t.Helper()
	end := time.Now().Add(12 * time.Second)
	k.await("the end of the attempts", func() error {
		for _, name := range names {
			require.ErrorContains(k.t, k.evict(name), "disruption budget", name)
		}
		return unless(time.Now().After(end), "they continue")
	})
}

// watchStops fails the test if a pod stops while another is away or a copy is missing. It returns the names of those that stop.
func (k *kube) watchStops() *[]string {
	var stopped []string
	k.onStop = func(p *pod) {
		name := p.Metadata.Name
		if name == guardPod {
			return
		}
		for _, other := range clusterPods {
			o := k.pods[other]
			require.True(k.t, o != nil && o.isRunning() && !o.isStopping, "%s stops while %s is away", name, other)
		}
		require.False(k.t, status.IsDegraded(p.readStatus()), "%s stops while a copy is missing", name)
		stopped = append(stopped, name)
	}
	return &stopped
}

func (k *kube) awaitGuardLog(text string) {
	k.t.Helper()
	k.await("the guard's line "+text, func() error {
		p := k.pods[guardPod]
		return unless(p != nil && p.isRunning() && strings.Contains(p.process.log.String(), text), "it is missing")
	})
}

// awaitGuardSeesAllReady waits until the guard refuses evictions for another reason than an unready pod. It has then put the pods
// that were down back into the budget.
func (k *kube) awaitGuardSeesAllReady() {
	k.t.Helper()
	const refusal = "no pod may stop"
	k.awaitGuardLog(refusal)
	k.await("a round of the guard with all pods ready", func() error {
		log := k.pods[guardPod].process.log.String()
		return unless(!strings.Contains(log[strings.LastIndex(log, refusal):], "is not ready"), "it still waits for a pod")
	})
}

func TestUpdatesTakeOnePodAtATime(t *testing.T) {
	withKube(t, func(k *kube) {
		backup := k.addSecret()
		k.helm("install", "catena", k.dir+"/released-chart", "--set=image.repository=released,image.tag=old", fullValues, "--wait")
		first := k.awaitReady(clusterPods...)
		first.exec("plan", "wait")
		backup.put(first)
		stopped := k.watchStops()

		k.helm("upgrade", "catena", chartDir, anyImage, "--reuse-values", "--wait")
		require.Equal(t, []string{"catena-2", "catena-1", "catena-0"}, *stopped)
		*stopped = nil

		// The lowest pod is down, and misses writes. A rolling update would stop the highest.
		serving := k.awaitReady("catena-1")
		serving.exec("repair", "set", "--cap=1MiB")
		k.crashing["catena-0"] = true
		k.awaitGuardLog("pod catena-0 is not ready")
		k.send("PATCH", sets+"catena", `{"spec": {"template": {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}}}}`)
		k.awaitGuardLog("replacing an outdated pod\" pod=catena-0")
		k.requireNoEviction("catena-1", "catena-2")
		k.await("the eviction of the pod that is down", func() error { return k.evict("catena-0") })
		missed := make([]byte, 128<<20)
		rand.Read(missed)
		_, err := backup.client(serving).PutObject(t.Context(), "backups", "missed", bytes.NewReader(missed), int64(len(missed)), minio.PutObjectOptions{})
		require.NoError(t, err)

		// It returns, and is ready long before it has caught up.
		clear(k.crashing)
		k.awaitReady(clusterPods...)
		// Until the guard's next round, that pod itself may still be evicted, but no other.
		k.await("its return into the budget", func() error {
			require.ErrorContains(t, k.evict("catena-1"), "disruption budget")
			var p struct {
				Metadata struct{ Labels map[string]string }
			}
			k.get(core+"pods/catena-0", &p)
			return unless(p.Metadata.Labels["catena/budget"] != "excluded", "it is excluded")
		})
		k.requireNoEviction(clusterPods...)
		require.True(t, status.IsDegraded(serving.readStatus()))
		require.Empty(t, *stopped)
		require.Len(t, k.endpoints("catena"), 3)
		backup.get(k.pods["catena-0"])

		serving.exec("repair", "set", "--cap=default")
		k.awaitReady(guardPod)
		require.Equal(t, []string{"catena-2", "catena-1"}, *stopped)
		backup.get(k.awaitReady(clusterPods...))

		// Without a working guard, no pod goes.
		k.crashing[guardPod] = true
		k.awaitClosedBudget()
		k.requireNoEviction(clusterPods...)

		// The operator can still go back to the chart without a guard.
		k.onStop = nil
		k.helm("rollback", "catena", "1", "--wait")
		k.await("the old image", func() error {
			isNew := func(name string) bool { return k.pods[name] == nil || k.pods[name].Image != "released:old" }
			return unless(!slices.ContainsFunc(clusterPods, isNew), "a pod lacks it")
		})
		backup.get(k.awaitReady(clusterPods...))
	})
}

func TestTheGuardLeavesAWayOut(t *testing.T) {
	withKube(t, func(k *kube) {
		backup := k.addSecret()
		k.helm("install", "catena", chartDir, anyImage, fullValues, "--wait")
		backup.put(k.awaitReady(clusterPods...))
		stopped := k.watchStops()

		// An upgrade whose pods do not start takes only one, and a rollback mends that.
		k.helm("upgrade", "catena", chartDir, "--reuse-values", "--set=podAnnotations.crashes=always")
		k.await("a pod that crashes", func() error {
			p := k.pods["catena-2"]
			return unless(p != nil && p.Metadata.Annotations["crashes"] != "", "there is none")
		})
		k.awaitGuardLog("pod catena-2 is not ready")
		k.requireNoEviction("catena-0", "catena-1")
		k.helm("rollback", "catena", "--wait")
		backup.get(k.awaitReady(clusterPods...))
		require.Equal(t, []string{"catena-2"}, *stopped)

		// A guard without rights says so, and does not hold up the removal of the chart.
		k.send("DELETE", "/apis/rbac.authorization.k8s.io/v1/namespaces/store/rolebindings/catena-guard", "")
		k.awaitGuardLog("forbidden")
		k.awaitClosedBudget()
		k.requireNoEviction(clusterPods...)
		k.helm("uninstall", "catena", "--wait")
	})
}

func (k *kube) awaitClosedBudget() {
	k.t.Helper()
	k.await("the closing of the budget", func() error {
		var budget struct{ Status struct{ CurrentHealthy int } }
		k.get("/apis/policy/v1/namespaces/store/poddisruptionbudgets/catena", &budget)
		return unless(!k.pods[guardPod].isReady && budget.Status.CurrentHealthy == 3, "it is %+v", budget)
	})
}

// endpoints returns the addresses to which a service sends requests.
func (k *kube) endpoints(service string) (all []struct{ IP string }) {
	var e struct {
		Subsets []struct{ Addresses []struct{ IP string } }
	}
	k.get(core+"endpoints/"+service, &e)
	for _, subset := range e.Subsets {
		all = append(all, subset.Addresses...)
	}
	return all
}
