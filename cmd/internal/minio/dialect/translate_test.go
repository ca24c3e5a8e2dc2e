package dialect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
)

func documentOf(statements ...string) string {
	return `{"Statement":[{` + strings.Join(statements, "},{") + `}]}`
}

func rule(effect, action, resource string) string {
	return fmt.Sprintf(`"Effect":%q,"Action":%q,"Resource":%q`, effect, action, bucketPrefix+resource)
}

// allows evaluates "ACTION RESOURCE" for S3, and otherwise "ACTION" with an optional value of ActionKey.
func allows(t *testing.T, stored, request string) bool {
	p, err := policy.Parse(stored, policy.IdentityPolicy)
	require.NoError(t, err)
	action, rest, _ := strings.Cut(request, " ")
	keys := policy.Keys{"aws:username": {"ann"}, "jwt:sub": {"17"}, "ldap:groups": {"cn=a", "cn=b"}}
	r := policy.Request{Principal: policy.Principal{Account: "1"}, ResourceAccount: "1", Action: action, Resource: "*", Context: keys}
	if strings.HasPrefix(action, "s3:") {
		r.Resource = bucketPrefix + rest
	} else if rest != "" {
		keys[ActionKey] = []string{rest}
	}
	return policy.Evaluate(&r, &policy.Set{Identity: []policy.Named{{Policy: p}}}).Effect == policy.Allow
}

func TestTranslations(t *testing.T) {
	const admin = `"Effect":"Allow","Action":"admin:*"`
	all := rule("Allow", "s3:*", "*")
	not := func(element, statement string) string { return strings.Replace(statement, element, "Not"+element, 1) }
	for _, c := range []struct{ source, allowed, denied string }{
		{documentOf(rule("Allow", "s3:*", "b/*")), "s3:ListBucket b", "s3:ListBucket bb"},
		{documentOf(rule("Allow", "s3:*", "*-log/*")), "s3:GetObject a-log/k", "s3:GetObject b/a-log"},
		{documentOf(rule("Allow", "s3:*", "b*/")), "s3:GetObject b/k/", "s3:GetObject b/k"},
		{documentOf(rule("Allow", "s3:GetObject", "b/${aws:username}")), "s3:GetObjectVersion b/ann", "s3:GetObject b/bob"},
		{documentOf(all, rule("Deny", "s3:*", "b/${jwt:sub}")), "s3:GetObject b/18", "s3:GetObject b/17"},
		{documentOf(all, rule("Deny", "s3:*", "b/*")+`,"Condition":{"StringEquals":{"ldap:groups":"cn=b"}}`), "s3:GetObject c/k", "s3:GetObject b/k"},
		{documentOf(rule("Allow", "s3:PutObject*", "*")), "s3:PutObjectTagging b/k", "s3:PutObjectAcl b/k"},
		{documentOf(rule("Allow", "s3:*Version", "*")), "s3:GetObject b/k", "s3:DeleteObjectVersion b/k"},
		{documentOf(all, rule("Deny", "s3:DeleteObject", "b/*")), "s3:DeleteObjectVersion c/k", "s3:DeleteObjectVersion b/k"},
		{documentOf(all, rule("Deny", "s3:PutBucketPolicy", "b/*")), "s3:PutObject b/k", "s3:PutBucketOwnershipControls b"},
		{documentOf(all, rule("Deny", "s3:PutBucketPolicy", "b")), "s3:GetObjectAcl b/k", "s3:PutObjectAcl b/k"},
		{documentOf(rule("Allow", "s3:*", "b/k*")), "s3:PutObject b/k", "s3:PutObjectAcl b/k"},
		{documentOf(rule("Allow", "s3:*", "*/k*")), "s3:PutObject b/k", "iam:ListUsers"},
		{documentOf(rule("Allow", "s3:Get*", "b/k*")), "s3:GetObject b/k", "s3:GetObjectAcl b/k"},
		{documentOf(not("Action", rule("Allow", "s3:DeleteObject", "*"))), "s3:PutObject b/k", "s3:DeleteObjectVersion b/k"},
		{documentOf(not("Resource", rule("Allow", "s3:*", "b/*"))), "s3:DeleteBucket c", "s3:DeleteBucket b"},
		{documentOf(`"Effect":"Allow","Action":["*","sts:*"],"Resource":"*"`), "s3:PutObject b/k", "sts:TagSession"},
		{documentOf(`"Effect":"Allow","Action":"admin:CreateUser"`), "iam:PutUserPolicy admin:CreateUser", "iam:PutUserPolicy"},
		{documentOf(admin, `"Effect":"Deny","Action":"admin:DeleteUser"`), "iam:GetUser admin:GetUser", "iam:DeleteUser"},
		{documentOf(admin, all, rule("Deny", "*", "b/*")), "iam:GetUser", "s3:GetObject b/k"},
		{documentOf(admin, all, not("Action", rule("Deny", "s3:PutObject", "*"))), "s3:PutObject b/k", "iam:GetUser admin:GetUser"},
	} {
		stored, err := Translate(c.source)
		require.NoError(t, err, c.source)
		require.True(t, allows(t, stored, c.allowed), stored)
		require.False(t, allows(t, stored, c.denied), stored)
		require.Equal(t, c.source, Source(stored))
		edited := strings.Replace(stored, `"Allow"`, `"Deny"`, 1)
		require.Equal(t, edited, Source(edited))
	}
}

func TestRefusals(t *testing.T) {
	for statement, want := range map[string]string{
		rule("allow", "s3:*", "*"):                       "Effect",
		rule("Deny", "s3:GetObjects", "*"):               "s3:GetObjects",
		rule("Allow", "iam:*", "*"):                      "catena policy add",
		rule("Allow", "s3:*", "*.jpg"):                   "matches no bucket",
		rule("Deny", "s3:*", "b/${jwt:roles}"):           "jwt:roles",
		rule("Deny", "s3:*", "b/${jwt:groups}"):          "several groups",
		rule("Allow", "s3:*", "*") + `,"Conditions":{}`:  "Conditions",
		`"Effect":"Allow","Action":"s3:*"`:               "Resource",
		`"Effect":"Allow","Action":[],"Resource":"*"`:    "Action",
		`"Effect":"Deny","Action":"s3:*","Resource":"b"`: "must start with",

		rule("Allow", "s3:*", "*") + `,"Condition":{"StringNotEquals":{"aws:groups":"guests"}}`: "aws:groups",
		rule("Deny", "s3:*", "*") + `,"Condition":{"StringLike":{"ldap:user":"cn=\\c3\\b6,*"}}`: "without escapes",
		rule("Deny", "s3:*", "*") + `,"Condition":{"StringLike":{"aws:username":"uid=ann,*"}}`:  "use ldap:user",
	} {
		_, err := Translate(documentOf(statement))
		require.ErrorContains(t, err, want, statement)
	}
}

func TestOnlyAnEmptyDocumentLeavesAKeyUnlimited(t *testing.T) {
	for source, want := range map[string]bool{
		`{}`: true, `{"Version":"","Statement":null}`: true, `{"Version":"2012-10-17","Statement":[]}`: false,
		documentOf(`"Effect":"Allow","Action":"kms:*"`): false,
	} {
		stored, err := TranslateForKey(source)
		require.NoError(t, err)
		require.Equal(t, want, stored == "" || allows(t, stored, "s3:GetObject b/k"), source)
	}
}

func FuzzTranslate(f *testing.F) {
	for _, source := range Canned() {
		f.Add(source)
	}
	f.Add(documentOf(`"Effect":"Allow","Action":"admin:Get*","Condition":{"StringLike":null}`))
	f.Fuzz(func(t *testing.T, source string) {
		if stored, err := Translate(source); err == nil && allows(t, stored, "iam:CreateUser") {
			require.Regexp(t, `admin:\*|\\u`, source)
		}
	})
}
