package clustersim

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// While only two members were left, a damaged row on the tail could not be read, and no new member
// could be filled, although the other member was intact.
func TestIntactMemberTakesOverFromADamagedTail(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 9000, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		p := c.Process()
		at := rowChain(t, p, content)
		lost := c.Disk(at.Serving[1].Store)
		require.NoError(t, c.Stop())
		require.NoError(t, c.PullOut(lost))
		require.NoError(t, c.Start(ctx))
		p = c.Process()
		require.NoError(t, waitUntil(ctx, "the lost member has left", func() error {
			if len(p.Node.Map().Chains[at.Chain].Serving) > 2 {
				return errNotYet
			}
			return nil
		}))
		require.Equal(t, 1, flipByte(t, c.Disk(at.Tail().Store), content))
		require.NoError(t, get(t, ctx, c, content))

		require.NoError(t, c.Stop())
		_, err := c.Replace(lost)
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		p = c.Process()
		require.NoError(t, p.WaitReplicated(ctx))
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, p.Same(ctx), "the damaged member was repaired or replaced")
	})
}
