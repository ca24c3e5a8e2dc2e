package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAdminListenerMakesWayForTheConsole(t *testing.T) {
	for flags, want := range map[string]string{
		"--console-address=:9001":                     MovedAdmin,
		"--console-address=0.0.0.0:9001":              MovedAdmin,
		"--console-address=[::]:9001":                 MovedAdmin,
		"--console-address=127.0.0.1:9001":            MovedAdmin,
		"--console-address=localhost:9001":            MovedAdmin,
		"--console-address=192.0.2.1:9001":            Default().Admin,
		"--console-address=:9090":                     Default().Admin,
		"--console-address=:9001 --console=false":     Default().Admin,
		"--console-address=:9001 --admin=127.0.0.1:7": "127.0.0.1:7",
	} {
		l, err := Load(Input{Flags: parse(t, strings.Fields(flags)...)})
		require.NoError(t, err, flags)
		require.Equal(t, want, l.Admin, flags)
	}
	_, err := Load(Input{Flags: parse(t, "--console-address=:9001", "--admin=:9001")})
	require.ErrorContains(t, err, "already used by admin", "the two are never merged")
}

func TestURLsAndOrigins(t *testing.T) {
	l, err := Load(Input{Flags: parse(t, "--console-url=https://a.example/c/", "--s3-url=http://a.example:9000/",
		"--cors-origins=*,*.example.com,https://*.example.com,http://localhost:*,http://[::1]:3000/,capacitor://localhost")})
	require.NoError(t, err)
	require.Equal(t, []string{"https://a.example/c", "http://a.example:9000"}, []string{l.ConsoleURL, l.S3URL})
	for _, bad := range []string{
		"console-url=a.example", "console-url=https://a.example/?x", "console-url=https://me:hush@a.example", "s3-url=https://a.example/s3", "s3-url=ftp://a.example",
		"cors-origins=a.example", "cors-origins=https://a.example/app", "cors-origins=https://*.*.example", "cors-origins=https://a.example https://b.example",
	} {
		_, err := Load(Input{Flags: parse(t, "--"+bad)})
		name, _, _ := strings.Cut(bad, "=")
		require.ErrorContains(t, err, name+": ", bad)
		require.NotContains(t, err.Error(), "hush")
	}
}
