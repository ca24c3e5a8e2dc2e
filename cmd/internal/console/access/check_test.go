package access

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
)

const mistyped = `{"Effect": "Allow",
	"Resource": "*",
	"Action": "s3:GetObjekt"}`

func TestFindingsHaveTheirLines(t *testing.T) {
	for text, want := range map[string][]int{
		"\n\n{\"Statement\": [],\n}":                           {3},
		"{\"Statement\":\n" + mistyped + "}":                   {4},
		`{"statement": [` + mistyped + ",\n" + mistyped + `]}`: {3, 6},
	} {
		var lines []int
		for _, f := range check(text, policy.IdentityPolicy, "") {
			lines = append(lines, f.Line)
		}
		require.Equal(t, want, lines, text)
	}
}

func TestAPublicBucketPolicyAlsoHasItsMistakes(t *testing.T) {
	findings := check(`{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
		"Resource": "arn:aws:s3:::site/${jwt:usernme}/*"}}`, policy.BucketPolicy, "site")
	require.Len(t, findings, 2)
	require.Equal(t, 2, findings[1].Line)
	require.Contains(t, findings[1].Message, "${jwt:usernme} never has a value")
}

func TestExamplesHaveNoMistakes(t *testing.T) {
	for _, e := range append(identityExamples(), example{Text: ownKeys.document}) {
		require.Empty(t, check(e.Text, policy.IdentityPolicy, ""), e.Text)
	}
	for _, e := range bucketExamples("site") {
		_, p, err := policy.Accept(e.Text, policy.BucketPolicy, "site")
		require.NoError(t, err)
		require.Empty(t, p.Mistakes())
	}
}

func FuzzCheck(f *testing.F) {
	f.Add(`{"Statement": [`+mistyped+`]}`, 1)
	f.Add(`{"Id": "1 2", "Statement": [null, 1, 2]}`, 3)
	f.Fuzz(func(t *testing.T, text string, n int) {
		for _, found := range check(text, policy.IdentityPolicy, "") {
			require.LessOrEqual(t, found.Line, 1+strings.Count(text, "\n"))
		}
		source, _ := statementAt(text, n)
		require.Contains(t, text, source)
	})
}

func TestTheGrantOfEarlierReleasesIsRecognized(t *testing.T) {
	const stored = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` +
		`"Action":["iam:ListAccessKeys","iam:CreateAccessKey","iam:UpdateAccessKey","iam:DeleteAccessKey"],` +
		`"Resource":["arn:aws:iam::*:user/${aws:username}","arn:aws:iam::*:user/*/${aws:username}"]}]}`
	require.Equal(t, stored, ownKeys.document)
}
