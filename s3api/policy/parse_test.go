package policy

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestParseRefusesBadDocuments(t *testing.T) {
	read := allow("GetObject", "data/*")
	for _, c := range [][2]string{
		{``, "unexpected EOF"},
		{`{"Statement":[`, "invalid JSON"},
		{`{"Statement":[}}`, "invalid JSON"},
		{`{1:2}`, "invalid JSON"},
		{`[]`, "single JSON object"},
		{document(read) + "{}", "single JSON object"},
		{"{\"Id\":\"\xff\"}", "UTF-8"},
		{strings.Repeat("[", maxSize), "nested too deeply"},
		{strings.Repeat(" ", maxSize+1), "larger than"},
		{`{}`, "missing element Statement"},
		{`{"statement":[]}`, `unknown element "statement"`},
		{`{"Statement":[]}`, "Statement is empty"},
		{`{"Statement":null}`, "not a JSON object"},
		{`{"Version":"2010-10-17"}`, "Version must be"},
		{`{"Version":{}}`, "Version must be"},
		{document(read + `,"\u0045ffect":"Deny"`), `duplicate key "Effect"`},
		{document(read+`,"Sid":"a"`, read+`,"Sid":"a"`), "statement 2: duplicate Sid"},
	} {
		_, err := Parse(c[0], IdentityPolicy)
		assert.ErrorContains(t, err, c[1], "%.100s", c[0])
	}
}

func TestParseRefusesBadStatements(t *testing.T) {
	read, block := allow("GetObject", "data/*"), deny("GetObject", "data/*")
	for _, c := range []struct {
		kind Kind
		rule rule
		want string
	}{
		{IdentityPolicy, `"Effect":"allow"`, "Effect must be"},
		{IdentityPolicy, `"Effect":"Allow"`, "missing element Action"},
		{IdentityPolicy, `"Effect":"Allow","NotAction":[]`, "is empty"},
		{IdentityPolicy, `"Effect":"Allow","Action":[1]`, "list of strings"},
		{IdentityPolicy, `"Effect":"Allow","Action":"GetObject"`, "service:name"},
		{IdentityPolicy, `"Effect":"Allow","Action":"*"`, "missing element Resource"},
		{IdentityPolicy, `"Effect":"Allow","Action":"*","Resource":"data/*"`, "must be an ARN"},
		{IdentityPolicy, read + `,"NotAction":"*"`, "exclude each other"},
		{IdentityPolicy, read + `,"Sid":1`, "must be a string"},
		{IdentityPolicy, read + `,"Conditions":{}`, "unknown element"},
		{IdentityPolicy, read + `,"Condition":null`, "must be a JSON object"},
		{IdentityPolicy, read.to("*"), "takes no Principal"},
		{BucketPolicy, read, "missing element Principal"},
		{BucketPolicy, read + `,"Principal":{}`, "invalid principal"},
		{BucketPolicy, read.toType("aws", "*"), "unknown element"},
		{BucketPolicy, read.to("alice"), "account id or an ARN"},
		{BucketPolicy, read.to(alice.ARN + "*"), "without wildcards"},
		{BucketPolicy, read.to("arn:aws:iam:::root"), "must name a root"},
		{BucketPolicy, read.to("arn:aws:iam::100000000001:group/g"), "must name a root"},
		{BucketPolicy, read.to("arn:aws:sts::100000000001:assumed-role/etl"), "ROLE/SESSION"},
		{BucketPolicy, read.to(ownerID).not("Principal"), "only in a Deny"},
		{BucketPolicy, block.to("arn:aws:iam::tenant:root"), "12 digits"},
		{BucketPolicy, block.toType("CanonicalUser", "bob"), "64 hex digits"},
		{BucketPolicy, allow("GetObjects", "data/*").to("*"), "not an S3 action"},
		{BucketPolicy, allow("Read*", "data/*").to("*"), "not an S3 action"},
		{TrustPolicy, read.to("*"), "only sts:"},
		{TrustPolicy, trust.to("*") + `,"Resource":"*"`, "takes no Resource"},
	} {
		_, err := Parse(document(c.rule), c.kind)
		assert.ErrorContains(t, err, c.want, c.rule)
	}
}

func TestParseRefusesBadConditions(t *testing.T) {
	for _, c := range [][2]string{
		{`"StringEqual":{"x:k":"a"}`, "unknown condition operator"},
		{`"NullIfExists":{"x:k":true}`, "unknown condition operator"},
		{`"ForAllValues:ForAnyValue:Bool":{"x:k":true}`, "unknown condition operator"},
		{`"Bool":{"x:a":true},"Bool":{"x:b":true}`, "duplicate key"},
		{`"Bool":{}`, "at least one key"},
		{`"Bool":{"x:k":[]}`, "no values"},
		{`"Bool":{"x:k":null}`, "must be strings"},
		{`"Bool":{"x:k":"yes"}`, "true or false"},
		{`"Bool":{"SecureTransport":true}`, "service:name"},
		{`"Bool":{"aws:SecureTransprt":true}`, "unknown condition key"},
		{`"Null":{"s3:ExistingObjectTag":true}`, "unknown condition key"},
		{`"NumericEquals":{"x:k":"NaN"}`, "decimal number"},
		{`"DateEquals":{"x:k":"2023-02-29"}`, "ISO 8601"},
		{`"DateEquals":{"x:k":"2023-02-01T24:00Z"}`, "ISO 8601"},
		{`"IpAddress":{"x:k":"10.0.0.0/33"}`, "CIDR"},
		{`"BinaryEquals":{"x:k":"!"}`, "base64"},
		{`"StringLike":{"x:k":"${aws:username"}`, "a variable must"},
		{`"StringLike":{"x:k":"${aws:username, a}"}`, "a variable must"},
		{`"StringLike":{"x:k":"${aws:user}"}`, "unknown condition key"},
	} {
		_, err := Parse(document(allow("*", "*").to("*").when(c[0])), BucketPolicy)
		assert.ErrorContains(t, err, c[1], c[0])
	}
}

func TestCheckBucket(t *testing.T) {
	check := func(r rule) error { return mustParse(t, BucketPolicy, r.to("*")).CheckBucket("data") }
	assert.NoError(t, check(allow("ListBucket", "* */*")))
	assert.NoError(t, check(allow("PutObject", "data")))
	assert.NoError(t, check(deny("PutObject", "data*")))
	assert.NoError(t, check(deny("PutObject", "data").not("Resource")))
	assert.ErrorContains(t, check(allow("*", "data data2/*")), "invalid resource")
	assert.ErrorContains(t, check(deny("PutObject", "data")), "no action applies")
	assert.ErrorContains(t, check(deny("ListBucket", "data/*")), "no action applies")
}

func TestIsPublic(t *testing.T) {
	read := allow("GetObject", "data/*")
	isPublic := func(rules ...rule) bool { return mustParse(t, BucketPolicy, rules...).IsPublic() }
	assert.True(t, isPublic(read.to(ownerID), read.to(partnerID, "*")))
	assert.True(t, isPublic(read.toType("Federated", "id.example.com")))
	assert.False(t, isPublic(read.to("arn:aws:iam::tenant:root"), deny("*", "*").to("*")))
	for _, c := range []string{
		`"IpAddress":{"aws:SourceIp":["11.0.0.0/8","2001:db8::/32","fc00::/7"]}`,
		`"StringEquals":{"aws:SourceVpc":"vpc-1","aws:Referer":"a"}`,
		`"ArnLike":{"s3:DataAccessPointArn":"arn:aws:s3:r:100000000001:accesspoint/*"}`,
	} {
		assert.False(t, isPublic(read.to("*").when(c)), c)
	}
	for _, c := range []string{
		`"IpAddress":{"aws:SourceIp":["10.0.0.1","10.0.0.0/7"]}`,
		`"IpAddress":{"aws:SourceIp":"::ffff:0:0/96"}`,
		`"IpAddress":{"aws:Referer":"10.0.0.1"}`,
		`"NotIpAddress":{"aws:SourceIp":"10.0.0.1"}`,
		`"StringLike":{"aws:SourceVpc":"vpc-*"}`,
		`"StringEqualsIfExists":{"aws:SourceVpc":"vpc-1"}`,
		`"ForAllValues:StringEquals":{"aws:SourceVpc":"vpc-1"}`,
		`"Null":{"aws:SourceVpc":true}`,
		`"StringEquals":{"aws:Referer":"secret"}`,
		`"StringEquals":{"aws:userid":"${aws:userid}"}`,
		`"StringEquals":{"aws:PrincipalAccount":"anonymous"}`,
		`"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:root"}`,
	} {
		assert.True(t, isPublic(read.to("*").when(c)), c)
	}
}

// FuzzPolicy checks that nothing panics, and that only a public policy admits a stranger who
// chooses every key that does not identify the caller.
func FuzzPolicy(f *testing.F) {
	for _, ex := range slices.Concat(bucketPolicyExamples, conditionKeyExamples, identityPolicyExamples) {
		f.Add(document(ex.rules...), "data/a", "2024-02-29T10:00:00.5+01:00")
	}
	f.Add(document(allow("*", "*/${x:k,'a'}?").to("*").when(`"DateLessThan":{"x:k":"2030-01"}`)), "a/1b", "1")
	f.Fuzz(func(t *testing.T, text, resource, value string) {
		r := request(anonymous, "GetObject", resource)
		r.Context = contextFunc(func(key string) []string {
			if key == "aws:sourceip" || slices.Contains(callerKeys, key) {
				return nil
			}
			return []string{value}
		})
		for _, kind := range []Kind{IdentityPolicy, BucketPolicy, TrustPolicy} {
			if stored, _, err := Accept(text, kind, "data"); err == nil {
				_, err = Parse(stored, kind)
				require.NoError(t, err)
			}
			p, err := Parse(text, kind)
			if err != nil {
				continue
			}
			_ = p.CheckBucket(resource)
			if Evaluate(r, &Set{Resource: Named{Policy: p}}).Effect == Allow && kind != IdentityPolicy {
				require.True(t, p.IsPublic())
			}
		}
	})
}
