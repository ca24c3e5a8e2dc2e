package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

// LostStores describes the stores of some lost chains. ownHost is the host of a server without a network.
func LostStores(st *master.Status, views *ClusterView, lost []state.LostChain, ownHost string) (out []adminapi.LostStore) {
	if len(st.Nodes) > 0 {
		ownHost = ""
	}
	for i := range st.Stores {
		s := &st.Stores[i]
		if !slices.ContainsFunc(lost, func(l state.LostChain) bool { return slices.Contains(l.Stores, s.ID) }) {
			continue
		}
		v, _ := views.store(s.ID)
		a := storeFor(st, s, v)
		l := adminapi.LostStore{ID: s.ID, Host: cmp.Or(a.Host, ownHost), Path: a.Path, State: a.State, Reason: a.Reason}
		if s.Away != nil {
			l.AwaySince, l.AwayOrLonger, l.AwaitedUntil = ToSecond(time.Now().Add(-s.Away.For)), s.Away.OrLonger, endOf(s.Away.WaitLeft)
		}
		l.Obstacle = obstacleToLoss(st, s, v, l.Host)
		out = append(out, l)
	}
	return out
}

// obstacleToLoss describes why a store is expected back with its data, or is empty.
func obstacleToLoss(st *master.Status, s *master.StoreStatus, v StoreView, host string) string {
	switch {
	case s.Alive || s.State == chain.StoreReplaced:
		return ""
	case st.Maintenance[s.Node] > 0:
		return fmt.Sprintf("its host is in maintenance: start catena there again; if the store is lost for good, %s ends the maintenance", quoted(endCommand(host)))
	case v.Failure.Starved:
		return "its disk is only full: free space there, and restart its server; if the store is lost for good, restart without its disk"
	}
	return ""
}
