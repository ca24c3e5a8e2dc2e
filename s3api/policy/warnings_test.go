package policy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarnings(t *testing.T) {
	for _, c := range []struct{ elements, want string }{
		{`"Action": "s3:DeleteObjekt", "Resource": "*"`, "unknown action"},
		{`"Action": ["s3:DeleteBucket", "s3:DeleteObject"], "Resource": "arn:aws:s3:::b"`, `DeleteObject.*BUCKET/\*$`},
		{`"Action": "s3:ListBucket", "Resource": "arn:aws:s3:::b/*"`, "BUCKET$"},
		{`"Action": "*", "Resource": "*", "Condition": {"IpAddress": {"aws:SourceIpp": "192.0.2.7"}}`, "unknown condition key"},
		{`"Action": ["s3:GetObject", "s3:ListBucket", "s3:ListAllMyBuckets", "iam:GetUser"], "Resource": "*"`, "^$"},
		{`"Action": "s3:ListBucket", "Resource": "arn:aws:s3:::${aws:PrincipalTag/team}"`, "^$"},
		{`"Action": "s3:GetObject", "Resource": "arn:aws:s3:::b/private/* "`, "white space"},
		{`"Action": "s3:GetObject", "Resource": "arn:aws:s3:us-east-1::b/*"`, "matches no bucket"},
		{`"Action": "s3:GetObject", "Resource": ["arn:*:s3:::b/*", "arn:aws:s3:::b/${$}{a}"]`, "^$"},
		{`"Action": "*", "Resource": "*", "Condition": {"StringEquals": {"id.example.com:actor": "a"}}`, "never have"},
		{`"Action": "s3:GetObject", "NotResource": "arn:aws:s3:::b"`, "^$"},
	} {
		p, err := Parse(`{"Version": "2012-10-17", "Statement": {"Effect": "Deny", `+c.elements+`}}`, IdentityPolicy)
		require.NoError(t, err)
		require.Regexp(t, c.want, strings.Join(p.Warnings(), "\n"), c.elements)
	}
}

func TestVariablesThatNeverHaveAValue(t *testing.T) {
	for variable, want := range map[string]string{
		"aws:usernme": "never has a value: unknown", "aws:usernme, 'x'": "never has", "asw:username": "never has", "aws:PrincipalOrgID": "never has",
		"s3:BucketTag/a": "never has", "jwt:roles": "only jwt:sub", "ldap:email": "only ldap:username", "id.example.com:actor": "never has",
		"aws:sub": "never has", "jwt:groups": "several groups", "LDAP:groups": "several groups",

		"aws:username": "^$", "aws:PrincipalTag/Team": "^$", "s3:prefix": "^$", "s3:ExistingObjectTag/a": "^$", "$": "^$", "jwt:preferred_username": "^$",
		"ldap:user": "^$", "ldap:username": "^$", "id.example.com/realms/a:sub": "^$", "localhost:8080:email": "^$",
	} {
		for _, elements := range []string{
			`"Resource": "arn:aws:s3:::b/${` + variable + `}/*"`, `"NotResource": "arn:aws:s3:::b/${aws:userid}${` + variable + `}"`,
			`"Resource": "arn:aws:s3:::b/*", "Condition": {"StringLike": {"aws:Referer": ["a", "${` + variable + `}/*"]}}`,
		} {
			for kind, principal := range map[Kind]string{IdentityPolicy: "", BucketPolicy: `"Principal": "*", `} {
				p, err := Parse(`{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "s3:GetObject", `+principal+elements+`}}`, kind)
				if kind == BucketPolicy && CheckKey(strings.TrimSuffix(variable, ", 'x'")) != nil && variable != "$" {
					require.ErrorContains(t, err, "unknown condition key")
					continue
				}
				require.NoError(t, err)
				require.Regexp(t, want, strings.Join(p.Warnings(), "\n"), elements)
			}
		}
	}
}

func TestAVariableInAConditionNeedsTheVersion(t *testing.T) {
	p, err := Parse(`{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"StringLike": {"s3:prefix": "${ldap:user}"}}}}`, IdentityPolicy)
	require.NoError(t, err)
	require.Contains(t, strings.Join(p.Warnings(), "\n"), `needs "Version"`)
}
