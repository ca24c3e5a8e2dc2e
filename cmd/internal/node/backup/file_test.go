package backup

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/mapcodec/maptest"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/pki"
	"catena/master/state"
)

const passphrase = "correct horse battery"

// example returns the backup that the files in testdata have.
func example() *Backup {
	return &Backup{
		Created: time.Unix(1e9, 0).UTC(), State: &state.State{Cluster: chain.ClusterID{1}, Version: 7}, HasNetwork: true,
		Keys: keys.Keys{Pair: keys.Pair{Access: "ROOT", Secret: "hush-hush-77"}, Counter: 1, ClusterSecret: [32]byte{1, 2, 3}},
		CA:   &pki.CA{Certificate: []byte("certificate"), Key: []byte("the key of the CA")},
	}
}

func requireExample(t *testing.T, data []byte, passphrase string) {
	t.Helper()
	f, err := Decode(data)
	require.NoError(t, err)
	got, err := f.Open(passphrase)
	require.NoError(t, err)
	facts := func(b *Backup) []any {
		return []any{b.Created, b.State.Cluster, b.State.Version, b.HasNetwork, b.Keys.Pair, b.Keys.ClusterSecret, b.CA}
	}
	require.Equal(t, facts(example()), facts(got))
}

func bodyOf(t *testing.T, data []byte) []byte {
	t.Helper()
	_, body, err := dirfile.Decode(fileKind(), data)
	require.NoError(t, err)
	body, err = decompress(body)
	require.NoError(t, err)
	return body
}

func TestAllVersionsStayReadable(t *testing.T) {
	for name, passphrase := range map[string]string{"v1": "", "v2": passphrase} {
		data, err := os.ReadFile("testdata/" + name + ".backup")
		require.NoError(t, err)
		requireExample(t, data, passphrase)
	}
}

func TestSecretsAreEncrypted(t *testing.T) {
	b := example()
	data, err := b.Encode(b.Keys.Secret)
	require.NoError(t, err)
	requireExample(t, data, b.Keys.Secret)
	f, err := Decode(data)
	require.NoError(t, err)
	require.Equal(t, "ROOT", f.AccessKey)
	for _, secret := range []string{b.Keys.Secret, hex.EncodeToString(b.Keys.ClusterSecret[:]), base64.StdEncoding.EncodeToString(b.CA.Key)} {
		require.NotContains(t, string(bodyOf(t, data))+string(f.envelope.Sealed), secret)
	}
	_, err = f.Open(passphrase)
	require.ErrorIs(t, err, ErrPassphrase)
}

// An attacker can correct the checksum.
func TestAlteredFilesAreRefused(t *testing.T) {
	data, err := os.ReadFile("testdata/v2.backup")
	require.NoError(t, err)
	for _, tt := range []struct {
		from, to string
		want     error
	}{
		{`"network":true`, `"network":false`, ErrPassphrase},
		{`"sealed"`, `"other"`, ErrPassphrase},
		{`"iterations":600000`, `"iterations":2000000000`, dirfile.ErrDamaged},
		{`"iterations":600000`, `"iterations":0`, dirfile.ErrDamaged},
		{`"salt"`, `"other"`, dirfile.ErrDamaged},
		{`"public"`, `"other"`, dirfile.ErrDamaged},
	} {
		altered, err := dirfile.Encode(fileKind(), compress(bytes.Replace(bodyOf(t, data), []byte(tt.from), []byte(tt.to), 1)))
		require.NoError(t, err)
		f, err := Decode(altered)
		if err == nil {
			_, err = f.Open(passphrase)
		}
		require.ErrorIs(t, err, tt.want, tt.from)
	}
}

func TestTheLargestStateFitsInABackup(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	b := example()
	m := maptest.New(b.State.Cluster, maptest.Stores)
	b.State.Tablets = m.Tablets
	for _, s := range m.Stores {
		b.State.Stores = append(b.State.Stores, &state.Store{Store: s})
	}
	for id := range chain.ChainID(maptest.Chains) {
		b.State.Chains = append(b.State.Chains, &state.Chain{Config: m.Chains[id+1], Next: 10})
	}
	data, err := b.Encode(passphrase)
	require.NoError(t, err)
	require.Less(t, len(data), dirfile.MaxSize/3, "former members need the rest")
	requireExample(t, data, passphrase)
}
