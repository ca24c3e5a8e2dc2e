package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/rig/fixture"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/server"
)

// fakeCluster is a cluster of three stores, two of which are permanently lost.
type fakeCluster struct {
	st     adminapi.Status
	forced []adminapi.ForceRequest
	// dropped is set once the copies in quarantine were dropped.
	dropped bool
	// slow makes requests end before they have dropped a copy.
	slow bool
}

func newFakeCluster() *fakeCluster {
	id := func(n byte) chain.StoreID { return chain.StoreID{n, 0xab, 15: n} }
	rep := func(n byte, inc uint64) adminapi.Replica { return adminapi.Replica{Store: id(n), Incarnation: inc} }
	return &fakeCluster{st: adminapi.Status{
		Software: "catena test", Cluster: "c1", Host: "here", Leader: id(1).String(), Factor: 3, VotersWanted: 3, VotersReady: 2,
		Tablets: 1, DataChains: 1, Chains: 2, Below: 1, Unwritable: 1,
		Masters: []adminapi.Master{{Store: id(1).String(), Role: "leader"}, {Store: id(2).String(), Role: "dead", Reason: "input/output error"}},
		Stores: []adminapi.Store{
			{ID: id(1).String(), Path: "/d1", State: "live", Alive: true, Replicas: 2, Space: &adminapi.Space{Used: 64 << 20, Free: 3 << 30}},
			{ID: id(2).String(), Path: "/d2", State: "failed", Reason: "input/output error"},
		},
		Trouble: []adminapi.Chain{{
			ID: 7, Kind: "index", Epoch: chain.Epoch{N: 4}, Serving: []adminapi.Replica{rep(2, 1)}, Recoverable: []adminapi.Replica{rep(2, 1)},
			Former: []adminapi.Replica{rep(1, 3)}, FormerUntil: []chain.Epoch{{N: 3}}, Next: "no member serves", Unwritable: true,
		}},
		Plan:   []string{"chain 9: fill it"},
		Forced: []adminapi.Forced{{Chain: 3, Epoch: chain.Epoch{N: 2}, Replica: rep(1, 1), Reason: "burnt"}},
	}}
}

func (f *fakeCluster) Status(context.Context) (adminapi.Status, error) { return f.st, nil }

func (f *fakeCluster) PreviewFactor(_ context.Context, to int) (adminapi.FactorChange, error) {
	if to > 3 {
		return adminapi.FactorChange{}, &adminapi.Refusal{Reason: "too few stores"}
	}
	return adminapi.FactorChange{From: f.st.Factor, To: to, MinAck: 2, Shrink: 2}, nil
}

func (f *fakeCluster) SetFactor(_ context.Context, to int) error {
	f.st.Factor, f.st.Below = to, 0
	return nil
}

func (f *fakeCluster) Force(_ context.Context, r adminapi.ForceRequest) error {
	f.forced = append(f.forced, r)
	return nil
}

func bindStatus(status func(context.Context) (adminapi.Status, error)) listener.Handler {
	return listener.Bind(adminapi.OpStatus, func(ctx context.Context, _ adminapi.NoBody) (adminapi.Status, error) { return status(ctx) })
}

// handlers applies the operator's rules to the fake. The status is the first.
func (f *fakeCluster) handlers() []listener.Handler {
	return []listener.Handler{
		bindStatus(f.Status),
		listener.Bind(adminapi.OpFactor, func(ctx context.Context, in adminapi.FactorRequest) (adminapi.FactorChange, error) {
			return operator.ChangeFactor(ctx, f, in)
		}),
		listener.Bind(adminapi.OpForce, func(ctx context.Context, in adminapi.ForceRequest) (adminapi.ForceResponse, error) {
			return operator.RecordForce(ctx, in, f.Force)
		}),
		listener.Bind(adminapi.OpQuarantine, func(ctx context.Context, in adminapi.QuarantineRequest) (adminapi.Quarantine, error) {
			return operator.ListCopies(ctx, f, in)
		}),
		listener.Bind(adminapi.OpDrop, func(ctx context.Context, in adminapi.DropRequest) (adminapi.DropResponse, error) {
			return operator.DropCopies(ctx, f, in)
		}),
	}
}

// listen serves a cluster's API and returns its address. If dir is set, it uses TLS with a
// self-signed certificate in dir.
func listen(t *testing.T, c interface{ handlers() []listener.Handler }, k keys.Keys, dir string) string {
	t.Helper()
	api, err := listener.NewAPI(listener.APIConfig{Handlers: c.handlers(), Credentials: server.NewRootCredential(k), Now: time.Now, Log: quiet()})
	require.NoError(t, err)
	cfg := listener.Config{
		Addr: "127.0.0.1:0", Log: quiet(), Metrics: prometheus.NewRegistry(), API: api,
		Ready: func(context.Context) error { return nil },
	}
	if dir != "" {
		made, err := tlsconf.SelfSigned{Dirs: []string{dir}, Now: time.Now()}.LoadOrMake()
		require.NoError(t, err)
		f, err := tlsconf.Load(tlsconf.Config{CertFile: made.CertFile, KeyFile: made.KeyFile, Log: quiet()})
		require.NoError(t, err)
		cfg.TLS = f.TLS()
	}
	s, err := listener.New(cfg)
	require.NoError(t, err)
	require.NoError(t, s.Start(func(err error) { t.Error(err) }))
	t.Cleanup(func() { require.NoError(t, s.Stop(context.Background())) })
	return s.Addr().String()
}

// operatorEnv returns environment variables with the address and the operator's keys.
func operatorEnv(addr string) []string {
	return []string{"CATENA_ADMIN=" + addr, "CATENA_ACCESS_KEY=OPERATOR", "CATENA_SECRET_KEY=hush-hush-77"}
}

func TestAHostWithoutKeysSaysWhatItWaitsFor(t *testing.T) {
	const reason = "waiting for peers: h2:9002"
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, reason, http.StatusServiceUnavailable)
	}))
	defer s.Close()
	args := []string{"status", "--admin", s.URL, "--dir", t.TempDir()}
	code, _, stderr := command(t, nil, args...)
	require.Equal(t, cli.ExitFailed, code)
	require.Regexp(t, "^catena: .*"+reason+"\nno keys in ", stderr, "--wait shows only the first line")

	s.Close()
	_, _, stderr = command(t, nil, args...)
	require.Regexp(t, "^catena: no keys in ", stderr)
}

func TestStatusCommand(t *testing.T) {
	c := newFakeCluster()
	addr := listen(t, c, fixture.OperatorKeys(), "")
	env := operatorEnv(addr)
	code, out, errOut := command(t, env, "status", "--verbose")
	require.Equal(t, cli.ExitOK, code, errOut)
	for _, want := range []string{
		"factor 3", "masters: 2 of 3 voters ready", "remove no disk that works", "leader", "(input/output error)",
		"64.0MiB", "3.0GiB", "failed", "below factor 1", "unwritable 1, full 0",
		"chain 7: no member serves", "plan: 1 change\n  chain 9: fill it", "forced: chain 3 was restarted from", "burnt",
	} {
		require.Contains(t, out, want)
	}
	_, out, _ = command(t, env, "status", "--chains")
	require.Contains(t, out, "former [01ab")
	require.Contains(t, out, "/3 until epoch 0.3]")
	code, out, _ = command(t, env, "status", "--json")
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, out, `"chains_below_factor": 1`)
	require.Equal(t, 1, strings.Count(out, "\n}\n"), "one object, indented")

	code, _, errOut = command(t, []string{"CATENA_ADMIN=" + addr, "CATENA_ACCESS_KEY=OPERATOR", "CATENA_SECRET_KEY=hush-hush-78"}, "status")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, errOut, "does not accept the keys")
	require.NotContains(t, errOut, "hush")
	code, _, errOut = command(t, []string{"CATENA_ADMIN=" + addr}, "status")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errOut, "no keys: set CATENA_ACCESS_KEY and CATENA_SECRET_KEY, or name a data directory with --dir")
	require.Contains(t, errOut, `eval "$(catena keys DIR)"`)
	code, _, errOut = command(t, []string{"CATENA_ADMIN=" + addr, "AWS_ACCESS_KEY_ID=OPERATOR", "AWS_SECRET_ACCESS_KEY=hush-hush-77"}, "status")
	require.Equal(t, cli.ExitOK, code, "the names that `catena keys` prints: %s", errOut)
}

// An older client prints the fields of a newer server.
func TestStatusJSONKeepsUnknownFields(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		require.Equal(t, adminapi.OpStatus.Path, r.URL.Path)
		_, _ = w.Write([]byte(`{"factor":3,"new_field":[1.50,"<"]}` + "\n"))
	}))
	defer srv.Close()
	code, out, errOut := command(t, operatorEnv(strings.TrimPrefix(srv.URL, "http://")), "status", "--json")
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Equal(t, "{\n  \"factor\": 3,\n  \"new_field\": [\n    1.50,\n    \"<\"\n  ]\n}\n", out)
}

func TestFactorCommand(t *testing.T) {
	c := newFakeCluster()
	env := operatorEnv(listen(t, c, fixture.OperatorKeys(), ""))
	for _, tt := range []struct {
		args    string
		code    int
		out     string // in standard output
		errOut  string // in standard error
		becomes int
	}{
		{"factor", cli.ExitOK, "3\n", "", 3},
		{"factor two", cli.ExitUsage, "", `"two" is not a number of copies`, 3},
		{"factor 0", cli.ExitUsage, "", `"0" is not a number of copies`, 3},
		{"factor 2 3", cli.ExitUsage, "", "want one number", 3},
		{"factor 4", cli.ExitFailed, "", "refused: too few stores", 3},
		{"factor 3", cli.ExitOK, "The factor is already 3", "", 3},
		{"factor 2 --dry-run", cli.ExitOK, "The extra copies are removed", "", 3},
		{"factor 1", cli.ExitFailed, "a lost disk loses its files", "--i-accept-data-loss", 3},
		{"factor 2 --wait 10s", cli.ExitOK, "all files that are not coded have 2 copies", "", 2},
		{"factor 1 --i-accept-data-loss", cli.ExitOK, "changed", "", 1},
	} {
		code, out, errOut := command(t, env, strings.Fields(tt.args)...)
		require.Equal(t, tt.code, code, "%s: %s", tt.args, errOut)
		require.Contains(t, out, tt.out, tt.args)
		require.Contains(t, errOut, tt.errOut, tt.args)
		require.Equal(t, tt.becomes, c.st.Factor, tt.args)
	}
}

// stallingCluster answers no request for its status after the first one that follows a change of the factor.
type stallingCluster struct {
	*fakeCluster
	answered atomic.Bool
}

func (c *stallingCluster) handlers() []listener.Handler {
	return append(c.fakeCluster.handlers()[1:], bindStatus(c.Status))
}

func (c *stallingCluster) Status(ctx context.Context) (adminapi.Status, error) {
	st, err := c.fakeCluster.Status(ctx)
	if st.Factor == 2 && c.answered.Swap(true) {
		<-ctx.Done()
	}
	st.Below = 1
	return st, err
}

// Regression: if the wait ended during a request, the error blamed the admin listener.
func TestFactorCommandReportsAnUnfinishedChange(t *testing.T) {
	env := operatorEnv(listen(t, &stallingCluster{fakeCluster: newFakeCluster()}, fixture.OperatorKeys(), ""))
	code, _, errOut := command(t, env, "factor", "2", "--wait", "700ms")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, errOut, "some files still have too few or too many copies")
}

// With a lower factor, the damaged disk stayed, and intact copies were removed.
func TestLowerFactorIsRefusedWhileADiskIsDamaged(t *testing.T) {
	c := newFakeCluster()
	c.st.Stores[0].Space.DamagedReads = 2
	env := operatorEnv(listen(t, c, fixture.OperatorKeys(), ""))
	for _, factor := range []string{"1", "2"} {
		code, _, errOut := command(t, env, "factor", factor)
		require.Equal(t, cli.ExitFailed, code)
		require.Contains(t, errOut, "disk "+c.st.Stores[0].Path+" has returned damaged data")
		require.Equal(t, 3, c.st.Factor)
	}
	code, _, errOut := command(t, env, "factor", "2", "--i-accept-data-loss")
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Equal(t, 2, c.st.Factor)
}

func TestForceCommand(t *testing.T) {
	c := newFakeCluster()
	env := operatorEnv(listen(t, c, fixture.OperatorKeys(), ""))
	for args, want := range map[string][]string{
		"force":                            {"want a chain and a replica"},
		"force x y":                        {`"x" is not a chain number`, "--reason is required", "confirm with --i-accept-data-loss"},
		"force 7 01ab0000/3 --reason gone": {"confirm with --i-accept-data-loss"},
		"force 7 01ab0000/3 --i-accept-data-loss":                 {"--reason is required"},
		"force 8 01ab0000/3 --i-accept-data-loss --reason gone":   {"refused: chain 8 is healthy"},
		"force 7 01ab0000/2 --i-accept-data-loss --reason gone":   {"chain 7 has no replica", "it has 02ab"},
		"force 7 01ab/3 --i-accept-data-loss --reason gone":       {"chain 7 has no replica"},
		"force 7 01ab0000/3/3 --i-accept-data-loss --reason gone": {"chain 7 has no replica"},
	} {
		code, _, errOut := command(t, env, strings.Fields(args)...)
		require.NotEqual(t, cli.ExitOK, code, args)
		for _, w := range want {
			require.Contains(t, errOut, w, args)
		}
	}
	require.Empty(t, c.forced)
	code, out, errOut := command(t, env, "force", "7", "01ab0000/3", "--i-accept-data-loss", "--without-newer", "--reason", "both disks burnt")
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Len(t, c.forced, 1)
	require.Equal(t, chain.Epoch{N: 4}, c.forced[0].Epoch, "the epoch from the status")
	require.Equal(t, c.st.Trouble[0].Former[0], c.forced[0].Replica)
	require.True(t, c.forced[0].WithoutNewer)
	require.Contains(t, out, "recorded: both disks burnt (by OPERATOR, ")
	require.Contains(t, out, "revoked recently may work again")
}

// Operators rely on the response, so the server's certificate is always verified.
func TestAdminCommandsOverTLS(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a")
	k, _ := openAndClose(t, config.Config{Roles: chain.AllRoles, Dirs: []string{dir}})
	env := []string{"CATENA_ADMIN=" + listen(t, newFakeCluster(), k.Keys, dir)}
	code, out, errOut := command(t, env, "factor", "--tls-self-signed", "--dir", dir)
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Equal(t, "3\n", out)
	ca := filepath.Join(dir, tlsconf.SelfSignedCert)
	code, _, errOut = command(t, env, "factor", "--tls-ca", ca, "--dir", dir)
	require.Equal(t, cli.ExitOK, code, errOut)

	stranger, err := tlsconf.SelfSigned{Dirs: []string{t.TempDir()}, Now: time.Now()}.LoadOrMake()
	require.NoError(t, err)
	for _, args := range [][]string{{"--tls-ca", stranger.CAFile}, {"--tls-cert", ca, "--tls-key", "/nowhere"}} {
		code, _, errOut = command(t, env, append([]string{"factor", "--dir", dir}, args...)...)
		require.Equal(t, cli.ExitFailed, code, args)
		require.Contains(t, errOut, "certificate", args)
	}
	env = append(env, "CATENA_ACCESS_KEY="+k.Keys.Access, "CATENA_SECRET_KEY="+k.Keys.Secret)
	code, _, errOut = command(t, env, "factor", "--tls-self-signed")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errOut, "--tls-ca")
	code, _, errOut = command(t, env, "factor", "--tls-ca", filepath.Join(dir, "keys"), "--dir", dir)
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errOut, "no PEM certificate in")
}
