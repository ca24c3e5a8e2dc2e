package config

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestClusterAddresses(t *testing.T) {
	for given, want := range map[string]string{
		"10.0.0.1": "10.0.0.1:9002", "10.0.0.1:7": "10.0.0.1:7", "h1": "h1:9002", "fd00::1": "[fd00::1]:9002", "[fd00::1]": "[fd00::1]:9002", "[fd00::1]:7": "[fd00::1]:7",
	} {
		l, err := Load(Input{Flags: parse(t, "--listen="+given, "--advertise="+given, "--join=token@"+given)})
		require.NoError(t, err, given)
		require.Equal(t, want, l.ListenAddress())
		require.Equal(t, []string{want}, l.Seeds())
		require.Equal(t, "token", l.JoinToken)
	}
	require.Equal(t, ":9002", Config{Join: []string{"h1"}}.ListenAddress())
	require.Equal(t, "127.0.0.1:9002", Config{Join: []string{"h1"}, InsecureDev: true}.ListenAddress())
}

func TestNetworkProblems(t *testing.T) {
	for flags, want := range map[string]string{
		"--listen=:9000 --s3=:9000":                   "already used by s3",
		"--listen=:1 --advertise=[::]":                "wildcard",
		"--class=/d1":                                 "not DIR=ssd",
		"--rack=a\x1bb":                               "printable",
		"--masters=4":                                 "not 3 or 5",
		"--join=a@h1 --join=b@h2":                     "different ones",
		"--join=@h1":                                  "token is empty",
		"--peers=h1,H1:9002":                          "given twice",
		"--peers=h1,0.0.0.0":                          "item 2 is not HOST[:PORT]",
		"--peers=h{1...4}":                            "item 1 is not HOST[:PORT]",
		"--peers=h1,h2 --join=h1":                     "cannot be combined",
		"--peers=[::1] --insecure-dev=true":           "cannot be combined",
		"--join=h1:0":                                 "port 0",
		"--insecure-dev=true --listen=:9002":          "not a loopback address",
		"--insecure-dev=true --join=10.0.0.1":         "not a loopback address",
		"--insecure-dev=true --join=token@[::1]:9002": "mutually exclusive",
	} {
		_, err := Load(Input{Flags: parse(t, strings.Fields(flags)...)})
		require.ErrorContains(t, err, want, flags)
	}
	require.ErrorContains(t, Config{Dirs: []string{"d"}, Roles: chain.RoleStore}.CheckServer(), "needs other nodes")
	require.ErrorContains(t, Config{Dirs: []string{"d"}, Listen: ":1", Roles: chain.RoleGateway}.CheckServer(), "takes no data directory")
}

// Regression: a token in the environment broke `catena healthcheck`, which has no --join.
func TestOnlyADaemonNeedsAllNetworkSettings(t *testing.T) {
	for variable, want := range map[string]string{
		"CATENA_JOIN_TOKEN=t": "name a host", "CATENA_ADVERTISE=h1": "need --listen or --join",
		"CATENA_PEERS=h1,h2": "the same secret", "CATENA_JOIN_SECRET=" + strings.Repeat("s", 32): "list the hosts",
	} {
		l, err := Load(Input{Dirs: []string{"d"}, Environ: []string{variable}})
		require.NoError(t, err)
		require.ErrorContains(t, l.CheckServer(), want)
	}
}

func TestTokenIsNeverShown(t *testing.T) {
	token := "catena1" + strings.Repeat("s", 72)
	read := files(map[string]string{"token": token + "\n", "f.yaml": "join: [" + token + "@h1]"})
	for i, in := range []Input{
		{Flags: parse(t, "--join="+token+"@h1")},
		{Environ: []string{"CATENA_JOIN=" + token + "@h1"}},
		{Environ: []string{"CATENA_JOIN=h1", "CATENA_JOIN_TOKEN=" + token}},
		{Flags: parse(t, "--join=h1", "--join-token-file=token")},
		{File: "f.yaml"},
		{Flags: parse(t, "--join="+token)},
		{Flags: parse(t, "--join=h1@"+token)},
		{Flags: parse(t, "--join="+token+"@h1:port")},
	} {
		in.ReadFile = read
		l, err := Load(in)
		var out strings.Builder
		require.NoError(t, l.Print(&out))
		require.NotContains(t, out.String(), token, i)
		if i < 5 {
			require.NoError(t, err, i)
			require.Equal(t, token, l.JoinToken, i)
		} else {
			require.Error(t, err, i)
			require.NotContains(t, err.Error(), token, i)
		}
	}
}

func TestATokenInPlaceOfItsFileIsNotShown(t *testing.T) {
	l, err := Load(Input{Flags: parse(t, "--join=h1", "--join-token-file=Top_Secret"), ReadFile: os.ReadFile})
	require.ErrorContains(t, err, "join-token-file: no such file")
	var out strings.Builder
	require.NoError(t, l.Print(&out))
	require.NotContains(t, err.Error()+out.String(), "Top_Secret")
}

func TestJoinSecretIsNeverShown(t *testing.T) {
	for want, in := range map[string]Input{
		"at least 32":  {Environ: []string{"CATENA_JOIN_SECRET=Top_Secret"}},
		"no such file": {Flags: parse(t, "--join-secret-file=Top_Secret")},
	} {
		l, err := Load(in)
		require.ErrorContains(t, err, want)
		var out strings.Builder
		require.NoError(t, l.Print(&out))
		require.NotContains(t, err.Error()+out.String(), "Top_Secret")
	}
}
