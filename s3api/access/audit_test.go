package access_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/s3api/audit"
)

// auditLog stops the gateway, and returns a function that finds the entry for an answer.
func (w *world) auditLog() func(answer) audit.Entry {
	w.target.Stop()
	require.NoError(w.t, w.audit.Flush(w.t.Context()))
	lines := map[string]audit.Entry{}
	for line := range strings.Lines(w.audited.String()) {
		var e audit.Entry
		require.NoError(w.t, json.Unmarshal([]byte(line), &e))
		lines[e.RequestID] = e
	}
	return func(a answer) audit.Entry { return lines[a.Header.Get("x-amz-request-id")] }
}

func TestTheAuditLogNamesRefusedKeysThatExist(t *testing.T) {
	w := newWorldWithBucket(t)
	keys := map[answer]string{w.postForm("bkt", w.root.formFields("another-bucket")): w.root.key}
	for _, c := range columns(w) {
		if c.refusal == "" || c.refusal == denied {
			continue
		}
		want := strings.TrimPrefix(c.key, "UNKNOWN")
		keys[c.post("bkt")] = want
		for _, c.presigns = range []bool{false, true} {
			keys[c.want(c.refusal, "GET /", "")] = want
		}
	}
	entryOf := w.auditLog()
	for a, key := range keys {
		assert.Equal(t, key, entryOf(a).AccessKey, a.body)
		assert.Equal(t, audit.Unknown, entryOf(a).Principal, a.body)
	}
}

func TestTheAuditLogTracesASessionToItsOrigin(t *testing.T) {
	w := newWorld(t)
	user := w.root.user("user", `{"Effect":"Allow","Action":"sts:*","Resource":"*"}`)
	role := w.root.iam("CreateRole", "RoleName", "role", "AssumeRolePolicyDocument",
		document(`{"Effect":"Allow","Action":"sts:*","Principal":{"AWS":"`+firstAccount+`"}}`))
	assumed := user.iam("AssumeRole", "RoleArn", role.element("Arn"), "RoleSessionName", "job", "SourceIdentity", "ann")
	session := w.credentials(assumed)
	valid := session.want(denied, "GET /", "")
	w.root.iam("DeleteAccessKey", "UserName", "user", "AccessKeyId", user.key)
	revoked := session.want("400 InvalidToken", "GET /", "")
	swapped := caller{w: w, key: "secret", secret: session.key, token: session.token}.want("400 InvalidToken", "GET /", "")

	entryOf := w.auditLog()
	assert.Equal(t, session.key, entryOf(assumed).IssuedKey)
	assert.Equal(t, "job", entryOf(assumed).Params["RoleSessionName"])
	for _, a := range []answer{valid, revoked} {
		assert.Equal(t, audit.Credential{AccessKey: session.key, OriginKey: user.key, SourceIdentity: "ann"}, entryOf(a).Credential)
	}
	assert.Zero(t, entryOf(swapped).Credential)
}

func TestTheAuditLogTellsWhatChanged(t *testing.T) {
	const arn = "arn:aws:iam::aws:policy/AdministratorAccess"
	w := newWorld(t)
	w.root.iam("CreateUser", "UserName", "ann")
	w.root.iam("CreateGroup", "GroupName", "staff")
	created := w.root.iam("CreateAccessKey", "UserName", "ann")
	key := created.element("AccessKeyId")
	disabled := w.root.iam("UpdateAccessKey", "UserName", "ann", "AccessKeyId", key, "Status", "Inactive")
	added := w.root.iam("AddUserToGroup", "GroupName", "staff", "UserName", "ann")
	attached := w.root.iam("AttachGroupPolicy", "GroupName", "staff", "PolicyArn", arn)
	w.root.want("404 NoSuchEntity", "POST /", "Action=DeleteAccessKey&AccessKeyId=a-secret", "content-type", "application/x-www-form-urlencoded")

	entryOf := w.auditLog()
	assert.Equal(t, key, entryOf(created).IssuedKey)
	assert.Equal(t, map[string]string{"UserName": "ann", "AccessKeyId": key, "Status": "Inactive"}, entryOf(disabled).Params)
	assert.Equal(t, "ann", entryOf(added).Params["UserName"])
	assert.Equal(t, arn, entryOf(attached).Params["PolicyArn"])
	assert.NotContains(t, w.audited.String(), "a-secret")
}

func TestTheAuditLogHasNoDecisionForAnInvalidCall(t *testing.T) {
	w := newWorld(t)
	a := w.root.want("400 ValidationError", "POST /", "Action=CreateUser", "content-type", "application/x-www-form-urlencoded")
	require.Equal(t, audit.Verdict{Action: "iam:CreateUser", Decision: audit.NoDecision}, w.auditLog()(a).Verdict)
}
