package dialect

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/anonymous"
	"catena/s3api/policy"
)

func forAll(effect, action, resource string) string {
	return rule(effect, action, resource) + `,"Principal":{"AWS":["*"]}`
}

// decide evaluates "ACTION RESOURCE" for a caller without policies.
func decide(t *testing.T, stored, request string, isSigned bool) policy.Effect {
	p, err := policy.Parse(stored, policy.BucketPolicy)
	require.NoError(t, err)
	action, resource, _ := strings.Cut(request, " ")
	r := policy.Request{ResourceAccount: "1", Action: action, Resource: bucketPrefix + resource, Context: policy.Keys{principalTypeKey: {"Anonymous"}}}
	if isSigned {
		r.Principal.Account, r.Context = "1", policy.Keys{principalTypeKey: {"User"}, "aws:username": {"ann"}}
	}
	return policy.Evaluate(&r, &policy.Set{Resource: policy.Named{Policy: p}}).Effect
}

func TestBucketPoliciesDecideOnlyUnsignedRequests(t *testing.T) {
	all, get := forAll("Allow", "s3:*", "b/*"), forAll("Allow", "s3:GetObject", "b/k")
	for _, c := range []struct{ source, allowed, denied string }{
		{documentOf(get, forAll("Allow", "s3:GetObject", "b/x"), forAll("Deny", "s3:*", "b/x")), "s3:GetObject b/k", "s3:GetObject b/x"},
		{documentOf(all, forAll("Deny", "s3:GetObject", "b/x")), "s3:ListBucket b", "s3:GetObjectVersion b/x"},
		{documentOf(all, forAll("Deny", "s3:List*", "b/*")), "s3:GetObject b/k", "s3:ListBucket b"},
		{documentOf(forAll("Allow", "s3:Put*", "b/k*")), "s3:PutObject b/k", "s3:PutObjectAcl b/k"},
		{documentOf(get, forAll("Allow", "s3:GetObject", "b/${aws:username}")), "s3:GetObject b/k", "s3:GetObject b/ann"},
		{documentOf(get, rule("Allow", "s3:*", "b/*")+`,"Principal":{"AWS":["ann"]}`), "s3:GetObject b/k", "s3:PutObject b/k"},
	} {
		stored, err := TranslateForBucket(c.source, "b")
		require.NoError(t, err, c.source)
		require.Equal(t, policy.Allow, decide(t, stored, c.allowed, false), stored)
		require.NotEqual(t, policy.Allow, decide(t, stored, c.denied, false), stored)
		require.Equal(t, policy.ImplicitDeny, decide(t, stored, c.allowed, true), stored)
		require.Equal(t, policy.ImplicitDeny, decide(t, stored, c.denied, true), stored)
	}
}

func TestPublicLevelsSurviveTheTranslation(t *testing.T) {
	for _, level := range []anonymous.Level{anonymous.Read, anonymous.Download, anonymous.Upload, anonymous.Public} {
		source, err := anonymous.Set("", "b", level)
		require.NoError(t, err)
		stored, err := TranslateForBucket(source, "b")
		require.NoError(t, err)
		require.Equal(t, level, anonymous.Of(stored, "b"))
	}
}

func TestBucketPoliciesThatCouldAllowMoreAreRefused(t *testing.T) {
	deny := forAll("Deny", "s3:*", "b/*")
	for _, key := range []string{"s3:authType", "aws:principaltype", "aws:groups"} {
		_, err := TranslateForBucket(documentOf(deny+`,"Condition":{"StringEquals":{"`+key+`":"Anonymous"}}`), "b")
		require.ErrorContains(t, err, key)
	}
	const ann = `{"AWS":"arn:aws:iam::111122223333:user/ann"}`
	for statement, want := range map[string]string{
		rule("Deny", "s3:*", "b/*") + `,"Principal":` + ann:                                     "user/ann",
		rule("Deny", "s3:*", "b/*") + `,"NotPrincipal":` + ann:                                  "NotPrincipal",
		deny + `,"Condition":{"StringEquals":{"aws:SourceVpc":"v"}}`:                            "aws:SourceVpc",
		forAll("Allow", "s3:*", "b/*") + `,"Condition":{"StringEquals":{"aws:username":"ann"}}`: "identities",
	} {
		_, err := AdoptForBucket(documentOf(statement), "b")
		require.ErrorContains(t, err, want)
	}
}

func FuzzTranslateForBucket(f *testing.F) {
	f.Add(documentOf(forAll("Allow", "s3:*", "b/*"), forAll("Deny", "s3:Get*", "b/x")))
	f.Add(documentOf(forAll("Allow", "s3:GetObject", "b/*")))
	f.Fuzz(func(t *testing.T, source string) {
		require.Equal(t, Sorted(source), Sorted(Sorted(source)))
		if stored, err := TranslateForBucket(source, "b"); err == nil && stored != "" && decide(t, stored, "s3:GetObject b/ann", true) != policy.ImplicitDeny {
			require.Equal(t, policy.Allow, decide(t, stored, "s3:GetObject b/ann", false), "a key has gained or lost a right")
		}
	})
}
