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
