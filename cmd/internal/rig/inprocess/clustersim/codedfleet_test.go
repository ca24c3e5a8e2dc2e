package clustersim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/rig/load"
	"catena/master"
)

// withThreeHosts runs f on three hosts with two disks each, which code their objects with 4+2. The clients use a gateway of their own.
func withThreeHosts(t *testing.T, f func(*codedTest, *fleetTest)) {
	withThreeHostsLike(t, Config{ChunkSize: 600 << 10}, f)
}

func withThreeHostsLike(t *testing.T, cfg Config, f func(*codedTest, *fleetTest)) {
	inFleet(t, cfg, func(fleet *fleetTest) {
		for range 3 {
			fleet.add(chain.AllRoles, 2)
		}
		gateway := fleet.add(chain.RoleGateway, 1)
		x := &codedTest{T: fleet.t, ctx: testContext(fleet.t), p: gateway.Process, contents: map[string][]byte{}}
		require.NoError(t, x.p().Operator.SetFactor(x.ctx, 3))
		fleet.settle()
		_, err := x.p().Operator.SetCoding(x.ctx, master.CodingOrder{IsDefault: new(true)})
		require.NoError(t, err)
		x.awaitGroups()
		fleet.settle()
		x.prepare()
		f(x, fleet)
	})
}

func TestEachOfThreeHostsCanBeLost(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	withThreeHosts(t, func(x *codedTest, f *fleetTest) {
		for i, host := range f.Machines[:3] {
			require.NoError(x, host.Kill())
			time.Sleep(5 * time.Second)
			x.verify()
			x.requireCoded(x.put(fmt.Sprint("degraded", i)), false)
			for _, d := range host.Disks() {
				_, err := host.Replace(d)
				require.NoError(x, err)
			}
			require.NoError(x, host.Boot())
			f.settle()
			x.awaitGroups()
			x.requireCoded(x.put(fmt.Sprint("after", i)), true)
		}
		x.verify()
		require.NoError(x, f.Machines[0].Process().Same(x.ctx, codedBucket))
	})
}

// The masters still hear from the host, so the gateway has only the delay to go by.
func TestSilentShardsAreDecodedFromTheOthers(t *testing.T) {
	longtest.Skip(t)
	withThreeHosts(t, func(x *codedTest, f *fleetTest) {
		at, err := x.p().Backend.Locate(x.ctx, codedBucket, "first0", "", 0, 1)
		require.NoError(x, err)
		e := at.Places[0].Extent
		f.Cut([]*Cluster{f.MachineOf(x.p().Map().Chains[e.Chain].Serving[0].Store)}, f.Machines[3:])
		began := time.Now()
		got, err := x.p().Client.Read(x.ctx, e, make([]byte, e.Length), 0)
		require.NoError(x, err)
		require.Equal(x, load.ETag(x.contents["first0"][:e.Length]), load.ETag(got))
		require.Less(x, time.Since(began), 2500*time.Millisecond, "each of the host's two stores is late once")
		f.Net.Heal()
	})
}
