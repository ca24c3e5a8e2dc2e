package adminapi

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// fullStatus returns a status in which every field is set.
func fullStatus() Status {
	id := func(n byte) chain.StoreID { return chain.StoreID{n, 15: n} }
	rep := Replica{Store: id(1), Incarnation: 2}
	at := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	return Status{
		Software: "catena test", Cluster: chain.ClusterID{9}.String(), Host: "here", Leader: id(1).String(),
		Masters:      []Master{{Store: id(1).String(), Role: "leader"}, {Store: id(2).String(), Role: "dead", Reason: "input/output error"}},
		VotersWanted: 2, VotersReady: 1, MapVersion: 7, Factor: 2, Tablets: 1, DataChains: 1, Chains: 2, Below: 1, Above: 1, Unwritable: 1, Full: 1, StorageHosts: 1, MissingReads: 3,
		Releasing: &Releasing{Bytes: 1, From: at, Until: at.Add(time.Minute), Partial: true}, CopySeconds: 700,
		ChunksBelow: 4, BytesBelow: 5, Uncounted: 1, TabletsBelow: 1, TabletBytesBelow: 6,
		Copies: &Copies{Repairs: 1, Moves: 2, Stopped: 3, BytesLeft: 7000, Rate: 10, Basis: "measured", Yields: true, RepairSeconds: 70},
		Stores: []Store{
			{
				ID: id(1).String(), Path: "/d1", State: "live", Alive: true, Full: true, SlowSince: at, HangingSince: at, Inaccessible: true, Replaces: id(3).String(), Replicas: 2, Leftover: 1, LeftoverUntil: at,
				Space: &Space{Used: 1, Free: 2, Kept: 7, Total: 11, Releasing: 1, Reserved: 1, Device: "8:1", Chunks: 3, ChunkBytes: 4, Damaged: 5, DamagedReads: 8, Quarantined: 6, QuarantinedBytes: 7, QuarantinedUntil: at},
			},
			{
				ID: id(2).String(), Path: "/d2", State: "absent", Reason: "left out", AwaySince: at, AwayOrLonger: true,
				WaitedUntil: at.Add(10 * time.Minute), Next: "start with it", OnlyCopy: 1,
			},
		},
		Space: TotalSpace{Used: 1, Free: 2, Devices: 1},
		Trouble: []Chain{{
			ID: 7, Kind: "index", Epoch: chain.Epoch{Recovery: 1, N: 4}, Factor: 2, MinAck: 2, Serving: []Replica{rep}, Settled: []Replica{rep},
			Syncing: []Replica{}, Recoverable: []Replica{rep}, Former: []Replica{}, FormerUntil: []chain.Epoch{}, Unwritable: true, Down: true, Next: "wait",
		}},
		Plan:   []string{"chain 9: fill it"},
		Forced: []Forced{{Chain: 3, Epoch: chain.Epoch{N: 2}, Replica: rep, Reason: "burnt"}},
	}
}

// The JSON of v1 must not change, including how it represents empty values.
func TestStatusOfV1(t *testing.T) {
	want, err := os.ReadFile("testdata/status.v1.json")
	require.NoError(t, err)
	got, err := json.MarshalIndent(fullStatus(), "", "  ")
	require.NoError(t, err)
	require.Equal(t, string(want), string(got)+"\n", "scripts rely on it: you may only add fields")
	var back Status
	require.NoError(t, json.Unmarshal(want, &back))
	require.Equal(t, fullStatus(), back)
}

func TestReplicaText(t *testing.T) {
	r := Replica{Store: chain.StoreID{15: 1}, Incarnation: 12}
	b, err := r.MarshalText()
	require.NoError(t, err)
	var back Replica
	require.NoError(t, back.UnmarshalText(b))
	require.Equal(t, r, back)
	for _, bad := range []string{"", "/", "1/1", r.Store.String(), r.Store.String() + "/0", r.Store.String() + "/-1", r.Store.String() + "/x", strings.Repeat("a", 1000)} {
		require.Error(t, back.UnmarshalText([]byte(bad)), bad)
	}
}

// Free space that several stores share counts once, and only if one of them is live.
func TestTotalCountsADeviceOnce(t *testing.T) {
	live := func(id, device string, used, free int64) Store {
		return Store{ID: id, State: "live", Alive: true, Space: &Space{Used: used, Free: free, Device: device}}
	}
	gone := live("e", "8:3", 5, 1000)
	gone.State, gone.Alive = "failed", false
	for _, tt := range []struct {
		stores []Store
		want   TotalSpace
	}{
		{nil, TotalSpace{}},
		{[]Store{live("a", "8:1", 1, 100), live("b", "8:1", 2, 90), live("c", "8:1", 3, 95)}, TotalSpace{Used: 6, Free: 90, Devices: 1}},
		{[]Store{live("a", "8:1", 1, 100), live("b", "8:2", 2, 90), live("c", "8:2", 3, 95)}, TotalSpace{Used: 6, Free: 190, Devices: 2}},
		{[]Store{live("a", "", 1, 100), live("b", "", 2, 100)}, TotalSpace{Used: 3, Free: 200, Devices: 2}},
		{[]Store{live("a", "8:1", 1, 100), {ID: "d", State: "absent"}, gone}, TotalSpace{Used: 6, Free: 100, Devices: 1}},
		{[]Store{live("a", "8:1", 1, 100), live("b", "8:1", 2, 0)}, TotalSpace{Used: 3, Free: 0, Devices: 1}},
	} {
		require.Equal(t, tt.want, Total(tt.stores))
	}
}
