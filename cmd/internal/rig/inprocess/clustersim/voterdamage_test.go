package clustersim

import (
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// There is no spare directory, and each repair needs the vote that the one before has brought back.
func TestDamagedVotersOfThreeHostsAreRefilled(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		f.voterHosts(3)
		for _, c := range f.Machines {
			time.Sleep(time.Second) // all voters learn of the last one's vote
			require.NoError(f.t, c.Kill())
			d := c.disks[0]
			require.NoError(f.t, vfs.WriteFile(d.mem, d.Name+"/raft", "log-0000000000000001", []byte("damage")))
			require.NoError(f.t, c.Boot())
			time.Sleep(5 * time.Second)
			f.voterHosts(3)
			_, err := d.mem.Stat(d.Name + "/raft/damaged-log-0000000000000001")
			require.NoError(f.t, err)
		}
	})
}
