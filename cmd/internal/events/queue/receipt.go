package queue

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/events/queue/sqs"
)

// receipt identifies one receive of a message. Feed and Change name the message's change row: its bucket, subscriber, key and
// sequencer.
type receipt struct {
	Feed   tablet.FeedID
	Change tablet.ChangeID
	// Delivery is a random number, which tells this delivery from others of the same row.
	Delivery uint64
}

// messageID returns an id in the form of a UUID. All deliveries of a row have the same one.
func (r receipt) messageID() string {
	sum := r.rowID()
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

const receiptVersion = 1

// receiptHead is the part of an encoded receipt that precedes the key.
type receiptHead struct {
	Version    uint8
	Bucket     chain.BucketID
	Slot       uint8
	Subscriber uint64
	Sequencer  tablet.Sequencer
	Delivery   uint64
}

func (r receipt) encode() []byte {
	head := receiptHead{
		Version: receiptVersion, Bucket: r.Feed.Bucket, Slot: r.Feed.Slot, Subscriber: r.Feed.Subscriber,
		Sequencer: r.Change.Sequencer, Delivery: r.Delivery,
	}
	b, _ := binary.Append(nil, binary.BigEndian, head) // it has a fixed size
	return append(b, r.Change.Key...)
}

// signer turns the receipts of one queue into receipt handles. A handle has all that a delete needs, so any gateway accepts it.
// Its MAC keeps a consumer from removing rows that it has not received from this queue.
type signer struct {
	secret [32]byte
	queue  queueID
}

const macSize = 16

var handleEncoding = base64.RawURLEncoding.Strict()

func (s signer) mac(encoded []byte) []byte {
	h := hmac.New(sha256.New, s.secret[:])
	h.Write([]byte("catena receipt handle\x00" + s.queue.Account + "\x00" + s.queue.Name + "\x00"))
	h.Write(encoded)
	return h.Sum(nil)[:macSize]
}

// sign returns the handle of a receipt. The version comes first, so a handle never starts with a hyphen like a flag.
func (s signer) sign(r receipt) string {
	encoded := r.encode()
	return handleEncoding.EncodeToString(append(encoded, s.mac(encoded)...))
}

// open returns the receipt of a handle.
func (s signer) open(handle string) (receipt, error) {
	invalid := sqs.Errorf(sqs.ReceiptHandleIsInvalid, "The receipt handle is not one that ReceiveMessage has returned for this queue.")
	b, err := handleEncoding.DecodeString(handle)
	if err != nil || len(b) < macSize {
		return receipt{}, invalid
	}
	encoded, mac := b[:len(b)-macSize], b[len(b)-macSize:]
	if !hmac.Equal(mac, s.mac(encoded)) {
		return receipt{}, invalid
	}
	var head receiptHead
	n, err := binary.Decode(encoded, binary.BigEndian, &head)
	if err != nil || head.Version != receiptVersion {
		return receipt{}, invalid
	}
	return receipt{
		Feed:     tablet.FeedID{Bucket: head.Bucket, Slot: head.Slot, Subscriber: head.Subscriber},
		Change:   tablet.ChangeID{Key: string(encoded[n:]), Sequencer: head.Sequencer},
		Delivery: head.Delivery,
	}, nil
}
