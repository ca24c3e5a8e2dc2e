package policy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The previous release has the grammar of Parse, and must be able to read what is stored.
func TestAcceptStoresOtherSpellingsInAmazonsGrammar(t *testing.T) {
	read := allow("GetObject", "data/*")
	public := read.to("*")
	withID := func(id string) string { return "{" + id + "," + document(public)[1:] }
	for _, c := range []struct {
		kind       Kind
		text, want string
	}{
		{BucketPolicy, "\ufeff" + document(public), document(public)},
		{BucketPolicy, withID(`"ID":"a<b"`), withID(`"Id":"a<b"`)},
		{BucketPolicy, withID(`"Id":null`), document(public)},
		{BucketPolicy, strings.NewReplacer("Statement", "statement", "Effect", "effect", "AWS", "aws").Replace(document(public)), document(public)},
		{BucketPolicy, document(public + `,"Sid":null,"NotResource":[],"NotAction":null`), document(public)},
		{BucketPolicy, document(allow("HeadBucket GetObject ListenBucketNotification", "data/*").to("*")), document(public)},
		{IdentityPolicy, document(public), document(read)},
		{IdentityPolicy, document(read + `,"Principal":"*"`), document(read)},
		{IdentityPolicy, document(read+`,"Sid":"a"`, read+`,"SID":"a"`), document(read+`,"Sid":"a"`, read)},
		{IdentityPolicy, document(`"Effect":"Allow","Action":["admin:*","kms:*"]`), document(`"Effect":"Allow","Action":["admin:*","kms:*"],"Resource":"*"`)},
		{
			IdentityPolicy,
			document(read.when(`"DateLessThan":{"aws:CurrentTime":"2030-03-04 12:00:00Z"},"StringEquals":{"x:k":"a b","x:n":12345678901234567890}`)),
			document(read.when(`"DateLessThan":{"aws:CurrentTime":["2030-03-04T12:00:00Z"]},"StringEquals":{"x:k":"a b","x:n":12345678901234567890}`)),
		},
	} {
		_, err := Parse(c.text, c.kind)
		require.Error(t, err, c.text)
		stored, _, err := Accept(c.text, c.kind, "data")
		require.NoError(t, err, c.text)
		require.JSONEq(t, c.want, stored)
		_, err = Parse(stored, c.kind)
		require.NoError(t, err)
	}
	text := " \r\n" + document(public+`,"Condition":{}`) + "\n"
	stored, _, err := Accept(text, BucketPolicy, "data")
	require.NoError(t, err)
	require.Equal(t, text, stored, "a policy in Amazon's grammar stays as it is")
}

func TestAcceptRefusesWhatHasTwoMeanings(t *testing.T) {
	read := allow("GetObject", "data/*")
	for _, c := range []struct {
		kind Kind
		rule rule
		want string
	}{
		{IdentityPolicy, read + `,"effect":"Deny"`, `unknown element "effect"`},
		{IdentityPolicy, read + `,"condition":null`, "must be a JSON object"},
		{IdentityPolicy, read + `,"Conditions":null`, "unknown element"},
		{IdentityPolicy, read.to(alice.ARN), "takes no Principal"},
		{IdentityPolicy, read.to("*").not("Principal"), "takes no Principal"},
		{IdentityPolicy, `"Effect":"Allow","Action":"*","NotResource":[]`, "missing element Resource"},
		{IdentityPolicy, `"Effect":"Allow","Action":["admin:*","s3:*"]`, "missing element Resource"},
		{IdentityPolicy, `"Effect":"Allow","NotAction":"admin:*"`, "missing element Resource"},
		{BucketPolicy, deny("GetObject DeleteBucketCors", "data/*").to("*"), "not an S3 action"},
	} {
		_, _, err := Accept(document(c.rule), c.kind, "data")
		assert.ErrorContains(t, err, c.want, c.rule)
	}
}

func TestANewDenyMustBeAbleToMatch(t *testing.T) {
	block := deny("GetObject", "data/*").to("*")
	until := func(date string) string {
		return document(block.when(`"DateLessThan":{"aws:CurrentTime":` + date + `}`))
	}
	spaced := func(r rule) string { return strings.Replace(document(r), "data/*", "data/* ", 1) }
	for text, want := range map[string]string{
		until(`"20300304"`):      "would count as seconds",
		until(`20300304120000`):  "would count as seconds",
		until(`"1898856000000"`): "would count as seconds",
		spaced(block):            "white space",
		spaced(allow("GetObject", "data/*").to("*").not("Resource")):                                    "white space",
		strings.Replace(document(deny("GetObject", "data/${aws:username}").to("*")), "2012", "2008", 1): "needs \"Version\"",
		document(block.when(`"StringEquals":{"id.example.com:actor":"a"}`)):                             "never have the condition key",
		document(block.when(`"StringEquals":{"jwt:roles":"a"}`)):                                        "never have the condition key",
	} {
		_, _, err := Accept(text, BucketPolicy, "data")
		assert.ErrorContains(t, err, want, text)
		_, err = Parse(text, BucketPolicy)
		assert.NoError(t, err, "a stored policy must still load")
	}
	for _, text := range []string{
		until(`1898856000`), until(`"2030"`), until(`0`), spaced(allow("GetObject", "data/*").to("*")),
		document(block.when(`"StringEquals":{"id.example.com:sub":"a"}`)),
		document(block.when(`"StringEquals":{"jwt:sub":"a","ldap:groups":"cn=a"}`)),
	} {
		_, _, err := Accept(text, BucketPolicy, "data")
		assert.NoError(t, err, text)
	}
}

func TestErrorsHaveALine(t *testing.T) {
	const text = `{
  "Version": "2012-10-17",
  "Statement": [
    {"Sid": "Action", "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::data/*"},
    {
      "Sid": "Resource",
      "effect": "Deny",
      "Principal": {"AWS": ["100000000001",
        "200000000002"]},
      "Action": ["s3:PutObject",
        "s3:DeleteObject"],
      "Resource": ["arn:aws:s3:::data/a",
        "arn:aws:s3:::data/b"],
      "Condition": {
        "DateLessThan": {
          "aws:CurrentTime": ["2030",
            "2031"]}}
    }
  ]
}`
	for _, c := range [][3]string{
		{`2012-10-17`, `2012`, `^line 2: element Version`},
		{`"Deny"`, `"deny"`, `^line 7: statement 2: element Effect`},
		{`"effect": "Deny",`, ``, `^line 5: statement 2: element Effect`},
		{`"effect"`, `"Efect"`, `^line 7: .*unknown element "Efect"`},
		{`200000000002`, `bob`, `^line 9: .*invalid principal "bob"`},
		{`s3:DeleteObject`, `s3:Delete`, `^line 11: .*invalid action`},
		{`data/b`, `other/b`, `^line 13: .*invalid resource`},
		{`DateLessThan`, `DateBefore`, `^line 15: .*unknown condition operator`},
		{`aws:CurrentTime`, `aws:Time`, `^line 16: .*unknown condition key`},
		{`"2031"`, `"4.3.2031"`, `^line 17: .*such as 2030-03-04T12:00:00Z`},
		{`"2031"`, `"20310304"`, `^line 17: .*would count as seconds`},
		{"  ]\n", "  ],\n", `^line 19: .*remove the comma before '}'`},
		{"    }\n", "    },\n", `^line 18: .*remove the comma before ']'`},
		{`"Deny",`, `"Deny"`, `^line 8: invalid JSON`},
		{`"Deny",`, `"Deny", // why`, `^line 7: .*comments`},
		{`"Deny"`, `“Deny”`, `^line 7: .*U\+201C`},
		{` "Deny"`, "\u00a0\"Deny\"", `^line 7: .*U\+00A0`},
		{`"Deny",`, `"Deny", "Sid": "a",`, `^line 7: .*duplicate key`},
		{`data/b`, "data/\xe4", `^line 13: .*UTF-8`},
		{"]\n}", "]\n", `^line \d+: .*unexpected (EOF|end)`},
		{"{\n  \"V", "\xff\xfe{\x00\"V", `UTF-16`},
	} {
		_, _, err := Accept(strings.Replace(text, c[0], c[1], 1), BucketPolicy, "data")
		require.Error(t, err, c[1])
		assert.Regexp(t, c[2], err.Error())
	}
	_, _, err := Accept("{\"Statement\": {\n\"Effect\": 1}}", IdentityPolicy, "")
	assert.ErrorContains(t, err, "line 2: statement 1")
}

func TestANewTrustPolicyHasOnlyKeysThatCanBeSet(t *testing.T) {
	web := trust.toType("Federated", webIdentity.Federated)
	refuse := func(r rule) rule { return rule(strings.Replace(string(r), "Allow", "Deny", 1)) }
	is := func(key string) string { return `"StringEquals":{"` + key + `":"a"}` }
	for _, c := range []struct {
		rules []rule
		want  string
	}{
		{[]rule{web.when(is("id.example.com:sub")), refuse(web).when(is("ID.example.com:Actor"))}, ""},
		{[]rule{web, refuse(trust.to("*")).when(is("id.example.com:repository_id"))}, ""},
		{[]rule{web.when(is("id.example.com:custom"))}, ""},
		{[]rule{web.when(`"Null":{"id.example.com:custom":false}`), refuse(web).when(is("id.example.com:custom"))}, ""},
		{[]rule{trust.to(ownerID).when(is("other.example.com:sub"))}, ""},
		{[]rule{trust.to(ownerID).when(is("aws:PrincipalTag/team") + `,"Bool":{"aws:MultiFactorAuthPresent":true}`)}, ""},
		{[]rule{web, refuse(web).when(is("id.example.com:actr"))}, "not a known claim"},
		{[]rule{web.when(`"StringNotEquals":{"id.example.com:actr":"a"}`)}, "not a known claim"},
		{[]rule{web, refuse(web).when(is("other.example.com:sub"))}, "never set"},
		{[]rule{web, refuse(trust.to("*")).when(is("other.example.com:sub"))}, "never set"},
		{[]rule{web.when(is("https://id.example.com:sub"))}, "never set"},
		{[]rule{web.when(`"StringEquals":{"sts:RoleSessionName":"${other.example.com:sub}"}`)}, "never set"},
		{[]rule{trust.to(ownerID).when(is("id.example.com:actor"))}, "never set"},
		{[]rule{trust.to(ownerID).when(is("aws:PrincipalOrgID"))}, "never set"},
		{[]rule{trust.to(ownerID).when(is("aws:PrincipalTag"))}, "never set"},
		{[]rule{trust.to(ownerID).when(is("sts:ExternalIds"))}, "never set"},
		{[]rule{trust.to(ownerID).when(is("saml:sub"))}, "never set"},
	} {
		text := document(c.rules...)
		if _, _, err := Accept(text, TrustPolicy, ""); c.want == "" {
			assert.NoError(t, err, text)
		} else {
			assert.ErrorContains(t, err, c.want, text)
		}
		mustParse(t, TrustPolicy, c.rules...)
	}
}

func TestAClaimCannotForgeAnotherKey(t *testing.T) {
	for _, c := range [][2]string{{"aws", "SourceIp"}, {"STS", "ExternalId"}, {"id.example.com", "Email"}, {"id.example.com", "8443:actor"}} {
		_, ok := ClaimKey(c[0], c[1])
		assert.False(t, ok, c)
	}
}
