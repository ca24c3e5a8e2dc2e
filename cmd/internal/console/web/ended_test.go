package web_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
)

func TestARevocationDuringAnUploadIsExplained(t *testing.T) {
	s := start(t)
	key := s.AddUser(t, "ann", allowAll)
	b := s.SignIn(t, key)
	body, sender := io.Pipe()
	half := make([]byte, 1<<20)
	go func() {
		defer sender.Close()
		_, _ = sender.Write(half) // the response reports a failure
		assert.NoError(t, s.IAM.DisableKey(t.Context(), key.Access))
		_, _ = sender.Write(half)
	}()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, s.URL+"upload?bucket=first&key=k", body)
	require.NoError(t, err)
	// With Expect, the body begins only after the console has admitted the request.
	req.ContentLength, req.Header = 2*int64(len(half)), http.Header{"Accept": {"application/json"}, "Expect": {"100-continue"}}
	res, err := b.Client.Do(req)
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Contains(t, string(text), "signed out because your key was disabled")
	require.Equal(t, http.StatusUnauthorized, res.StatusCode)
}

func TestTheAddressOfAFormCanBeOpenedAgain(t *testing.T) {
	s := start(t)
	s.AddUser(t, "ann", "")
	b := s.SignIn(t, consoletest.Root)
	for address, title := range map[string]string{
		"bucket-delete?bucket=first&confirmed=": "first", "objects-delete?bucket=first": "first", "bucket-delete?bucket=gone": "Buckets", "bucket-delete": "Buckets",
		"user-delete?name=ann&confirmed=": "ann", "user-delete?name=gone": "Users", "key-add": "My keys", "encryption-create": "Encryption", "sign-out": "Buckets",
	} {
		for range 2 { // the first time has changed nothing
			page := b.Get(address)
			require.Equal(t, http.StatusOK, page.Status, address)
			require.Contains(t, between(t, page, "<title>", "</title>"), title, address)
		}
	}
	require.Equal(t, http.StatusForbidden, s.SignIn(t, s.AddUser(t, "bob", allowAll)).Get("encryption-create").Status)
}
