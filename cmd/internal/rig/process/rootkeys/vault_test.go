package rootkeys

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/secrets/rootkey"
)

const rootToken = "root-token"

// vault is a Vault in development mode, with the Transit keys catena and next.
type vault struct {
	t              *testing.T
	process        *os.Process
	url, unsealKey string
}

func startVault(t *testing.T) *vault {
	if _, err := exec.LookPath("vault"); err != nil {
		require.Empty(t, os.Getenv("CATENA_E2E_VAULT"), "%v", err)
		t.Skip(err)
	}
	addr, out := freeAddr(t), &harness.Log{}
	cmd := exec.CommandContext(t.Context(), "vault", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id="+rootToken,
		"-dev-listen-address="+addr, "-log-level=error", "-config="+writeFile(t, "disable_clustering = true"))
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"HOME=" + t.TempDir(), "DBUS_SESSION_BUS_ADDRESS=/dev/null"}, out, out
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	v := &vault{t: t, process: cmd.Process, url: "http://" + addr}
	require.NoError(t, harness.Poll(t.Context(), "Vault", patience, func(context.Context) error {
		m := regexp.MustCompile(`Unseal Key: (\S+)\n`).FindStringSubmatch(out.String())
		if m == nil {
			return fmt.Errorf("it has printed %s", out)
		}
		v.unsealKey = m[1]
		return nil
	}))
	v.post("sys/mounts/transit", `{"type": "transit"}`)
	v.post("transit/keys/catena", "{}")
	v.post("transit/keys/next", "{}")
	return v
}

func (v *vault) post(path, format string, args ...any) string {
	v.t.Helper()
	req, err := http.NewRequestWithContext(v.t.Context(), http.MethodPost, v.url+"/v1/"+path, strings.NewReader(fmt.Sprintf(format, args...)))
	require.NoError(v.t, err)
	req.Header.Set("X-Vault-Token", rootToken)
	res, err := http.DefaultClient.Do(req)
	require.NoError(v.t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	require.NoError(v.t, err)
	require.Less(v.t, res.StatusCode, 300, "%s", body)
	return string(body)
}

// addToken creates a token that may only call these operations of Transit.
func (v *vault) addToken(token string, operations ...string) string {
	var policy string
	for _, op := range operations {
		policy += fmt.Sprintf("path \"transit/%s/*\" { capabilities = [\"update\"] }\n", op)
	}
	v.post("sys/policies/acl/"+token, `{"policy": %q}`, policy)
	v.post("auth/token/create", `{"id": %q, "policies": [%[1]q], "no_default_policy": true}`, token)
	return token
}

func (v *vault) flags(tokenFile, key string, more ...string) []string {
	return append(more, "--kms-cache=1s", "--kms-vault-address", v.url, "--kms-vault-token-file", tokenFile, "--kms-vault-key", key)
}

func TestVaultMisconfigured(t *testing.T) {
	v := startVault(t)
	for cause, s := range map[string]rootkey.VaultSettings{
		"Transit key does not exist": {Key: "typo", Token: rootToken},
		"check kms-vault-mount":      {Key: "catena", Token: rootToken, Mount: "typo"},
		"token for Vault is missing": {Key: "catena"},
		"may not decrypt":            {Key: "catena", Token: v.addToken("writer", "encrypt")},
		"may not encrypt":            {Key: "catena", Token: v.addToken("reader", "decrypt")},
	} {
		s.Address = v.url
		set, err := rootkey.Load(rootkey.Settings{Vault: s})
		require.NoError(t, err)
		for range 2 { // the first attempt must not create a key
			_, err = set.Seal(t.Context(), []byte("secret"))
			require.ErrorContains(t, err, cause)
		}
	}
}

func TestVaultOutages(t *testing.T) {
	h, v := newHost(t), startVault(t)
	token := writeFile(t, v.addToken("first", "encrypt", "decrypt"))
	h.start(v.flags(token, "catena")...)
	name, plain, before := h.put(encrypt.NewSSE()), h.put(nil), h.run("kms list")
	requireOutage := func(cause string) {
		h.awaitRefusal(name, cause)
		_, err := h.tryPut(1, withKey("alias/aws/s3"))
		require.ErrorContains(t, err, cause)
		require.NoError(t, h.get(plain))
		h.refuses("kms status", cause)
		require.Regexp(t, "An encryption key is unavailable.*\n.*"+cause, h.run("status --verbose"))
		require.NoError(t, h.WaitMetric(t.Context(), "catena_node_kms_unavailable", 1))
		h.run("fsck")
	}

	v.post("sys/seal", "")
	requireOutage("Vault is sealed")
	h.launch(v.flags(token, "catena")...)
	h.awaitRefusal(name, "Vault is sealed")
	v.post("sys/unseal", `{"key": %q}`, v.unsealKey)
	h.readAll()

	v.post("auth/token/revoke", `{"token": "first"}`)
	requireOutage("has expired")
	require.NoError(t, os.WriteFile(token, []byte(v.addToken("second", "encrypt", "decrypt")), 0o600))
	h.readAll()

	require.NoError(t, v.process.Signal(syscall.SIGSTOP))
	requireOutage("cannot reach Vault")
	require.NoError(t, v.process.Signal(syscall.SIGCONT))
	h.readAll()
	require.NoError(t, h.WaitMetric(t.Context(), "catena_node_kms_unavailable", 0))

	require.NoError(t, v.process.Kill())
	requireOutage("connection refused")
	require.Equal(t, before, h.run("kms list"))

	h.launch(startVault(t).flags(writeFile(t, rootToken), "catena")...)
	h.awaitRefusal(name, "not the expected one")
}

func TestVaultRetiresTheVersionOfTheKeysFile(t *testing.T) {
	h, v := newHost(t), startVault(t)
	flags := v.flags(writeFile(t, rootToken), "catena")
	h.start(flags...)
	v.post("transit/keys/catena/rotate", "")
	h.put(encrypt.NewSSE())
	v.post("transit/keys/catena/config", `{"min_decryption_version": 2}`)
	h.refuses("kms status", "a restart could not open the keys file")
	h.run("kms rewrap")
	h.start(flags...)
	h.readAll()
}

func TestVaultKeysAreRetired(t *testing.T) {
	h, v := newHost(t), startVault(t)
	token := writeFile(t, v.addToken("token", "encrypt", "decrypt"))
	h.start()
	h.put(encrypt.NewSSE())
	h.start(v.flags(token, "catena")...)
	require.Contains(t, h.settled(), "vault:catena is in Vault")
	h.put(encrypt.NewSSE())

	v.post("transit/keys/catena/rotate", "")
	h.run("kms rewrap")
	v.post("transit/keys/catena/config", `{"min_decryption_version": 2}`)
	h.start(v.flags(token, "next", "--kms-vault-old-key=catena")...)
	require.Contains(t, h.settled(), "vault:next")
	h.start(v.flags(token, "next")...)
	h.readAll()
}
