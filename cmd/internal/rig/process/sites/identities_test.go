package sites

import (
	"encoding/xml"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// In minio/minio#20197, users and policies reached the other site, and their attachments did not.
func TestAllIdentitiesArriveWithTheirAttachments(t *testing.T) {
	const document = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::private/*"}]}`
	a, b := newSite(t, "a"), newSite(t, "b")
	a.client(a.admin()).makeBucket("private", false)
	a.client(a.admin()).put("private", "key", "x")
	var created struct {
		Policy string `xml:"CreatePolicyResult>Policy>Arn"`
		User   string `xml:"CreateUserResult>User>Arn"`
	}
	call := func(line string) {
		words := strings.Fields(line)
		body, err := a.reader(a.admin()).CallIAM(t.Context(), words[0], words[1:]...)
		require.NoError(t, err, line)
		require.NoError(t, xml.Unmarshal(body, &created))
	}
	users := map[string]keys{}
	for _, name := range []string{"direct", "member", "inline", "late"} {
		call("CreateUser Tags.member.1.Key team Tags.member.1.Value one UserName " + name)
		users[name] = a.newKeys("key add " + name)
	}
	requireReaders := func(want ...string) {
		b.requireCopyOf(a)
		var got []string
		for name, k := range users {
			_, err := b.client(k).tryGet("private", "key", "")
			if err == nil {
				got = append(got, name)
			} else {
				requireCode(t, "AccessDenied", err)
			}
		}
		require.ElementsMatch(t, want, got)
	}

	call("CreatePolicy PolicyName read PolicyDocument " + document)
	call("CreateGroup GroupName readers")
	call(`CreateRole RoleName reader AssumeRolePolicyDocument {"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole",` +
		`"Principal":{"AWS":"` + created.User + `"}}]}`)
	call("AttachUserPolicy UserName direct PolicyArn " + created.Policy)
	call("AttachGroupPolicy GroupName readers PolicyArn " + created.Policy)
	call("AttachRolePolicy RoleName reader PolicyArn " + created.Policy)
	call("AddUserToGroup UserName member GroupName readers")
	call("PutUserPolicy UserName inline PolicyName own PolicyDocument " + document)
	b.follow(a, "")
	requireReaders("direct", "member", "inline")

	call("AttachUserPolicy UserName late PolicyArn " + created.Policy)
	call("DetachUserPolicy UserName direct PolicyArn " + created.Policy)
	call("DetachGroupPolicy GroupName readers PolicyArn " + created.Policy)
	call("DetachRolePolicy RoleName reader PolicyArn " + created.Policy)
	requireReaders("inline", "late")
}
