package operator

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/transporttest"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
)

func TestViewsOfOtherNodesAreCleaned(t *testing.T) {
	view := func(text string) status.NodeView {
		return status.NodeView{
			Stores:  map[chain.StoreID]status.StoreView{{1}: {Path: text, Inaccessible: text, Space: &adminapi.Space{Device: text, Disk: text}}},
			Ignored: []adminapi.IgnoredDir{{Path: text, Reason: text}}, StateDirError: text,
		}
	}
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork()
		start := func(id byte, address string, roles chain.Roles) *transport.Endpoint {
			e, err := transport.New(transport.Config{
				Self: transport.Peer{Node: chain.NodeID{id}, Roles: roles}, Address: address, Insecure: true, Dial: network.Dialer(address),
			})
			require.NoError(t, err)
			listener := network.Listen(address)
			go func() { _ = e.Serve(listener) }()
			t.Cleanup(func() { _ = e.Close() })
			return e
		}
		own, other := start(1, "own", chain.AllRoles), start(2, "other", chain.RoleStore)
		transport.HandleJSON(other, viewService, chain.AllRoles, 1<<10, func(context.Context, transport.Peer, struct{}) (status.NodeView, error) {
			return view("/dätä" + fixture.Hostile + "\nforged\tline"), nil
		})
		own.Learn(other.Self().Node, "other")
		got, err := askView(t.Context(), own, other.Self().Node)
		require.NoError(t, err)
		require.Equal(t, view("/dätä?]52;c;cm0=??2J??forged?line"), got)
	})
}

// Without a majority of the masters, commands used to ask for a retry, which cannot help.
func TestCommandsAreRefusedWithoutAMajority(t *testing.T) {
	var refusal *adminapi.Refusal
	require.ErrorAs(t, operatorError(master.ErrNoMajority), &refusal)
	require.Contains(t, refusal.Reason, "the masters lack a majority, so nothing was changed")
	require.ErrorIs(t, operatorError(master.ErrNoLeader), adminapi.ErrUnavailable)
}

// A leader that answers late may have applied the change.
func TestALateAnswerOfTheLeaderIsNoLackOfOne(t *testing.T) {
	err := operatorError(fmt.Errorf("%w: %w", master.ErrNoLeader, context.DeadlineExceeded))
	require.ErrorIs(t, err, adminapi.ErrUnavailable)
	require.ErrorContains(t, err, "may still take effect")
	require.NotContains(t, err.Error(), "no leader")
	require.ErrorContains(t, operatorError(master.ErrNoLeader), "the masters have no leader")
	require.Equal(t, adminapi.ErrUnavailable, statusError(errors.Join(master.ErrNoLeader, master.ErrNoLeader)))
	require.NoError(t, statusError(nil))
}

// Regression: `plan add` counted the reserve of a new disk as room, and promised moves that never happened.
func TestAProposedDiskHasAReserve(t *testing.T) {
	p, err := ProposalOf(adminapi.PlanRequest{Action: adminapi.ActionAdd, Add: []adminapi.ProposedStore{{Capacity: 500 << 20}}})
	require.NoError(t, err)
	require.InDelta(t, 316<<20, p.Add[0].Capacity, 1<<20, "as `store list` shows for such a disk")
}
