package tabletcopy

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/replicas"

	"github.com/stretchr/testify/require"
)

const bucket = "large"

// cluster has three servers on loopback addresses. Its tablets never split. The last server loses its copies.
type cluster struct {
	t       *testing.T
	id      chain.ClusterID
	servers [3]*harness.Server
	logs    [3]harness.Log
	gateway load.Gateway
}

func startCluster(t *testing.T, binary string) *cluster {
	c := &cluster{t: t}
	var join []string
	for i := range c.servers {
		listen, err := harness.FreeAddr()
		require.NoError(t, err)
		c.logs[i].Limit = 1 << 20
		args := []string{"--listen", listen, "--host", fmt.Sprint("host", i), "--split-size", "0", "--split-rate", "0", "--log-format", "text"}
		c.launch(i, harness.Options{Binary: binary, Dirs: harness.Dirs(t.TempDir(), 1), Log: &c.logs[i], Args: append(args, join...)})
		require.NoError(t, c.servers[i].WaitReady(t.Context()), &c.logs[i])
		if i == 0 {
			token, err := harness.Output(c.servers[0].Operator(t.Context(), "token", "create"))
			require.NoError(t, err)
			join = []string{"--join", strings.TrimSpace(token) + "@" + listen}
		}
	}
	first := c.servers[0]
	c.gateway = load.Gateway{Address: first.S3, AccessKey: first.AccessKey, SecretKey: first.SecretKey, Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	c.poll("the cluster has three copies and voters", c.checkGrown)
	c.poll("the bucket exists", func(ctx context.Context) error { return c.gateway.MakeBucket(ctx, bucket) })
	return c
}

func (c *cluster) launch(i int, o harness.Options) {
	s, err := harness.Launch(o)
	require.NoError(c.t, err)
	c.servers[i] = s
	c.t.Cleanup(s.Kill)
}

func (c *cluster) poll(what string, check func(context.Context) error) {
	c.t.Helper()
	require.NoError(c.t, c.servers[0].Poll(c.t.Context(), what, time.Minute+time.Duration(*mib)*time.Second/4, check), &c.logs[2])
}

func (c *cluster) checkGrown(ctx context.Context) error {
	client := c.servers[0].AdminClient()
	st, err := adminapi.OpStatus.Call(ctx, client, nil)
	if err == nil && st.Factor != 3 {
		_, err = adminapi.OpFactor.Call(ctx, client, adminapi.FactorRequest{From: st.Factor, To: 3})
	}
	if err != nil {
		return err
	}
	if st.Factor != 3 || st.Below > 0 || st.VotersReady < 3 {
		return fmt.Errorf("%d chains are below the factor of %d, and %d voters are ready", st.Below, st.Factor, st.VotersReady)
	}
	return c.id.UnmarshalText([]byte(st.Cluster))
}

func (c *cluster) readMap() (*chain.Map, error) {
	return network.ReadMap(dirfile.OS{}, c.servers[0].Dirs[0], c.id)
}

// awaitCopies waits until each chain of a kind has n members.
func (c *cluster) awaitCopies(kind chain.Kind, n int) {
	c.poll(fmt.Sprintf("%s chains have %d members", kind, n), func(context.Context) error {
		m, err := c.readMap()
		if err != nil {
			return err
		}
		for id, cfg := range m.Chains {
			if cfg.Kind == kind && len(cfg.Serving) != n {
				return fmt.Errorf("chain %d has %d", id, len(cfg.Serving))
			}
		}
		return nil
	})
}

func (c *cluster) storeDir(i int) string { return filepath.Join(c.servers[i].Dirs[0], "store") }

// peakMemory returns the peak of each server since the last call, in MiB.
func (c *cluster) peakMemory() (peaks []int64) {
	for _, s := range c.servers {
		peak, err := s.PeakMemory()
		require.NoError(c.t, err)
		require.NoError(c.t, s.ResetPeakMemory())
		peaks = append(peaks, peak>>20)
	}
	return peaks
}

// compareReplicas kills the servers, and requires the same rows on all disks.
func (c *cluster) compareReplicas() {
	c.awaitCopies(chain.KindData, 3)
	c.poll("a chunk exists", func(ctx context.Context) error { return c.gateway.Put(ctx, bucket+"/chunk", make([]byte, 1<<20)) }) // Compare needs one
	for _, s := range c.servers {
		s.Kill()
	}
	m, err := c.readMap()
	require.NoError(c.t, err)
	stores, err := replicas.Open(m, c.storeDir(0), c.storeDir(1), c.storeDir(2))
	require.NoError(c.t, err)
	_, err = stores.Compare(bucket)
	require.NoError(c.t, err)
	require.NoError(c.t, stores.Close())
}
