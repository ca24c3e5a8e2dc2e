package policy

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const trust rule = `"Effect":"Allow","Action":"sts:AssumeRole*"`

func TestPoliciesCombine(t *testing.T) {
	read, block := allow("GetObject", "data/*"), deny("GetObject", "data/*")
	reads, writes := identityPolicies(t, read), identityPolicies(t, read.not("Action"))
	bucket := func(rules ...rule) Named { return Named{Policy: mustParse(t, BucketPolicy, rules...)} }
	allBut := func(names ...string) Set {
		return Set{Resource: bucket(read.to("*"), block.to(names...).not("Principal"))}
	}
	for _, c := range []struct {
		name   string
		caller Principal
		set    Set
		want   Effect
	}{
		{"root", ownerRoot, Set{}, Allow},
		{"user", alice, Set{}, ImplicitDeny},
		{"named user", alice, Set{Resource: bucket(read.to(ownerID), read.to(alice.ARN))}, Allow},
		{"user of a named account", alice, Set{Resource: bucket(read.to(ownerID))}, ImplicitDeny},
		{"user of a denied account", alice, Set{Identity: reads, Resource: bucket(block.to(ownerID))}, ExplicitDeny},
		{"other root", partnerRoot, Set{}, ImplicitDeny},
		{"canonical id", partnerRoot, Set{Resource: bucket(read.toType("CanonicalUser", partnerRoot.Canonical))}, Allow},
		{"other user, identity only", partnerUser, Set{Identity: reads}, ImplicitDeny},
		{"other user, bucket only", partnerUser, Set{Resource: bucket(read.to(partnerUser.ARN))}, ImplicitDeny},
		{"other user, both", partnerUser, Set{Identity: reads, Resource: bucket(read.to(partnerID))}, Allow},
		{"other user, ACL", partnerUser, Set{Identity: reads, ACL: GrantToAccount}, Allow},
		{"anonymous, account ACL", anonymous, Set{ACL: GrantToAccount}, ImplicitDeny},
		{"anonymous, public ACL", anonymous, Set{ACL: GrantToAll}, Allow},
		{"ignored allow", anonymous, Set{Resource: bucket(read.to("*")), ResourceOnlyDenies: true}, ImplicitDeny},
		{"kept deny", ownerRoot, Set{Resource: bucket(block.to("*")), ResourceOnlyDenies: true}, ExplicitDeny},
		{"session and role agree", job, Set{Identity: reads, Session: reads}, Allow},
		{"session cannot widen", job, Set{Identity: writes, Session: reads}, ImplicitDeny},
		{"session narrows", job, Set{Identity: reads, Session: writes}, ImplicitDeny},
		{"session narrows a named role", job, Set{Session: writes, Resource: bucket(read.to(job.RoleARN))}, ImplicitDeny},
		{"named session", job, Set{Session: writes, Resource: bucket(read.to(job.ARN))}, Allow},
		{"NotPrincipal, complete", job, allBut(ownerID, job.RoleARN, job.ARN), Allow},
		{"NotPrincipal, no role", job, allBut(ownerID, job.ARN), ExplicitDeny},
		{"NotPrincipal, no account", alice, allBut(alice.ARN), ExplicitDeny},
		{"NotPrincipal, other user", bob, allBut(ownerID, alice.ARN), ExplicitDeny},
		{"NotPrincipal, anonymous", anonymous, allBut(ownerID), ExplicitDeny},
	} {
		assert.Equal(t, c.want.String(), Evaluate(request(c.caller, "GetObject", "data/a"), &c.set).Effect.String(), c.name)
	}
}

func TestTrustPolicyMustAllow(t *testing.T) {
	mayAssume := identityPolicies(t, trust+`,"Resource":"*"`)
	assumes := func(p Principal, identity []Named, r rule) bool {
		set := Set{Identity: identity}
		if r != "" {
			set.Resource.Policy = mustParse(t, TrustPolicy, r)
		}
		return Evaluate(&Request{Principal: p, Action: "sts:AssumeRole", Resource: job.RoleARN, ResourceAccount: ownerID}, &set).Effect == Allow
	}
	assert.True(t, assumes(alice, nil, trust.to(alice.ARN)))
	assert.True(t, assumes(alice, mayAssume, trust.to(ownerID)))
	assert.True(t, assumes(webIdentity, nil, trust.toType("Federated", webIdentity.Federated)))
	assert.False(t, assumes(alice, nil, trust.to(ownerID)))
	assert.False(t, assumes(alice, mayAssume, trust.to(bob.ARN)))
	assert.False(t, assumes(ownerRoot, nil, trust.to(bob.ARN)))
	assert.False(t, assumes(ownerRoot, nil, ""))
	assert.False(t, assumes(webIdentity, nil, trust.to("*")))
	assert.False(t, assumes(anonymous, nil, trust.to("*")))
}

func TestDecisionNamesTheStatement(t *testing.T) {
	set := Set{Identity: identityPolicies(t, allow("*", "data/*"), deny("Put*", "*")+`,"Sid":"Frozen"`)}
	assert.Equal(t, Decision{Effect: Allow, Policy: "identity", Statement: 1, Reason: "an identity policy allows it"}, Evaluate(request(bob, "GetObject", "data/a"), &set))
	assert.Equal(t, Decision{Effect: ExplicitDeny, Policy: "identity", Statement: 2, Sid: "Frozen", Reason: "an identity policy denies it"}, Evaluate(request(bob, "PutObject", "data/a"), &set))
	assert.Equal(t, Decision{Reason: "no identity policy allows it", LacksIdentityAllow: true}, Evaluate(request(bob, "ListBucket", "data"), &set))
}

type contextFunc func(key string) []string

func (f contextFunc) Values(key string) []string { return f(key) }

func TestKeysAreReadOnlyForMatchingStatements(t *testing.T) {
	p := mustParse(t, BucketPolicy,
		deny("*", "*").to(bob.ARN).when(`"Null":{"x:principal":true}`),
		deny("Put*", "data/${x:action}").to("*"),
		deny("*", "data/b").to("*").when(`"Null":{"x:resource":true}`),
		deny("*", "*").to("*").when(`"Null":{"S3:ExistingObjectTag/Team":true}`))
	var keys []string
	r := request(alice, "GetObject", "data/a")
	r.Context = contextFunc(func(key string) []string { keys = append(keys, key); return nil })
	Evaluate(r, &Set{Resource: Named{Policy: p}})
	assert.Equal(t, []string{"s3:existingobjecttag/Team"}, keys)
}

func typicalRequest(t testing.TB) (*Request, *Set) {
	set := &Set{
		Identity: identityPolicies(t, allow("ListBucket", "data"), allow("PutObject GetObject", "data/${aws:username}/*")),
		Resource: Named{Policy: mustParse(t, BucketPolicy,
			deny("*", "data/*").to("*").when(`"NotIpAddress":{"aws:SourceIp":"10.0.0.0/8"}`),
			deny("*", "data/*").to("*").when(`"DateGreaterThan":{"aws:CurrentTime":"2030-01-01"}`))},
	}
	r := request(alice, "GetObject", "data/alice/a", "aws:username=alice", "aws:sourceip=10.0.0.1", "aws:currenttime=2025-01-01T00:00:00Z")
	require.Equal(t, Allow, Evaluate(r, set).Effect)
	return r, set
}

func TestEvaluateDoesNotAllocate(t *testing.T) {
	r, set := typicalRequest(t)
	assert.Zero(t, testing.AllocsPerRun(10, func() {
		r, set := *r, *set // The arguments must not escape either.
		Evaluate(&r, &set)
	}))
}

func BenchmarkEvaluate(b *testing.B) {
	r, set := typicalRequest(b)
	for b.Loop() {
		Evaluate(r, set)
	}
}
