package keys

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyNewClustersStoreSecretsBeyondASCII(t *testing.T) {
	for _, secret := range []string{"geheimes-Paßwort", "пароль-77", "密码密码密码"} {
		pair := Pair{Access: "admin", Secret: secret}
		require.NoError(t, pair.Validate())
		for stored, isAllowed := range []bool{false, false, true} {
			k := Keys{Pair: NewPair(), Counter: 1, Edition: stored}
			_, err := k.WithPair(pair, 1, time.Now())
			require.Equal(t, isAllowed, err == nil, "edition %d: %v", stored, err)
			_, err = Node{}.Override(k, pair)
			require.Equal(t, isAllowed, err == nil, "edition %d: %v", stored, err)
		}
		body, err := Keys{Pair: pair, Counter: 1, Edition: edition}.Marshal()
		require.NoError(t, err)
		k, err := Unmarshal(body)
		require.NoError(t, err)
		require.Equal(t, secret, k.Secret)
	}
	for _, secret := range []string{"no-break\u00a0space", "\ufeffbyte-order", "zero\u200bwidth", "latin-1-\xdf"} {
		require.ErrorContains(t, ValidateSecret(secret), "not printable")
	}
}
