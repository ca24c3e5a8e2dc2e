package main

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

// plannedCluster records the requests to its planner, and answers each with the same plan.
type plannedCluster struct {
	*fakeCluster
	plan     adminapi.Plan
	requests []adminapi.PlanRequest
	without  []chain.NodeID
	// after, if set, changes the status when a request is carried out.
	after func(*adminapi.Status)
	// isRemoved makes the node answer like one that has left the cluster.
	isRemoved bool
}

func (c *plannedCluster) handlers() []listener.Handler {
	return append(c.fakeCluster.handlers()[1:], bindStatus(c.Status),
		listener.Bind(adminapi.OpPlan, c.Plan), listener.Bind(adminapi.OpUpgrade, c.Upgrade), listener.Bind(adminapi.OpToken, c.Token))
}

func (c *plannedCluster) Status(context.Context) (adminapi.Status, error) {
	if c.isRemoved {
		return adminapi.Status{}, adminapi.ErrRemoved
	}
	return c.st, nil
}

func (c *plannedCluster) Plan(_ context.Context, in adminapi.PlanRequest) (adminapi.Plan, error) {
	c.requests = append(c.requests, in)
	if c.after != nil && !in.DryRun {
		c.after(&c.st)
	}
	return c.plan, nil
}

func (c *plannedCluster) Upgrade(_ context.Context, in adminapi.UpgradeRequest) (_ adminapi.UpgradeResponse, err error) {
	c.without, err = in.Nodes()
	return adminapi.UpgradeResponse{From: 8, To: 9}, err
}

// listenPlanned serves TwoHosts with a plan that empties h1:/d2. The function runs a command that must succeed.
func listenPlanned(t *testing.T) (c *plannedCluster, env []string, succeed func(args string) string) {
	c = &plannedCluster{fakeCluster: &fakeCluster{st: fixture.TwoHosts()}, plan: adminapi.Plan{
		Moves: []adminapi.Move{
			{Chain: 7, Kind: "data", From: fixture.FullID("aaaa2"), To: fixture.FullID("aaaa1"), Bytes: 9 << 30, Reason: "drain", Running: true},
			{Chain: 12, Kind: "index", To: fixture.FullID("aaaa1"), Bytes: 1 << 30, Reason: "repair"},
		},
		Bytes: 10 << 30, Seconds: 180, Rate: 57 << 20, Basis: "assumed", Notes: []string{"host h1 gets \x1b[31mfull"}, Reverts: "use store aaaa2000 again",
		Stores: []adminapi.PlannedStore{
			{ID: fixture.FullID("aaaa1"), Capacity: 100 << 30, BytesNow: 20 << 30, BytesAfter: 30 << 30, ReplicasNow: 20, ReplicasAfter: 30},
			{ID: fixture.FullID("d1bb"), Capacity: 100 << 30, BytesNow: 30 << 30, BytesAfter: 30 << 30, ReplicasNow: 30, ReplicasAfter: 30},
			{ID: fixture.FullID("aaaa2"), Capacity: 100 << 30, BytesNow: 10 << 30, ReplicasNow: 10},
		},
	}}
	env = operatorEnv(listen(t, c, fixture.OperatorKeys(), ""))
	return c, env, func(args string) string {
		t.Helper()
		code, out, errOut := command(t, env, strings.Fields(args)...)
		require.Equal(t, cli.ExitOK, code, "%s: %s", args, errOut)
		return out
	}
}

func TestPlanCommandsSendTheirRequests(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	d2, h2 := []string{fixture.FullID("aaaa2")}, fixture.FullID("2222")
	for args, want := range map[string]adminapi.PlanRequest{
		"plan":                                {},
		"plan drain /d2":                      {Action: "drain", Stores: d2, DryRun: true},
		"plan drain --node h2":                {Action: "drain", Node: h2, DryRun: true},
		"plan factor 3":                       {Action: "factor", Factor: 3, DryRun: true},
		"plan add 1TiB --host h2":             {Action: "add", Add: []adminapi.ProposedStore{{Capacity: 1 << 40, Host: "h2", Zone: "z-h2"}}, DryRun: true},
		"plan add 1GiB --class ssd":           {Action: "add", Add: []adminapi.ProposedStore{{Capacity: 1 << 30, Host: "new", Class: "ssd"}}, DryRun: true},
		"plan stop":                           {Action: "stop"},
		"plan resume":                         {Action: "resume"},
		"plan revert":                         {Action: "revert"},
		"store drain /d2 aaaa2":               {Action: "drain", Stores: d2},
		"store drain --cancel /d2":            {Action: "cancel", Stores: d2},
		"store remove /d2 --dry-run --wait":   {Action: "remove", Stores: d2, DryRun: true},
		"node drain h2":                       {Action: "drain", Node: h2},
		"node remove 2222 --accept-host-risk": {Action: "remove", Node: h2, AcceptHostRisk: true},
	} {
		out := succeed(args)
		require.Equal(t, want, c.requests[len(c.requests)-1], args)
		require.Equal(t, want.DryRun, strings.Contains(out, "nothing was changed"), args)
		require.True(t, json.Valid([]byte(succeed(args+" --json"))), args)
	}
}

func TestPlanAddAcceptsTheClassHDD(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	succeed("plan add 1TiB --class hdd")
	p, err := operator.ProposalOf(c.requests[0])
	require.NoError(t, err)
	require.Empty(t, p.Add[0].Class, "as for a real store of that class")
}

func TestPlanCommandsRejectWrongArguments(t *testing.T) {
	c, env, _ := listenPlanned(t)
	for args, want := range map[string]string{
		"plan drain": "want catena plan drain (STORE... | --node NODE)", "plan drain /d2 --node h2": "want catena plan drain",
		"plan add 4,5TB": "such as 500GiB or 1.5TB", "plan add 4": "not the size of a disk", "plan add 1TiB --class tape": "unknown class",
		"plan factor 0": "not a number of copies", "plan go": "unknown command", "store remove": "want catena store remove STORE...",
		"store remove /d2 /d9": `no disk "/d9"`, "node remove h1 h2": "want catena node remove NODE", "node drain h9": `no host "h9"`,
	} {
		code, _, errOut := command(t, env, strings.Fields(args)...)
		require.Equal(t, cli.ExitUsage, code, args)
		require.Contains(t, errOut, want, args)
	}
	require.Empty(t, c.requests)
}

func TestPlanText(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	require.Equal(t, `dry run of draining disk h1:/d2
2 moves (1 running), 10.0GiB to copy: about 3 minutes, a guess until the first copies are measured

  id        disk    capacity  copies    data                use
  aaaa1000  h1:/d1  100.0GiB  20 -> 30  20.0GiB -> 30.0GiB  20% -> 30%
  aaaa2000  h1:/d2  100.0GiB  10 -> 0   10.0GiB -> 0B       10% -> 0%
  d1bb0000  h2:/d1  100.0GiB  30        30.0GiB             30%

  chain  kind   from      to        size    state    reason
  7      data   aaaa2000  aaaa1000  9.0GiB  running  drain
  12     index  -         aaaa1000  1.0GiB  planned  repair

note: host h1 gets ?[31mfull
nothing was changed; to do it: catena store drain aaaa2000
`, succeed("plan drain /d2 --moves"))

	c.plan.Stores = append(c.plan.Stores, adminapi.PlannedStore{ID: fixture.FullID("ffff"), Capacity: 1 << 40, ReplicasAfter: 9})
	require.Regexp(t, `\n  new 1 +1.0TiB +0 -> 9`, succeed("plan add 1TiB"))
	c.plan = adminapi.Plan{Paused: true}
	require.Equal(t, "nothing to move\n\n"+status.PausedNote, succeed("plan"))
}

func TestListsAndStatusShowIntents(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	c.st.Paused, c.st.Nodes[1].Intent, c.st.Stores[1].Intent = true, "remove", "remove"
	c.st.Stores[1].State = "absent"
	s := &c.st.Stores[2]
	s.Intent, s.Drained, s.Replicas, s.ReplicaBytes = "drain", true, 0, 0
	require.Equal(t, `id        zone  disk    capacity  data     use  voter  state
aaaa1000  z-h1  h1:/d1  100.0GiB  20.0GiB  20%  yes    live
aaaa2000  z-h1  h1:/d2  100.0GiB  0B       0%   no     drained
d1bb0000  z-h2  h2:/d1  100.0GiB  30.0GiB  30%  no     removing, absent
disk h1:/d2 is drained: it is safe to unplug its disk
  to take it out of the cluster: catena store remove aaaa2000
  until you remove it, it may get copies again if another disk fails: check `+"`catena store list`"+` just before you unplug it
`+status.PausedNote, succeed("store list"))
	require.Regexp(t, `cccc0000 .* removed\n`, succeed("store list --all"))
	require.Regexp(t, `22220000 +h2 +h2:9002 +objectd,s3api +1 +30.0GiB +no +removing\n`, succeed("node list"))

	out := succeed("status --verbose")
	require.Regexp(t, `aaaa2000 +drained(?s:.*)22220000 .* removing\n`, out)
	require.Contains(t, out, "Moves and drains are stopped")
	require.NotContains(t, out, "cccc0000")
	require.NotContains(t, out, "replaced")
}

func TestRemoveWaitsAndSaysThatTheDiskMayGo(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	c.after = func(st *adminapi.Status) {
		st.Stores[2] = adminapi.Store{ID: st.Stores[2].ID, State: "replaced", Removed: true}
	}
	require.Contains(t, succeed("store remove /d2 --wait"), "disk h1:/d2 is removed: it is safe to unplug its disk\n")
	require.True(t, json.Valid([]byte(succeed("store remove aaaa2 --wait --json"))))
}

// Regression: the command refused a dry run, and refused to repeat a removal while the masters had no leader.
func TestARemovalLeavesTheHostCheckToTheMasters(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	require.Contains(t, succeed("node remove h2 --dry-run --accept-host-risk"), "to do it: catena node remove 22220000 --accept-host-risk\n")
	require.Contains(t, succeed("node remove h2 --dry-run"), "to do it: catena node remove 22220000\n")
	for flag, want := range map[string]bool{"": false, " --accept-host-risk": true} {
		c.requests, c.st.Leader = nil, ""
		succeed("node remove h2" + flag)
		p, err := operator.ProposalOf(c.requests[0])
		require.NoError(t, err)
		require.Equal(t, want, p.AcceptHostRisk, flag)
	}
}

func TestConfirmationOfARemovalReachesTheMasters(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	for _, args := range []string{"store remove d1bb", "node remove h2"} {
		for flag, want := range map[string]bool{"": false, " --i-accept-data-loss": true} {
			c.requests = nil
			succeed(args + " --accept-host-risk" + flag)
			p, err := operator.ProposalOf(c.requests[0])
			require.NoError(t, err)
			require.Equal(t, want, p.AcceptDataLoss, args+flag)
		}
	}
}

func TestWaitSurvivesTheRemovalOfItsNode(t *testing.T) {
	c, env, succeed := listenPlanned(t)
	c.after = func(*adminapi.Status) { c.isRemoved = true }
	require.Contains(t, succeed("node remove h1 --wait --accept-host-risk"), "host h1 (11110000) is removed: it is safe to switch off its host\n")

	c.isRemoved = false
	code, out, errOut := command(t, env, "node", "remove", "h2", "--wait", "--accept-host-risk")
	require.Equal(t, cli.ExitFailed, code)
	require.NotContains(t, out, "safe", "another node was removed")
	require.Contains(t, errOut, "ask another one")
}

func TestUpgradeWithoutANode(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	require.Contains(t, succeed("upgrade --without h2"), "catena node remove 22220000\n")
	require.Equal(t, []chain.NodeID{{0x22, 0x22}}, c.without)
}

// Regression: the preview said "nothing to move" for a host with the last copies.
func TestABlockedDrainSaysSo(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	after := &adminapi.LayoutForecast{Obstacle: &adminapi.Obstacle{Cause: "No disk has room.", Remedy: "Add one."}}
	c.plan.After = after
	require.Contains(t, succeed("plan drain --node h2"), "The work cannot end yet. No disk has room. Add one.", "beside other moves")
	c.plan = adminapi.Plan{Stores: c.plan.Stores[1:2], After: after}
	require.Contains(t, succeed("plan remove --node h2"), "nothing can move now\nThe work cannot end yet.")
	after.Obstacle = nil
	require.Contains(t, succeed("node drain --cancel h2"), "nothing to move\nAfterwards: ")
}
