package objectd

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
)

func TestAnswersTellHowLongTheSyncAndTheHopsTook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cs pendingCommands
		replies := make(chan indexReply, 3)
		first := cs.add(replies)
		cs.assignToken(1)
		second := cs.add(replies)
		cs.assignToken(2)
		withoutEntry := cs.add(replies)
		for token := range uint64(2) {
			time.Sleep(3 * time.Nanosecond)
			cs.markDurable(token + 1)
		}
		time.Sleep(4 * time.Nanosecond)
		for _, id := range []uint64{first, second, withoutEntry, first} {
			cs.answer(id, tablet.Answer{}, nil)
		}
		for _, want := range []tablet.Answer{{SyncNanos: 3, HopsNanos: 7}, {SyncNanos: 6, HopsNanos: 4}, {}} {
			require.Equal(t, want, (<-replies).answer)
		}
	})
}
