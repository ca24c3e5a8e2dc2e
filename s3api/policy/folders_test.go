package policy_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
)

func TestFolders(t *testing.T) {
	p, err := policy.Parse(`{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Action": "*", "Resource": ["*", "arn:aws:s3:::logs-*/a", "arn:aws:iam::*:user/ann", "arn:aws:s3:::site",
			"arn:aws:s3:::docs/a/b*", "arn:aws:s3:::homes/${aws:username}/*", "arn:aws:s3:::teams/${aws:PrincipalTag/team}/*"]},
		{"Effect": "Allow", "Action": "*", "NotResource": "arn:aws:s3:::excluded"},
		{"Effect": "Deny", "Action": "*", "Resource": "arn:aws:s3:::denied"}]}`, policy.IdentityPolicy)
	require.NoError(t, err)
	require.Equal(t, []string{"site/", "docs/a/", "homes/ann/", "teams/"}, p.Folders(policy.Keys{"aws:username": {"ann"}}))
}
