package client

import (
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/transport/transporttest"

	"github.com/stretchr/testify/require"
)

func TestAFencedNodeIgnoresEarlierMasters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, m := transporttest.NewNetwork(), testMap(1)
		voter, running := start(t, net, 0, 1, nil), start(t, net, 1, 1, nil)
		running.Fence(1)
		restarted, err := Start(Config{Endpoint: listen(t, net, 2), Cluster: cluster, Self: m.Nodes[2], Map: m, Recovery: 1})
		require.NoError(t, err)
		defer restarted.Close()
		expect := func(version uint64, links int) {
			t.Helper()
			time.Sleep(time.Minute)
			for _, c := range []*Client{running, restarted} {
				require.Equal(t, version, c.Map().Version)
				c.mu.Lock()
				require.Len(t, c.links, links)
				c.mu.Unlock()
			}
		}
		voter.received.offer(testMap(2))
		expect(1, 0)
		voter.received.offer(testMap(chain.FirstOfRecovery(1)))
		expect(chain.FirstOfRecovery(1), 1)
	})
}
