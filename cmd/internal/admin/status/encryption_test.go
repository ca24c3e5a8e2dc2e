package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/kms"
)

func TestEncryptionSection(t *testing.T) {
	local, moving := kms.State{Root: "local:1", Epoch: 1, Keys: 2}, kms.State{Root: "vault:k", Epoch: 2, Keys: 2, Pending: 3}
	m := &chain.Map{Feature: chain.FeatureEncryption, Nodes: []chain.Node{{ID: chain.NodeID{2}, Host: "two"}}}
	for want, pair := range map[string][2]KeysView{
		`^$`: {{Own: "local:1"}, {Own: "local:2"}},
		`2 named keys; .* same disks.*\n.*stolen.*\n.*\n$`:                    {{Own: "local:1"}, {Own: "local:1", State: local}},
		`0 named keys; .* in a key file.*\n$`:                                 {{}, {Own: "file:1"}},
		`(?s)same disks.*two \(02000000\) is set to the KMS root key vault:k`: {{Own: "local:1", State: local}, {Own: "vault:k", State: local}},
		`(?s)in Vault.*two \(02000000\) is set to the KMS root key local:1`:   {{Own: "vault:k", State: moving}, {Own: "local:1"}},
		`(?s)in Vault.*3 records must still move`:                             {{Own: "vault:k", State: local}, {Own: "vault:k", State: moving}},
		`unavailable.\n.*two \(02000000\): no.*key\n`:                         {{Own: "file:1"}, {OwnProblem: "no\nkey"}},
	} {
		var st adminapi.Status
		addEncryption(&st, &ClusterView{Nodes: map[chain.NodeID]*NodeView{{1}: {Keys: pair[0]}, {2}: {Keys: pair[1]}}}, m)
		require.Regexp(t, want, EncryptionText(st.Encryption))
	}
	require.Contains(t, EncryptionText(MergeKeys(map[chain.NodeID]KeysView{{}: {Own: "file:1"}}, &chain.Map{})), "catena upgrade")
}
