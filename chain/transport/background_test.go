package transport

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBackgroundGetsItsShareInOrder(t *testing.T) {
	const frames, flows = 300, 3
	payload := make([]byte, 10_000)
	for _, share := range []float64{0.1, 0.4, 0.8} {
		c := &conn{e: &Endpoint{cfg: Config{QueueBytes: frames * (len(payload) + 2*queueOverhead)}}}
		for flow := range uint64(flows) {
			for id := range uint64(frames) {
				require.True(t, c.offer(frame{id: id, Message: Message{Payload: payload, Background: Background{flow, share}}}))
			}
		}
		var sent [flows]uint64
		send := func(n int) (background float64) {
			for range n {
				f, ok := c.next()
				require.True(t, ok)
				if f.Background.Share > 0 {
					require.Equal(t, sent[f.Background.Flow], f.id)
					sent[f.Background.Flow]++
					background++
				}
			}
			return background / float64(n)
		}
		require.EqualValues(t, 1, send(frames), "it gets all of an idle link")
		for range frames {
			require.True(t, c.offer(frame{Message: Message{Payload: payload}}), "it takes no room from others")
		}
		require.InDelta(t, share, send(frames), 0.01)
		require.InDelta(t, sent[0], sent[flows-1], 1)
	}
}
