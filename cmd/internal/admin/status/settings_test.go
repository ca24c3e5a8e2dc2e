package status

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

func TestStatusNamesEachHostThatDiffers(t *testing.T) {
	m, views := &chain.Map{}, &ClusterView{Self: chain.NodeID{1}, Nodes: map[chain.NodeID]*NodeView{}}
	add := func(host string, roles chain.Roles, settings map[string]string) {
		id := chain.NodeID{byte(len(m.Nodes) + 1)}
		m.Nodes, views.Nodes[id] = append(m.Nodes, chain.Node{ID: id, Host: host, Roles: roles}), &NodeView{Protections: settings}
	}
	add("b", chain.AllRoles, map[string]string{"encrypt-all": "on", "scrub-interval": "1h"})
	add("c", chain.RoleGateway, map[string]string{"encrypt-all": "on"})
	add("disks", chain.RoleStore, map[string]string{"scrub-interval": "1h"})
	require.Zero(t, CompareSettings(views, m))
	require.Equal(t, "on for all gateways", EncryptAllText(views, m))

	add("old", chain.AllRoles, nil)
	require.Equal(t, adminapi.HostSettings{Unknown: []string{"old"}}, CompareSettings(views, m))
	m.Nodes, views.Errs = append(m.Nodes, chain.Node{ID: chain.NodeID{99}, Host: "down", Roles: chain.AllRoles}), map[chain.NodeID]error{{99}: errors.New("timeout")}
	require.Equal(t, "on for b, c; unknown for old, down", EncryptAllText(views, m))

	add("a", chain.AllRoles, map[string]string{"encrypt-all": "off", "scrub-interval": "0s\nforged"})
	require.Contains(t, EncryptAllText(views, m), "on for b, c; off for a; unknown for old, down: hosts without it store new objects in plaintext")
	text := plainText(t, adminapi.Status{Settings: CompareSettings(views, m)})
	require.Contains(t, text, "\n  encrypt-all is on for b, c; off for a\n")
	require.Contains(t, text, "\n  scrub-interval is 1h for b, disks; 0s?forged for a\n")
}

func TestStatusClaimsOnlyTheUploadsThatItHasCounted(t *testing.T) {
	some := adminapi.UploadTally{Count: 2, Bytes: 3 << 20}
	for want, u := range map[string]adminapi.Uploads{
		`^$`: {},
		`none is unfinished\n.*aborted after 24 hours`:           {ExpirySeconds: 86400},
		`^uploads: the unfinished ones were not counted: why\n$`: {Partial: "why"},
		`at least 2 unfinished uploads with 3.0MiB`:              {Total: some, Partial: "why"},
		`: 2 unfinished uploads .* up to 48 hours`:               {Total: some, IdleSeconds: 2 * 86400},
	} {
		var b strings.Builder
		printUploads(&b, &u)
		require.Regexp(t, want, b.String())
	}
}
