package main

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/keys"
)

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
}

func TestVersionFlag(t *testing.T) {
	_, want, _ := command(t, nil, "version")
	code, stdout, _ := command(t, nil, "--version")
	require.Equal(t, cli.ExitOK, code)
	require.Equal(t, want, stdout)
}

func TestEveryFlagUsesTheSharedParsers(t *testing.T) {
	var root *cobra.Command
	keep := func(env cli.Env) *cobra.Command { root = newRoot(env); return root }
	require.Equal(t, cli.ExitOK, cli.Run(t.Context(), keep, cli.Env{Stdout: &strings.Builder{}, Environ: []string{"HOME=/h"}}, []string{"version"}))
	samples := map[string][2]string{"bool": {"Yes", "true"}, "duration": {"1d12h", "36h0m0s"}, "path": {"~/x", "/h/x"}}
	checked := map[string]int{}
	for todo := root.Commands(); len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		todo[0].Flags().VisitAll(func(f *pflag.Flag) {
			kind := f.Value.Type()
			if argument, _ := pflag.UnquoteUsage(f); strings.HasSuffix(f.Name, "file") || argument == "file" || strings.HasPrefix(strings.ToLower(argument), "dir") {
				kind = "path"
			}
			// Package config tests the settings. Cobra adds its own flags late.
			if sample, ok := samples[kind]; ok && f.Annotations == nil && todo[0].Parent().Name() != "completion" {
				require.NoError(t, f.Value.Set(sample[0]), f.Name)
				require.Contains(t, f.Value.String(), sample[1], f.Name)
				checked[kind]++
			}
		})
	}
	require.Len(t, checked, len(samples))
}

func TestNothingIsCreatedWithBadSettings(t *testing.T) {
	files := t.TempDir()
	writeFile(t, filepath.Join(files, "junk"), "junk")
	writeFile(t, filepath.Join(files, "unset.yaml"), "access-key: admin\nsecret-key: ${S3_SECRET_KEY}\n")
	for args, want := range map[string]string{
		"--config ~/unset.yaml":                     "S3_SECRET_KEY is not set",
		"--refuse-sigv2 false":                      "write --refuse-sigv2=false",
		"--new-cluster 0":                           "write --new-cluster=false",
		"--domain a.example b.example":              "commas",
		"--buckets xn--a":                           "not a bucket name",
		"--admin https://127.0.0.1:0":               "needs --tls-cert",
		"--tls-cert ~/junk --tls-key ~/junk":        "PEM",
		"--tls-cert ~/gone --tls-key ~/gone":        "no such file",
		"--audit-log logs/audit.log":                "audit-log: cannot write",
		"--audit-log ~":                             "is a directory",
		"--audit-log false":                         "want a path",
		"--coded 4+2":                               "4+2",
		"--listen 127.0.0.1:0 --join x@127.0.0.1:1": "mistyped",
	} {
		t.Chdir(t.TempDir())
		code, _, stderr := command(t, []string{"HOME=" + files}, strings.Fields("server --state-dir state --s3 127.0.0.1:0 --admin 127.0.0.1:0 d{1...3} "+args)...)
		require.NotEqual(t, cli.ExitOK, code, args)
		require.Contains(t, stderr, want, args)
		left, err := os.ReadDir(".")
		require.NoError(t, err)
		require.Empty(t, left, args)
	}
}

// An earlier release took the names of directories and the secret key literally.
func TestStoreWithLiteralNamesStillOpens(t *testing.T) {
	t.Chdir(t.TempDir())
	old := config.Config{Roles: chain.AllRoles, Dirs: []string{"~/data{1...4}"}, AccessKey: "admin", SecretKey: "${S3_SECRET_KEY}"}
	require.NoError(t, os.Mkdir("~", 0o700))
	first, _ := openAndClose(t, old)
	writeFile(t, "f.yaml", "dirs: ['~/data{1...4}']\naccess-key: admin\nsecret-key: ${S3_SECRET_KEY}\n")
	env := []string{"HOME=" + t.TempDir(), "S3_SECRET_KEY=hush-hush-77"}

	l, err := config.Load(config.Input{File: "f.yaml", Environ: env})
	require.NoError(t, err)
	require.Len(t, l.Warnings, 2)
	again, _ := openAndClose(t, l.Config)
	require.Equal(t, keys.Stored, again.Source)
	require.Equal(t, first.Keys.ClusterSecret, again.Keys.ClusterSecret)

	code, stdout, stderr := command(t, env, "keys", "~/data{1...4}")
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, stdout, "='${S3_SECRET_KEY}'")
	require.Contains(t, stderr, "is not expanded")
}

func TestHealthcheckNeedsNoSecret(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer s.Close()
	t.Chdir(t.TempDir())
	writeFile(t, "f.yaml", "access-key: admin\nsecret-key: ${UNSET}x\nadmin: "+s.URL)
	code, _, stderr := command(t, nil, "healthcheck", "--config", "f.yaml")
	require.Equal(t, cli.ExitOK, code, stderr)
}

func TestHTTPSAddressAndCAFile(t *testing.T) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"token":"t0ken"}`)) }))
	defer s.Close()
	_, _, stderr := command(t, operatorEnv(s.URL), "token", "create")
	require.Contains(t, stderr, "unknown authority", "https:// never means plain HTTP")

	ca := filepath.Join(t.TempDir(), "ca.pem")
	writeFile(t, ca, "\ufeff"+string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	_, stdout, stderr := command(t, operatorEnv(s.URL), "token", "create", "--ttl", "1d", "--tls-ca", ca)
	require.Equal(t, "t0ken\n", stdout, stderr)
}

func TestTimesOfARestore(t *testing.T) {
	_, env := listenInMemory(t)
	at := time.Now().Add(-10 * time.Minute).UTC().Truncate(time.Minute)
	for text, want := range map[string]string{
		at.Format("2006-01-02 15:04:05 UTC"): at.Format(time.RFC3339), at.Format("2006-01-02T15:04Z"): at.Format(time.RFC3339),
		"1w": "did not exist at", "1d12h": "did not exist at", "2 hours ago": "did not exist at", at.Format(time.DateTime): "with its zone",
	} {
		_, stdout, stderr := command(t, env, "bucket", "restore", "photos", "--dry-run", "--at", text)
		require.Contains(t, stdout+stderr, want, text)
	}
}
