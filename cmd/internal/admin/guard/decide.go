package guard

import (
	"errors"
	"fmt"
	"slices"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
)

// pod is a pod of the cluster. Its name is also its host in the status. Only the name is set if the pod does not exist.
type pod struct {
	name, uid string
	restarts  int
	// admin is the address of its admin listener.
	admin   string
	usesTLS bool
	// A pod that is being deleted is neither running, ready nor outdated.
	isRunning, isReady, isOutdated bool
	// isExcluded is set if its label puts it outside the disruption budget.
	isExcluded bool
}

// view is what the guard knows at one time.
type view struct {
	pods []pod
	// status is from a pod whose masters have a leader. If there is none, it is nil, and statusErr has the reason.
	status    *adminapi.Status
	statusErr error
}

// decision is what the guard does once the decision has lasted for the quiet time. The zero value allows an eviction.
type decision struct {
	// waitFor is why no pod may go.
	waitFor string
	// replace is the pod to delete.
	replace pod
}

// decide returns the next step. An outdated pod that is away already is replaced first, because the update may be what mends it.
func decide(v view) decision {
	lack := findLack(v)
	for _, p := range slices.Backward(v.pods) {
		if p.isOutdated && (isAway(v, p) || !p.isReady && lack == nil) {
			return decision{replace: p}
		}
	}
	for _, p := range v.pods {
		if !p.isReady {
			return decision{waitFor: "pod " + p.name + " is not ready"}
		}
	}
	if lack != nil {
		return decision{waitFor: lack.Error()}
	}
	for _, p := range slices.Backward(v.pods) {
		if p.isOutdated {
			return decision{replace: p}
		}
	}
	return decision{}
}

// isAway reports whether the cluster loses nothing if a pod stops.
func isAway(v view, p pod) bool {
	switch {
	case !p.isRunning:
		return true
	case v.status == nil: // no cluster serves, for example after an installation with a wrong setting
		return !slices.ContainsFunc(v.pods, func(p pod) bool { return p.isReady })
	case v.status.Node == "": // the new pods wait for this single server to become a node
		return v.status.Host == p.name
	}
	return !p.isReady && !isMember(v.status, p)
}

// shouldExclude reports whether a pod belongs outside the disruption budget. The budget would refuse to evict even a pod that is
// down, and so block the repair of its machine. Such a pod stays outside until it is ready, because it may crash again and again.
func shouldExclude(v view, p pod) bool {
	if p.uid == "" || p.isReady {
		return false
	}
	return p.isExcluded || !p.isRunning || v.status != nil && v.status.Node != "" && !isMember(v.status, p)
}

func isMember(st *adminapi.Status, p pod) bool {
	return slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.Host == p.name && n.Alive })
}

// findLack returns nil if every pod is a member, and the cluster has all its copies and voters.
func findLack(v view) error {
	st := v.status
	if st == nil {
		return v.statusErr
	}
	for _, p := range v.pods {
		if !p.isRunning || !isMember(st, p) {
			return fmt.Errorf("pod %s is not a working node of the cluster", p.name)
		}
	}
	for _, n := range st.Nodes {
		if !n.MaintenanceUntil.IsZero() {
			return fmt.Errorf("host %s is in maintenance, so it may stop at any time", n.Host)
		}
	}
	if st.FactorGrowth != "" { // a new cluster has all copies of a factor that is still 1
		return errors.New(st.FactorGrowth)
	}
	return status.CheckHealth(*st, status.KindMoving) // a conversion keeps all copies, and may take days
}
