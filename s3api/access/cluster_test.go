package access_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/policy"
	"catena/s3api/sigv4"
)

func (c caller) mayManageCluster() bool {
	t, directory := c.w.t, c.w.target.Directory
	a, err := access.New(access.Config{Backend: c.w.backend, Directory: directory, Region: "us-east-1"})
	require.NoError(t, err)
	id, err := directory.Identify(t.Context(), sigv4.Principal{AccessKey: c.key, Token: c.token, Anonymous: c.key == ""})
	require.NoError(t, err)
	return a.DecideCluster(id, access.ManageCluster, &edge.Request{RemoteIP: netip.MustParseAddr("192.0.2.1")}).Effect == policy.Allow
}

func allowAnywhere(members string) string { return `{"Effect":"Allow","Resource":"*",` + members + `}` }

var clusterGrant = allowAnywhere(`"Action":"catena:*"`)

func TestClusterActionsNeedAnExplicitGrant(t *testing.T) {
	w := newWorld(t)
	user := w.root.user("operator")
	for members, want := range map[string]bool{
		`"Action":"*"`:                        false,
		`"Action":["s3:*","iam:*","admin:*"]`: false,
		`"NotAction":"s3:*"`:                  false,
		`"NotAction":"catena:ViewCluster"`:    false,
		`"NotAction":"catena:ManageCluster"`:  false,
		`"Action":["*","catena:ViewCluster"]`: false,
		`"Action":"CATENA:managecluster"`:     true,
		`"Action":["s3:*","catena:*"]`:        true,

		`"Action":"catena:*",` + when("IpAddress", "aws:SourceIp", "192.0.2.0/24"): true,
		`"Action":"catena:*",` + when("StringEquals", "aws:username", "operator"):  true,
		`"Action":"catena:*",` + when("Bool", "aws:SecureTransport", "true"):       false,
	} {
		w.root.setRights("operator", allowAnywhere(members))
		require.Equal(t, want, user.mayManageCluster(), members)
	}
	for _, members := range []string{`"Action":"*"`, `"NotAction":"s3:*"`} {
		w.root.setRights("operator", clusterGrant, `{"Effect":"Deny","Resource":"*",`+members+`}`)
		require.False(t, user.mayManageCluster(), members)
	}
}

func TestOnlyTheFirstAccountGrantsClusterActions(t *testing.T) {
	w := newWorld(t)
	tenant, _ := w.account("tenant")
	require.True(t, w.root.mayManageCluster())
	require.False(t, w.credentials(w.root.iam("CreateAccessKey", "KeyPolicy", document(allowAnywhere(`"Action":"*"`)))).mayManageCluster())
	require.False(t, w.anonymous.mayManageCluster())
	require.False(t, tenant.mayManageCluster())
	require.False(t, tenant.user("operator", clusterGrant).mayManageCluster())
	require.False(t, w.credentials(w.root.iam("GetSessionToken")).mayManageCluster())

	trust := fmt.Sprintf(`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":%q}}`, firstAccount)
	role := w.root.iam("CreateRole", "RoleName", "ops", "AssumeRolePolicyDocument", document(trust)).element("Arn")
	w.root.iam("PutRolePolicy", "RoleName", "ops", "PolicyName", "cluster", "PolicyDocument", document(clusterGrant))
	user := w.root.user("operator", allowAnywhere(`"Action":"sts:*"`))
	assume := func(more ...string) caller {
		return w.credentials(user.iam("AssumeRole", append(more, "RoleArn", role, "RoleSessionName", "test")...))
	}
	require.True(t, assume().mayManageCluster())
	require.False(t, assume("Policy", document(allowAnywhere(`"Action":"*"`))).mayManageCluster())
}
