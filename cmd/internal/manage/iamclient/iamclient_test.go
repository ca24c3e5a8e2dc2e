package iamclient

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestListJoinsPages(t *testing.T) {
	c := Client{Send: func(_ context.Context, _ string, p params) (string, error) {
		name := p["Marker"] + "a"
		return fmt.Sprintf("<ListUsersResponse><ListUsersResult><Users><member><UserName>%s</UserName></member></Users>"+
			"<IsTruncated>%t</IsTruncated><Marker>%[1]s</Marker></ListUsersResult><ResponseMetadata/></ListUsersResponse>", name, len(name) < 3), nil
	}}
	all, err := c.List(t.Context(), User)
	require.NoError(t, err)
	require.Equal(t, []Entry{{Name: "a"}, {Name: "aa"}, {Name: "aaa"}}, all)
}

func TestInterruptedAddRemovesOnlyItsOwnUser(t *testing.T) {
	for _, failing := range []string{"CreateUser", "PutUserPolicy", "AddUserToGroup", "CreateAccessKey", "only the delivery"} {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		deleted := false
		c := Client{Send: func(ctx context.Context, action string, _ params) (string, error) {
			if action == failing {
				interrupt()
				return "", adminapi.ErrUnavailable
			}
			deleted = action == "DeleteUser"
			return "<Response/>", ctx.Err()
		}}
		c.CanonicalID = func(context.Context) (string, error) { return "c0ffee", nil }
		c.DisableKeys = func(ctx context.Context, _ string) (string, error) { return "", ctx.Err() }
		err := c.Add(ctx, Identity{User, "ann"}, Rights{[]string{"readonly"}, []string{"one"}}, []string{"team"}, func(AddResult) error { return adminapi.ErrUnavailable })
		require.ErrorIs(t, err, adminapi.ErrUnavailable)
		require.Equal(t, failing != "CreateUser", deleted, failing)
	}
}

// Rewriting an edited preset would drop its restrictions.
func TestEditedPresetsAreNotRecognized(t *testing.T) {
	doc := PresetDocument("readonly", "c0ffee", []string{"two", "one", "two"})
	require.Equal(t, []string{"one", "two"}, presetBuckets("readonly", "c0ffee", doc))
	require.Nil(t, presetBuckets("readwrite", "c0ffee", doc))
	for from, to := range map[string]string{"Allow": "Deny", "one/*": "one/a/*", `"StringEquals"`: `"Bool":{},"StringEquals"`} {
		require.Nil(t, presetBuckets("readonly", "c0ffee", bytes.Replace(doc, []byte(from), []byte(to), 1)), to)
	}
}

// Regression: a user replaced a key during the removal, and kept it after the policy with a Deny was gone.
func TestRemoveChangesNothingUntilAllKeysAreDisabled(t *testing.T) {
	var calls []string
	c := Client{Send: func(_ context.Context, action string, _ params) (string, error) {
		calls = append(calls, action)
		return "<Response><Result><User><UserId>AIDAEVE</UserId></User></Result></Response>", nil
	}}
	c.DisableKeys = func(_ context.Context, user string) (string, error) {
		calls = append(calls, "disable "+user)
		return "", adminapi.ErrUnavailable
	}
	require.ErrorIs(t, c.Remove(t.Context(), Identity{User, "eve"}), adminapi.ErrUnavailable)
	require.Equal(t, []string{"GetUser", "disable AIDAEVE"}, calls)
}
