package minioenv

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/rootkey"
)

func TestEncryptionVariables(t *testing.T) {
	key := "my-key:" + strings.Repeat("hush", 10) + "AAA="
	path := writeFile(t, "key", key)
	for variable, want := range map[string]rootkey.Settings{
		"MINIO_KMS_SECRET_KEY=" + key:                                               {Key: key},
		"MINIO_KMS_SECRET_KEY_FILE=" + path:                                         {KeyFile: path},
		"MINIO_CONFIG_ENV_FILE=" + writeFile(t, "env", "MINIO_KMS_SECRET_KEY="+key): {Key: key},
	} {
		l := mustLoad(t, "", variable, "MINIO_KMS_AUTO_ENCRYPTION=on")
		require.Equal(t, want, l.RootKey)
		require.True(t, l.EncryptAll)
		require.Empty(t, l.Warnings)

		l, err := config.Load(config.Input{Adapter: RootKeyAdapter([]string{variable})})
		require.NoError(t, err)
		require.Equal(t, want, l.RootKey)

		l = mustLoad(t, "--kms-key-file /own", variable, "MINIO_KMS_KES_ENDPOINT=x")
		require.Equal(t, rootkey.Settings{KeyFile: "/own"}, l.RootKey)
		require.Len(t, l.Warnings, 2)
	}
}
