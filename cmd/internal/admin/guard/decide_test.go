package guard

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// The package rig/process/chart tests the guard with real controllers and servers.

// outdatedCluster returns three ready pods that have all copies, and that all await an update.
func outdatedCluster() view {
	v := view{status: &adminapi.Status{Node: "a", Leader: "a", Factor: 3, MapVersion: 1, Chains: 4, VotersReady: 3, VotersWanted: 3}}
	for _, name := range []string{"a", "b", "c"} {
		v.pods = append(v.pods, pod{name: name, isRunning: true, isReady: true, isOutdated: true})
		v.status.Nodes = append(v.status.Nodes, adminapi.Node{ID: name, Host: name, Alive: true})
	}
	return v
}

func TestDecide(t *testing.T) {
	loseStatus := func(v *view) { v.status, v.statusErr = nil, errors.New("no answer") }
	for _, c := range []struct {
		name             string
		change           func(*view)
		replace, waitFor string
	}{
		{name: "all is well", change: func(*view) {}, replace: "c"},
		{name: "the last pod is new", change: func(v *view) { v.pods[2].isOutdated = false }, replace: "b"},
		{name: "a ready pod catches up", change: func(v *view) { v.status.Below = 1 }, waitFor: "confirming a change"},
		{name: "a voter catches up", change: func(v *view) { v.status.VotersReady = 2 }, waitFor: "own records"},
		{name: "the factor will rise", change: func(v *view) { v.status.FactorGrowth = "it rises" }, waitFor: "it rises"},
		{name: "an object is damaged", change: func(v *view) { v.status.DamagedObjects = []adminapi.DamagedObject{{}} }, waitFor: "Files are damaged"},
		{name: "maintenance", change: func(v *view) { v.status.Nodes[0].MaintenanceUntil = time.Now() }, waitFor: "maintenance"},
		{name: "a pod has not joined", change: func(v *view) { v.status.Nodes = v.status.Nodes[:2] }, waitFor: "pod c is not a working node"},
		{name: "no status", change: loseStatus, waitFor: "no answer"},
		{name: "a lower pod is being deleted", change: func(v *view) { v.pods[0] = pod{name: "a"} }, waitFor: "pod a is not ready"},
		{name: "a lower pod crashes", change: func(v *view) { v.pods[0] = pod{name: "a", isOutdated: true} }, replace: "a"},
		{name: "a pod is cut off", change: func(v *view) { v.pods[0].isReady, v.status.Nodes[0].Alive = false, false }, replace: "a"},
		{name: "an unready pod can be spared", change: func(v *view) { v.pods[0].isReady = false }, replace: "a"},
		{name: "an unready pod is needed", change: func(v *view) { v.pods[0].isReady, v.status.Below = false, 1 }, waitFor: "pod a is not ready"},
		{
			name:    "the masters have not noticed that another pod is gone",
			change:  func(v *view) { v.pods[0].isReady, v.pods[1] = false, pod{name: "b"} },
			waitFor: "pod a is not ready",
		},
		{name: "nothing serves", replace: "c", change: func(v *view) {
			loseStatus(v)
			for i := range v.pods {
				v.pods[i].isReady = false
			}
		}},
		{name: "a single server becomes a cluster", replace: "a", change: func(v *view) {
			v.status = &adminapi.Status{Host: "a", Leader: "a"}
			v.pods[1], v.pods[2] = pod{name: "b", isRunning: true}, pod{name: "c", isRunning: true}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := outdatedCluster()
			c.change(&v)
			d := decide(v)
			require.Equal(t, c.replace, d.replace.name)
			require.Contains(t, d.waitFor, c.waitFor)

			// An eviction needs more than an update: the pod that goes can be any.
			for i := range v.pods {
				v.pods[i].isOutdated = false
			}
			isWhole := c.name == "all is well" || c.name == "the last pod is new"
			require.Equal(t, isWhole, decide(v) == decision{})
		})
	}
}

func TestShouldExclude(t *testing.T) {
	serving := outdatedCluster()
	for name, c := range map[string]struct {
		view view
		pod  pod
		want bool
	}{
		"it crashes":                 {view: serving, pod: pod{name: "a", uid: "1"}, want: true},
		"it runs between crashes":    {view: serving, pod: pod{name: "a", uid: "1", isRunning: true, isExcluded: true}, want: true},
		"it has not joined":          {view: serving, pod: pod{name: "d", uid: "1", isRunning: true}, want: true},
		"it has recovered":           {view: serving, pod: pod{name: "a", uid: "1", isRunning: true, isReady: true, isExcluded: true}},
		"it is unready, but works":   {view: serving, pod: pod{name: "a", uid: "1", isRunning: true}},
		"the masters have no leader": {pod: pod{name: "a", uid: "1", isRunning: true}},
		"it does not exist":          {view: serving, pod: pod{name: "a"}},
	} {
		require.Equal(t, c.want, shouldExclude(c.view, c.pod), name)
	}
}
