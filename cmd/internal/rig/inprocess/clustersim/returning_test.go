package clustersim

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/master/state"
	"catena/s3api/objects"
)

type replicaOf struct {
	chain   chain.ChainID
	replica chain.ReplicaID
}

// bytesByReplica returns the length of the chunks of each replica on some machines, including former members, and the sum.
func bytesByReplica(machines []*Cluster) (each map[replicaOf]int64, sum int64) {
	each = map[replicaOf]int64{}
	for _, m := range machines {
		for _, r := range m.Process().Node.CopyReport().Replicas {
			each[replicaOf{r.Chain, r.Replica}] = r.Bytes
			sum += r.Bytes
		}
	}
	return each, sum
}

// The host returns when the copies of its replicas have begun elsewhere.
func TestAHostThatReturnsLateCostsOnlyWhatItMissed(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for name, code := range map[string]chain.Code{"replicated": {}, "coded": {K: 2, M: 1}} {
		t.Run(name, func(t *testing.T) {
			cfg, limits := slowConfig(), state.DefaultLimits()
			limits.ReplaceAfter, cfg.Limits, cfg.ChunkSize, cfg.DataChains = 10*chain.Second, &limits, 600<<10, 8
			inFleetOf(t, cfg, func(f *fleetTest) { f.returnLate(f.fillFourHosts(code)) })
		})
	}
}

func (f *fleetTest) fillFourHosts(code chain.Code) *codedTest {
	f.form(3)
	f.add(chain.RoleStore, 1)
	x := &codedTest{T: f.t, ctx: f.within(time.Hour), p: f.Machines[0].Process, contents: map[string][]byte{}}
	if !code.IsZero() {
		_, err := x.p().Operator.SetCoding(x.ctx, master.CodingOrder{Code: code, IsDefault: new(true)})
		require.NoError(x, err)
		x.awaitGroups()
	}
	_, err := x.p().Backend.CreateBucket(x.ctx, objects.Bucket{Name: codedBucket, Owner: "clustersim", Created: time.Now()})
	require.NoError(x, err)
	time.Sleep(10 * time.Second) // the fourth host gets its share of the chains
	f.settle()
	for i := range 96 {
		x.put(fmt.Sprint("before", i))
	}
	time.Sleep(2 * time.Second) // the stores report their sizes
	return x
}

func (f *fleetTest) returnLate(x *codedTest) {
	others, host := f.Machines[:3], f.Machines[3:]
	_, err := x.p().Operator.SetRepair(x.ctx, state.SetRepair{Cap: new(int64(1e6))})
	require.NoError(x, err)
	replicas, held := bytesByReplica(host)
	require.NoError(x, host[0].Kill())
	time.Sleep(5 * time.Second)
	x.put("missed")
	_, before := bytesByReplica(others)
	require.NoError(x, x.p().poll(f.within(time.Minute), "copies have begun", 100*time.Millisecond, func() error {
		if _, now := bytesByReplica(others); now == before {
			return errors.New("no chunk has arrived")
		}
		return nil
	}))

	began := time.Now()
	require.NoError(x, host[0].Boot())
	f.settle()
	took := time.Since(began)
	_, after := bytesByReplica(others)
	_, holds := bytesByReplica(host)
	x.Logf("the host had %d KiB and fetched %d KiB; %d KiB were copied elsewhere; settled after %s", held>>10, (holds-held)>>10, (after-before)>>10, took)
	require.Less(x, after-before, held/3)
	require.LessOrEqual(x, holds-held, int64(len(x.contents["missed"])))
	require.Less(x, took, 20*time.Second, "at the cap, copying all of it again would take %d s", held/1e6)
	var kept int64
	for r, bytes := range replicas {
		if slices.Contains(x.p().Map().Chains[r.chain].Serving, r.replica) {
			kept += bytes
		}
	}
	require.Greater(x, kept, held*3/4, "the same incarnations serve again")

	require.NoError(x, x.p().Same(x.ctx, codedBucket))
	require.NoError(x, others[2].Kill()) // reads now need the host
	time.Sleep(5 * time.Second)
	x.verify()
}
