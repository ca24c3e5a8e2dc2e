package network

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/mapcodec/maptest"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/pki"
)

func TestOnlyMastersAndGatewaysGetTheRootKeys(t *testing.T) {
	k := keys.Keys{Pair: keys.NewPair(), Counter: 1, ClusterSecret: [32]byte{7}}
	for _, roles := range []chain.Roles{chain.RoleMaster, chain.RoleStore, chain.RoleGateway, chain.AllRoles} {
		body, err := encodeWelcome(mapOf(3), k, roles)
		require.NoError(t, err)
		j, dir := Joiner{Settings: config.Config{Roles: roles}, joined: pki.Joined{Cluster: chain.ClusterID{1}, Welcome: body}}, t.TempDir()
		require.NoError(t, j.readWelcome())
		require.NoError(t, j.storeWelcome(dirfile.OS{}, dir))
		if roles != chain.RoleStore {
			got := keys.Read(dirfile.OS{}, []string{dir})[0].Keys
			require.Equal(t, k.Pair, got.Pair)
			require.Equal(t, k.ClusterSecret, got.ClusterSecret)
			continue
		}
		require.Empty(t, j.welcome.Keys)
		added := t.TempDir()
		for _, dirs := range [][]string{{added, dir}, {added}} {
			key, err := loadGossipKey(dirfile.OS{}, dirs)
			require.NoError(t, err)
			require.Equal(t, k.GossipKey(), key)
		}
	}
}

func TestBadWelcomeIsRefused(t *testing.T) {
	good, err := encodeMap(mapOf(1))
	require.NoError(t, err)
	for want, w := range map[string]any{
		"malformed welcome": 7, "map in the welcome": welcome{Map: good[:20]}, "no gossip key": welcome{Map: good, GossipKey: []byte{1}},
	} {
		body, err := json.Marshal(w)
		require.NoError(t, err)
		j := Joiner{Settings: config.Config{Roles: chain.RoleStore}, joined: pki.Joined{Cluster: chain.ClusterID{1}, Welcome: body}}
		require.ErrorContains(t, j.readWelcome(), want)
	}
}

func TestAJoinerStoresTheLargestMap(t *testing.T) {
	longtest.Skip(t)
	m, dir := maptest.New(chain.ClusterID{1}, maptest.Stores), t.TempDir()
	body, err := encodeWelcome(m, keys.Keys{}, chain.RoleStore)
	require.NoError(t, err)
	j := Joiner{Settings: config.Config{Roles: chain.RoleStore}, joined: pki.Joined{Cluster: m.Cluster, Welcome: body}}
	require.NoError(t, j.readWelcome())
	require.NoError(t, j.storeWelcome(dirfile.OS{}, dir))
	got, err := ReadMap(dirfile.OS{}, dir, m.Cluster)
	require.NoError(t, err)
	require.True(t, reflect.DeepEqual(m, got), "the maps differ")
}
