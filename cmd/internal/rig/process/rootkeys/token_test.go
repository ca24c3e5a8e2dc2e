package rootkeys

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/secrets/rootkey"
)

// addTokenWith creates a token that may use Transit, and call some operations on itself. fields are further fields of the request.
func (v *vault) addTokenWith(token, fields string, ownOperations ...string) string {
	policy := `path "transit/*" { capabilities = ["update"] }`
	for _, op := range ownOperations {
		policy += fmt.Sprintf("\npath \"auth/token/%s-self\" { capabilities = [\"read\", \"update\"] }", op)
	}
	v.post("sys/policies/acl/"+token, `{"policy": %q}`, policy)
	v.post("auth/token/create", `{"id": %q, "policies": [%[1]q], "no_default_policy": true, %s}`, token, fields)
	return token
}

// startRenewer renews a token until the test ends.
func (v *vault) startRenewer(t *testing.T, token string) *rootkey.Renewer {
	var r rootkey.Renewer
	var running sync.WaitGroup
	running.Go(func() {
		r.Run(t.Context(), rootkey.VaultSettings{Address: v.url, Token: token}, slog.New(slog.DiscardHandler))
	})
	t.Cleanup(running.Wait)
	return &r
}

func TestVaultTokensThatEnd(t *testing.T) {
	longtest.Skip(t)
	const day = 24 * time.Hour
	v, both := startVault(t), []string{"lookup", "renew"}
	for name, c := range map[string]struct {
		fields, reason string
		may            []string
		life           time.Duration
		endsSoon       bool
	}{
		"usual":       {fields: `"ttl": "0"`, may: both, life: 32 * day, reason: "maximum lifetime"},
		"short-lease": {fields: `"ttl": "1h"`, may: both, life: 32 * day, reason: "maximum lifetime"},
		"periodic":    {fields: `"period": "1h", "explicit_max_ttl": "48h"`, may: both, life: 2 * day, reason: "maximum lifetime"},
		"fixed":       {fields: `"ttl": "1h", "renewable": false`, may: both, life: time.Hour, reason: "not renewable"},
		"no-renewal":  {fields: `"ttl": "1h"`, may: []string{"lookup"}, life: time.Hour, reason: "refuses to renew"},
		"no-lookup":   {fields: `"explicit_max_ttl": "48h"`, may: []string{"renew"}, life: 2 * day, reason: "maximum lifetime", endsSoon: true},
	} {
		t.Run(name, func(t *testing.T) {
			end := time.Now().Add(c.life)
			r := v.startRenewer(t, v.addTokenWith(name, c.fields, c.may...))
			require.NoError(t, harness.Poll(t.Context(), "the end", patience, func(context.Context) error {
				if s := r.State(); s.End.IsZero() {
					return fmt.Errorf("the state is %+v", s)
				}
				return nil
			}))
			require.WithinDuration(t, end, r.State().End, patience)
			require.Contains(t, r.State().Reason, c.reason)
			require.Equal(t, c.endsSoon, r.State().EndsSoon)
		})
	}
	require.Regexp(t, `"ttl":3[56]\d\d,`, v.post("auth/token/lookup", `{"token": "short-lease"}`), "the lease must not stay extended")
}

func TestVaultTokenIsRenewed(t *testing.T) {
	h, v := newHost(t), startVault(t)
	file := writeFile(t, v.addToken("bare", "encrypt", "decrypt"))
	h.start(v.flags(file, "catena")...)
	h.put(encrypt.NewSSE())
	awaitStatus := func(text string) {
		h.await(text, func() error {
			if out := h.run("status --verbose"); !regexp.MustCompile(text).MatchString(out) {
				return errors.New(out)
			}
			return nil
		})
	}
	use := func(token string) { require.NoError(t, os.WriteFile(file, []byte(token), 0o600)) }
	awaitStatus("nothing warns before it ends")

	// The witness lapses after the periodic tokens would have, and shows that enough time has passed.
	use(v.addTokenWith("periodic", `"period": "20s"`, "lookup", "renew"))
	blind := v.startRenewer(t, v.addTokenWith("blind", `"period": "20s"`, "renew"))
	root := v.startRenewer(t, rootToken)
	witness := v.addTokenWith("witness", `"ttl": "25s"`)
	h.await("the end of a token that nobody renews", func() error {
		if v.trySeal(witness) == nil {
			return errors.New("it works")
		}
		return nil
	})
	require.NoError(t, v.trySeal("blind"))
	require.Zero(t, blind.State())
	require.Zero(t, root.State())
	h.start(v.flags(file, "catena")...)
	h.readAll()
	require.NotContains(t, h.run("status --verbose"), "token")

	use(v.addTokenWith("limited", `"ttl": "10s", "explicit_max_ttl": "20s"`, "lookup", "renew"))
	awaitStatus("The token for Vault ends soon.*\n.*maximum lifetime")
	require.NoError(t, h.WaitMetric(t.Context(), "catena_node_kms_token_ending", 1))
	use(v.addTokenWith("next", `"ttl": "1h"`, "lookup", "renew"))
	require.NoError(t, h.WaitMetric(t.Context(), "catena_node_kms_token_ending", 0))
	awaitStatus("the token for Vault ends at")
	h.readAll()
}

func (v *vault) trySeal(token string) error {
	set, err := rootkey.Load(rootkey.Settings{Vault: rootkey.VaultSettings{Address: v.url, Key: "catena", Token: token}})
	require.NoError(v.t, err)
	return set.Check(v.t.Context())
}
