package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

// Merge combines the masters' status with the views of the nodes. The result has no advice yet: see Diagnose.
func Merge(st *master.Status, views *ClusterView, m *chain.Map) adminapi.Status {
	out := adminapi.Status{
		Cluster: st.Cluster.String(), VotersWanted: st.VotersWanted, VotersReady: st.VotersReady,
		MapVersion: st.Version, Factor: int(st.Factor), Tablets: st.Tablets, DataChains: st.DataChains,
		Chains: st.Chains, Below: st.BelowFactor, Confirming: st.Confirming, Above: st.AboveFactor,
		Unwritable: st.Unwritable, Full: st.Refusing, SharingHost: st.SharingHost, StorageHosts: st.StorageHosts,
		Masters: mastersOf(st, views), Trouble: []adminapi.Chain{}, Plan: planLines(st.Plan), PlanNotes: st.Notes, Forced: []adminapi.Forced{},
		Node: OptionalID(views.Self), Nodes: nodesOf(st, views), Feature: st.Feature, Leader: OptionalID(st.Leader),
		Repair: RepairSettingsOf(st.Repair), FactorGrowth: st.FactorGrowth, Trust: trustOf(m, st.Nodes),
	}
	local, total := views.Nodes[views.Self], views.total()
	out.Stores, out.Ignored = StoresOf(st, views, m), local.Ignored
	out.Space, out.StateDirError = adminapi.Total(out.Stores), local.StateDirError
	out.RestingSince = ToSecond(local.RestingSince)
	if out.Releasing = releaseOf(total.Release); out.Releasing != nil {
		for _, s := range out.Stores {
			if s.Space != nil {
				out.Releasing.Bytes += s.Space.Releasing
			}
		}
	}
	addPlacement(&out, st)
	if out.StorageHosts == 0 { // no master has answered, or the leader has a release without the count
		out.StorageHosts = StorageHosts(out)
	}
	out.MissingReads, out.Expiry = total.MissingReads, expiryOf(total.Expiry)
	addCopies(&out, st, views, m)
	out.IgnoredSettings = codedConflicts(st, views)
	out.Settings, out.UploadExpiryError = CompareSettings(views, m), total.Expiry.UploadError
	addAccessProblems(&out, views)
	addEncryption(&out, views, m)
	for i := range st.Below {
		out.Trouble = append(out.Trouble, chainFor(&st.Below[i]))
	}
	for _, f := range st.Forced {
		out.Forced = append(out.Forced, forcedFor(f, st.Losses))
	}
	out.KeptAfterRestore = hasHold(st.Losses)
	addRoomWaits(&out, views)
	return out
}

// RepairSettingsOf returns the settings of repair for the API.
func RepairSettingsOf(s chain.RepairSettings) adminapi.RepairSettings {
	return adminapi.RepairSettings{Share: int(s.Share), Cap: s.Cap, ReplaceAfter: s.ReplaceAfterMs / 1000}
}

// mastersOf returns the voters, and the stores that could become one.
func mastersOf(st *master.Status, views *ClusterView) []adminapi.Master {
	out := []adminapi.Master{}
	for _, v := range withDeadVoters(st, views) {
		works := slices.ContainsFunc(st.Stores, func(s master.StoreStatus) bool { return s.ID == v.Store && storeState(&s) == "live" })
		if v.Role != master.RoleSpare || works || st.Leader.IsZero() { // only a leader knows which stores work
			out = append(out, adminapi.Master{Store: v.Store.String(), Node: OptionalID(v.Node), Role: v.Role, Reason: v.Reason, Listed: v.Listed})
		}
	}
	return out
}

// planLines splits the plan into lines. There are none if nothing is to change.
func planLines(plan string) []string {
	if plan == state.Describe(nil) {
		return []string{}
	}
	return strings.Split(strings.TrimSuffix(plan, "\n"), "\n")
}

func chainFor(c *master.ChainStatus) adminapi.Chain {
	cfg := &c.Config
	out := adminapi.Chain{
		ID: cfg.Chain, Kind: cfg.Kind.String(), Epoch: cfg.Epoch, Factor: int(cfg.Factor), MinAck: int(cfg.MinAck),
		Serving: replicas(cfg.Serving), Settled: replicas(cfg.Settled), Syncing: replicas(cfg.Syncing),
		Recoverable: replicas(cfg.Recoverable), Former: []adminapi.Replica{}, FormerUntil: []chain.Epoch{}, Unwritable: c.Unwritable, Down: c.Down, Next: c.Next,
		Confirming: c.Confirming, PauseSeconds: int64((c.Pause + time.Second - 1) / time.Second),
	}
	if cfg.Kind == chain.KindCoded {
		out.Group = cfg.Group()
	}
	for _, f := range c.LastServed() {
		if !cfg.Member(f.Replica) {
			out.Former = append(out.Former, adminapi.Replica(f.Replica))
			out.FormerUntil = append(out.FormerUntil, f.Epoch)
		}
	}
	return out
}

func replicas(ids []chain.ReplicaID) []adminapi.Replica {
	out := make([]adminapi.Replica, len(ids))
	for i, id := range ids {
		out[i] = adminapi.Replica(id)
	}
	return out
}

// nodesOf returns the nodes for the API.
func nodesOf(st *master.Status, views *ClusterView) (out []adminapi.Node) {
	for _, n := range st.Nodes {
		a := adminapi.Node{
			ID: n.ID.String(), Host: n.Host, Address: n.Address, Roles: strings.Split(n.Roles.String(), ","), Feature: n.Feature,
			Voter: n.Voter, Intent: string(n.Intent), Alive: n.Alive, Reason: n.Seen, Error: phrase.FirstLine(views.Errs[n.ID]),
			MaintenanceUntil: endOf(time.Duration(st.Maintenance[n.ID])), Locked: n.Trust.Locked, ReplacingKey: n.Trust.ReplaceKey,
		}
		if v := views.Nodes[n.ID]; v != nil {
			a.HasLeader, a.Unheard = v.HasLeader, !n.Alive && !st.Leader.IsZero()
			a.CannotReach, a.MasterDiskFull = views.responding(v.Unreachable), v.MasterDiskFull
			if n.ID != views.Self {
				a.Ignored, a.StateDirError = v.Ignored, v.StateDirError
			}
		}
		out = append(out, a)
	}
	return out
}

// withDeadVoters returns the voters of a status. If there is no leader, it adds those that their own nodes report as dead.
func withDeadVoters(st *master.Status, views *ClusterView) []master.VoterStatus {
	if !st.Leader.IsZero() {
		return st.Voters
	}
	voters := slices.Clone(st.Voters)
	for _, n := range st.Nodes {
		if v := views.Nodes[n.ID]; v != nil {
			for _, dead := range v.DeadVoters {
				dead.Node = n.ID
				voters = append(slices.DeleteFunc(voters, func(o master.VoterStatus) bool { return o.Store == dead.Store }), dead)
			}
		}
	}
	return voters
}

// addPlacement extends a status with the forecast's data, and marks the drained stores and nodes. The status and the forecast
// list their stores in the same order.
func addPlacement(out *adminapi.Status, st *master.Status) {
	f := &st.Forecast
	out.Paused = f.Paused
	for i := range out.Stores {
		a, s := &out.Stores[i], &st.Stores[i]
		a.Zone, a.Rack, a.Class, a.Removed = s.Domain[0], s.Domain[1], s.Class, s.Removed
		if j := slices.IndexFunc(f.Stores, func(o state.StoreForecast) bool { return o.ID == s.ID }); j >= 0 {
			a.Capacity, a.ReplicaBytes = f.Stores[j].Capacity, f.Stores[j].BytesNow
		}
		a.Drained = a.Intent != "" && !a.Removed && StoreNeededFor(*out, *a) == ""
	}
	for i := range out.Nodes {
		n := &out.Nodes[i]
		n.Drained = n.Intent != "" && NodeNeededFor(*out, *n) == ""
	}
}

// addAccessProblems adds what the gateways report about their audit logs, identity records and people.
func addAccessProblems(out *adminapi.Status, views *ClusterView) {
	for id, v := range views.Nodes {
		out.DamagedIdentities = max(out.DamagedIdentities, v.DamagedIdentities) // all gateways read the same records
		out.AuditWebhooks = append(out.AuditWebhooks, v.AuditWebhooks...)
		addPeople(&out.People, v.People)
		switch {
		case v.AuditLogError == "":
		case id.IsZero():
			out.AuditLogErrors = append(out.AuditLogErrors, v.AuditLogError)
		default:
			out.AuditLogErrors = append(out.AuditLogErrors, fmt.Sprintf("node %.8s: %s", id, v.AuditLogError))
		}
	}
	slices.Sort(out.AuditLogErrors)
	slices.SortFunc(out.AuditWebhooks, func(a, b adminapi.AuditWebhook) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Host, b.Host))
	})
}
