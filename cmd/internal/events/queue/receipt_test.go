package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
)

var (
	testSigner  = signer{secret: [32]byte{1}, queue: queueID{Account: "123456789012", Name: "jobs"}}
	testReceipt = receipt{
		Feed:     tablet.FeedID{Bucket: chain.BucketID{2}, Slot: 3, Subscriber: 4},
		Change:   tablet.ChangeID{Key: "dir/\u00e9", Sequencer: tablet.Sequencer{5}},
		Delivery: 6,
	}
)

func TestAHandleIsValidOnlyUnchangedAndForItsQueue(t *testing.T) {
	handle := testSigner.sign(testReceipt)
	got, err := testSigner.open(handle)
	require.NoError(t, err)
	require.Equal(t, testReceipt, got)

	for i := range handle {
		changed := []byte(handle)
		changed[i] ^= 1
		for _, h := range []string{string(changed), handle[:i], handle[i+1:]} {
			_, err := testSigner.open(h)
			require.Error(t, err, h)
		}
	}
	for _, other := range []signer{
		{secret: [32]byte{2}, queue: testSigner.queue},
		{secret: testSigner.secret, queue: queueID{Account: "123456789013", Name: "jobs"}},
		{secret: testSigner.secret, queue: queueID{Account: "123456789012", Name: "job"}},
	} {
		_, err := other.open(handle)
		require.Error(t, err)
	}
}

func FuzzHandle(f *testing.F) {
	f.Add(testSigner.sign(testReceipt))
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := testSigner.open(text); err == nil {
			require.Equal(t, testReceipt, got, "no other receipt was signed")
		}
		want := receipt{Change: tablet.ChangeID{Key: text}}
		got, err := testSigner.open(testSigner.sign(want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}
