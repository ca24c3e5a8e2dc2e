package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/lifecycle"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

// convertingCluster marks one version of a backend in memory for each request. The request with the number failAt fails.
type convertingCluster struct {
	backend          *cluster.Cluster
	requests, failAt atomic.Int64
}

func (c *convertingCluster) handlers() []listener.Handler {
	return []listener.Handler{listener.Bind(adminapi.OpConvert, c.Convert)}
}

func (c *convertingCluster) Convert(ctx context.Context, in adminapi.ConvertRequest) (adminapi.Conversion, error) {
	if c.requests.Add(1) == c.failAt.Load() {
		return adminapi.Conversion{}, errors.New("the server stops")
	}
	return operator.MarkVersions(ctx, c.backend, in, 1, 0)
}

// listenWithCodedVersions serves the bucket "cold". It has two coded versions of a/1, a small one of a/2 below a marker, and a coded b.
func listenWithCodedVersions(t *testing.T) (c *convertingCluster, env []string) {
	c = &convertingCluster{}
	c.backend, _ = clustertest.NewBackend(clustertest.Config{}, func(cfg *cluster.Config) {
		cfg.Coding = func() chain.Coding {
			return chain.Coding{Code: chain.DefaultCode, IsDefault: true, Codes: []chain.Code{chain.DefaultCode}}
		}
	})
	_, err := c.backend.CreateBucket(t.Context(), objects.Bucket{Name: "cold", Versioning: objects.VersioningEnabled})
	require.NoError(t, err)
	for key, sizes := range map[string][]int{"a/1": {chain.MinCoded, chain.MinCoded}, "a/2": {10}, "b": {chain.MinCoded}} {
		for _, size := range sizes {
			_, err := c.backend.Put(t.Context(), objects.Put{Bucket: "cold", Key: key}, fixture.Body{Reader: bytes.NewReader(make([]byte, size))})
			require.NoError(t, err)
		}
	}
	_, err = c.backend.Delete(t.Context(), objects.Delete{Bucket: "cold", Key: "a/2"})
	require.NoError(t, err)
	return c, operatorEnv(listen(t, c, fixture.OperatorKeys(), ""))
}

func TestConvertCommandMarksAllVersionsUnderAPrefix(t *testing.T) {
	c, env := listenWithCodedVersions(t)
	rules := lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{
		{ID: "wider", Enabled: true, Transition: &lifecycle.Transition{}},
		{ID: "narrower", Enabled: true, Filter: lifecycle.Filter{Prefix: new("a/1")}, NoncurrentTransition: &lifecycle.Transition{}},
		{ID: "elsewhere", Enabled: true, Filter: lifecycle.Filter{Prefix: new("b")}, Transition: &lifecycle.Transition{}},
		{ID: "disabled", Transition: &lifecycle.Transition{}},
		{ID: "expiry", Enabled: true, Days: 1},
	}})
	require.NoError(t, c.backend.PutSetting(t.Context(), objects.PutSetting{Bucket: "cold", Name: lifecycle.SettingName, Value: rules}))

	code, out, errOut := command(t, env, "coding", "convert", "cold", "--prefix", "a/", "--to", "STANDARD")
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Regexp(t, `(?s)to STANDARD: 2 versions \(2.0MiB\)\n.*replicated: 1 version \(10B\).*more space.*catena coding bucket cold`, out)
	require.Regexp(t, `WARNING.*"wider".*\nWARNING.*"narrower"`, errOut)
	require.Equal(t, 2, strings.Count(errOut, "WARNING"))
	u, err := c.backend.UsageWithCoding(t.Context(), "cold")
	require.NoError(t, err)
	require.Equal(t, tablet.Tally{Objects: 2, Bytes: 2 * chain.MinCoded}, u.Coding.ToReplicate)

	code, out, errOut = command(t, env, "coding", "convert", "cold", "--to", "STANDARD_IA", "--json")
	require.Equal(t, cli.ExitOK, code, errOut)
	var got adminapi.Conversion
	require.NoError(t, json.Unmarshal([]byte(out), &got))
	require.Equal(t, adminapi.Conversion{
		Marked: adminapi.Tally(u.Coding.ToReplicate), Unchanged: adminapi.Tally{Objects: 1, Bytes: chain.MinCoded}, Small: adminapi.Tally{Objects: 1, Bytes: 10},
	}, got)
}

func TestConvertCommandContinuesBetweenTheVersionsOfAKey(t *testing.T) {
	c, env := listenWithCodedVersions(t)
	c.failAt.Store(2)
	args := []string{"coding", "convert", "cold", "--to", "STANDARD"}
	code, _, errOut := command(t, env, args...)
	require.Equal(t, cli.ExitFailed, code)
	more := regexp.MustCompile(`--after .*`).FindString(strings.ReplaceAll(errOut, "'", ""))

	code, out, errOut := command(t, env, append(args, strings.Fields(more)...)...)
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Contains(t, out, "to STANDARD: 2 versions")
	require.NotContains(t, out, "marked before")
}

func TestConvertCommandRefusesBadInput(t *testing.T) {
	_, env := listenWithCodedVersions(t)
	for args, want := range map[string]struct {
		code int
		text string
	}{
		"cold":                                 {cli.ExitUsage, "convert NAME --to"},
		"cold --to GLACIER":                    {cli.ExitUsage, "want STANDARD or STANDARD_IA"},
		"A --to STANDARD":                      {cli.ExitUsage, "invalid bucket name"},
		"cold --to STANDARD --after-version v": {cli.ExitUsage, "after_version requires after"},
		"missing --to STANDARD_IA":             {cli.ExitFailed, "refused"},
	} {
		code, _, errOut := command(t, env, strings.Fields("coding convert "+args)...)
		require.Equal(t, want.code, code, args)
		require.Contains(t, errOut, want.text)
	}
}
