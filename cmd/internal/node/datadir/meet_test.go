package datadir

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain/longtest"
)

// meeting returns c with peers that decide on m. Zero tells the node to found a cluster.
func meeting(c Config, m Membership) Config {
	c.Join, c.Meet = nil, func(error) (Membership, error) { return m, nil }
	return c
}

func TestFirstStartWithPeersSurvivesACrashAtEveryWrite(t *testing.T) {
	longtest.Skip(t)
	for _, m := range []Membership{{}, {id(1000), id(2000)}} {
		for n := 1; ; n++ {
			c := meeting(joining(t, 2), m)
			crashing := c
			crashing.FS = &faultFS{failFrom: n, err: unix.EIO}
			if _, err := runOnce(crashing); err == nil {
				break
			}
			first, err := runOnce(c)
			require.NoError(t, err, "crash at write %d", n)
			require.Equal(t, m != Membership{}, first.Joined)
			second, err := runOnce(meeting(c, Membership{id(1), id(2)}))
			require.NoError(t, err)
			require.Equal(t, first.Cluster, second.Cluster, "a formed node does not ask its peers")
		}
	}
}

func TestAFormerMemberVetoesANewCluster(t *testing.T) {
	c := joining(t, 1)
	joins, founds := meeting(c, Membership{id(1000), id(2000)}), meeting(c, Membership{})
	interrupted, err := Open(joins)
	require.NoError(t, err)
	interrupted.Close()
	_, err = runOnce(founds)
	require.ErrorContains(t, err, "had begun to join")

	_, err = runOnce(joins)
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(c.Dirs[0]))
	_, err = runOnce(founds)
	require.ErrorContains(t, err, "which has other nodes")

	founds.NewCluster = true
	r, err := runOnce(founds)
	require.NoError(t, err)
	require.False(t, r.Joined)
}
