package iam

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// loadGolden stores the records of the sample, after replacing a text in them. Each line has a name and a value.
func (g *gateway) loadGolden(old, new string) (records []objects.Record) {
	for line := range strings.Lines(string(must(os.ReadFile("testdata/keys-v17.golden")))) {
		name, value, _ := strings.Cut(strings.ReplaceAll(strings.TrimSpace(line), old, new), " ")
		g.overwrite(name, value)
		records = append(records, objects.Record{Name: name, Value: []byte(value)})
	}
	g.overwrite(seqRecord, "1")
	g.start()
	return records
}

func TestGoldenKeys(t *testing.T) {
	withGateways(t, func(t *testing.T, g, _ *gateway) {
		for _, r := range g.loadGolden("", "") {
			require.Equal(t, string(r.Value), string(must(decodeEntity(r).encode())))
		}
		require.Equal(t, "limited-secret", must(g.Lookup("limited", "")).SecretKey)
		id := g.identity(Key{ID: "limited"})
		require.Len(t, id.KeyPolicies, 2)
		require.Equal(t, time.Date(2030, 3, 4, 12, 0, 0, 0, time.UTC), id.KeyExpires)
		require.Equal(t, "disabled group team", id.Policies[0].Name)
		require.Equal(t, s3err.InvalidAccessKeyId, g.lookup("suspended", ""))
	})
}

func TestDamagedKeyPolicyDeniesEverything(t *testing.T) {
	withGateways(t, func(t *testing.T, g, _ *gateway) {
		g.loadGolden("s3:Get*", "damaged")
		require.Same(t, denyEverything, g.identity(Key{ID: "limited"}).KeyPolicies[1].Policy)
		require.Equal(t, 1, g.Damaged())
	})
}

// A salvage can bring back an earlier owner of a chosen id.
func TestKeyWithTwoOwnersWorksForNeither(t *testing.T) {
	withGateways(t, func(t *testing.T, g, _ *gateway) {
		g.loadGolden("suspended", "limited")
		require.Equal(t, s3err.InvalidAccessKeyId, g.lookup("limited", ""))
		g.update(func(tx *Tx) error { return tx.Delete(tx.ByName(KindUser, firstAccount, "bob")) })
		require.Empty(t, g.lookup("limited", ""))
	})
}

func TestTransactionHasALimit(t *testing.T) {
	withGateways(t, func(t *testing.T, g, _ *gateway) {
		require.Equal(t, LimitExceeded, codeOf(g.Update(t.Context(), nil, func(tx *Tx) error {
			for _, name := range []string{"a", "b", "c"} {
				user := NewEntity(KindUser, firstAccount, "/", name, time.Now())
				user.Description = strings.Repeat("x", 150<<10)
				require.NoError(t, tx.Put(user))
			}
			return nil
		})))
	})
}
