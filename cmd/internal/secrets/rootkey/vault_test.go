package rootkey

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The package rig/process/rootkeys tests with a real Vault. These tests cover what its development mode lacks.

func TestVaultRequest(t *testing.T) {
	requests := make(chan string, 2)
	vault := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.URL.Path + " " + r.Header.Get("X-Vault-Namespace") + " " + r.Header.Get("X-Vault-Token")
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	}))
	defer vault.Close()
	s := VaultSettings{Address: vault.URL + "/v1/", Key: "k", Mount: "/team/transit/", Namespace: "a/b", TokenFile: writeFile(t, "")}
	_, err := transit{s, s.Key}.Open(t.Context(), plain)
	require.ErrorContains(t, err, "certificate")

	s.CA = writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: vault.Certificate().Raw})))
	root := load(t, Settings{Vault: s}).Roots()[0]
	for _, token := range []string{"first", "renewed"} {
		require.NoError(t, os.WriteFile(s.TokenFile, fmt.Appendf(nil, "\ufeff%s\r\n", token), 0o600))
		_, err = root.Open(t.Context(), plain)
		require.ErrorContains(t, err, "status 307")
		require.Equal(t, "/v1/team/transit/decrypt/k a/b "+token, <-requests)
	}
}

func FuzzVaultResponse(f *testing.F) {
	for _, body := range []string{`{}`, `<html>`, `{"data":{"plaintext":"AA=="}}`, `{"errors":["a\nb"]}`} {
		f.Add(http.StatusOK, body)
	}
	f.Fuzz(func(t *testing.T, status int, body string) {
		if out, err := parseResponse("decrypt", status, strings.NewReader(body)); err != nil {
			require.NotContains(t, err.Error(), "\n")
		} else {
			require.NotEmpty(t, out.Plaintext)
		}
	})
}
