package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
)

func TestTheIssuersTokenIsReadForEachUse(t *testing.T) {
	c := config.Config{OIDCIssuer: "https://id.example", OIDCTokenFile: filepath.Join(t.TempDir(), "token")}
	write := func(text string) { require.NoError(t, os.WriteFile(c.OIDCTokenFile, []byte(text), 0o600)) }
	_, err := issuerAccess(c)
	require.ErrorIs(t, err, os.ErrNotExist)

	write("first")
	a, err := issuerAccess(c)
	require.NoError(t, err)
	write("\ufeffsecond \r\n")
	token, err := a.Token()
	require.NoError(t, err)
	require.Equal(t, "second", token)

	c.OIDCCA = c.OIDCTokenFile
	_, err = issuerAccess(c)
	require.ErrorContains(t, err, "no PEM certificate")

	write("Bearer hunter2")
	_, err = a.Token()
	require.ErrorContains(t, err, "nothing else")
	require.NotContains(t, err.Error(), "hunter2")
}
