package iam

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
)

var (
	wildcards     = `"Condition":{"StringLike":{"a:b":"` + strings.Repeat("? ", 900) + `"}}`
	expensive     = singleStatement(`"Effect":"Deny","Action":"*","Resource":"*",` + wildcards)
	expensiveSize = must(policy.Parse(expensive, policy.IdentityPolicy)).Size()
)

func newManaged(documents ...string) *Entity {
	e := NewEntity(KindPolicy, firstAccount, "/", "managed", time.Now())
	e.DefaultVersion = 1
	for i, document := range documents {
		e.Versions = append(e.Versions, Version{Number: i + 1, Document: document})
	}
	return e
}

func TestQuotaChargesParsedPolicies(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		user, _ := a.addUser("alice")
		a.update(edit(user, func(e *Entity) { e.Inline["all"] += strings.Repeat(" ", len(expensive)) }))
		role := NewEntity(KindRole, firstAccount, "/", "role", time.Now())
		role.Trust = singleStatement(`"Effect":"Allow","Action":"sts:*","Principal":{"AWS":"*"},` + wildcards)
		tx := &Tx{Snapshot: a.latest().clone()}
		tx.add("bytes/"+firstAccount, maxAccountBytes-3*expensiveSize/2)
		require.NoError(t, tx.Put(role))
		require.Equal(t, LimitExceeded, codeOf(tx.Put(newManaged(expensive))))
		require.Equal(t, LimitExceeded, codeOf(edit(user, func(e *Entity) { e.Inline["all"] = expensive })(tx)), "although the record shrinks")
	})
}

func TestFullAccountCanSwitchVersions(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		tx, managed := &Tx{Snapshot: a.latest().clone()}, newManaged(allowAll, expensive)
		require.NoError(t, tx.Put(managed))
		tx.add("bytes/"+firstAccount, maxAccountBytes)
		require.NoError(t, edit(managed, func(e *Entity) { e.DefaultVersion = 2 })(tx))
	})
}

func TestOrdinaryAccountFitsItsQuota(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		user, _ := a.addUser("alice")
		statement := `"Effect":"Allow","Action":["s3:Get*","s3:PutObject","s3:ListBucket"],"Resource":["arn:aws:s3:::b","arn:aws:s3:::b/${aws:username}/*"]`
		managed := newManaged(singleStatement(strings.Repeat(statement+"},{", 4) + statement))
		a.update(func(tx *Tx) error { return tx.Put(managed) })
		s := a.latest()
		require.Zero(t, s.damaged)
		require.Less(t, 10_000*s.ByID(user.ID).chargedSize()+1000*s.ByID(managed.ID).chargedSize(), maxAccountBytes/3)
	})
}

func TestLoginCacheChargesTheParsedSessionPolicy(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		user, parent := a.addUser("alice")
		key, token, err := a.Issue(a.identity(parent), Session{Subject: user.ID, Expires: time.Now().Add(time.Hour), Policy: []byte(expensive)})
		require.NoError(t, err)
		require.Empty(t, a.lookup(key.ID, token))
		require.Greater(t, a.latest().logins.bytes, expensiveSize)
	})
}
