package transport

import (
	"errors"
	"fmt"

	"catena/chain"
)

// Lane is a class of traffic with its own connections and queues.
type Lane uint8

// The lanes.
const (
	LaneControl Lane = iota // Raft, heartbeats and changes of the map
	LaneIndex               // index chains, commands and queries
	LaneData                // chunk bytes, snapshot pages, and large maps and Raft requests

	laneCount = iota
)

// String returns the lane's name in logs and metrics.
func (l Lane) String() string {
	if l >= laneCount {
		return fmt.Sprintf("lane(%d)", uint8(l))
	}
	return [...]string{"control", "index", "data"}[l]
}

// Limits of a message, in bytes.
const (
	MaxHead    = 16 << 20
	MaxPayload = 8<<20 + 64<<10 // a chunk, with room for its checksums

	maxName = 255 // of a service or protocol
)

// Peer is a node as its certificate describes it.
type Peer struct {
	Node  chain.NodeID
	Roles chain.Roles
}

// Message is what a request or a reply carries. The transport keeps references to Head and Payload,
// so both are immutable once sent; [Endpoint.Call] states when its caller may reuse them. A received
// message belongs to the receiver, which may pass its Payload to PutBuffer.
type Message struct {
	Head    []byte
	Payload []byte
	// Checked is set if the payload has an end-to-end checksum. The frame's checksum then omits it, as it does with TLS.
	Checked bool
	// Windowed is set if the sender limits such payloads by a window, and keeps them anyway. They then take no room in the queue.
	Windowed bool
	// OnWritten is optional. The connection's writer calls it once it no longer uses Head and Payload, so
	// they may be reused. It is not called for a message that is dropped. It must not block.
	OnWritten func()
	// Background is optional, and is not sent. With it, the message keeps its order only within its flow. The request of a call ignores it.
	Background Background
}

func (m *Message) validate() error {
	if len(m.Head) > MaxHead || len(m.Payload) > MaxPayload {
		return tooLarge(int64(len(m.Head)), int64(len(m.Payload)))
	}
	return nil
}

// Request is a message for a service of a node.
type Request struct {
	To      chain.NodeID
	Lane    Lane
	Service string
	Message
	// Into is optional. If the reply's payload fits into len(Into), it is read into that buffer.
	// Into is never written after Call has returned.
	Into []byte
	// ReplyFrom is optional. If it is set, a call fails unless the certificate of the node that replies
	// has one of these roles. The node still gets the request.
	ReplyFrom chain.Roles
}

func (r *Request) validate() error {
	if r.Lane >= laneCount {
		return fmt.Errorf("unknown %v", r.Lane)
	}
	if err := validateName(r.Service); err != nil {
		return err
	}
	return r.Message.validate()
}

func validateName(name string) error {
	if name == "" || len(name) > maxName {
		return fmt.Errorf("name of %d bytes, want 1 to %d", len(name), maxName)
	}
	return nil
}

// ErrNotSent proves that no handler has seen a request, and that none will.
var ErrNotSent = errors.New("not sent")

// RemoteError is an error that the peer's handler returned.
type RemoteError struct {
	Text string
}

// Error returns the text of the handler's error.
func (e *RemoteError) Error() string { return e.Text }

var (
	errClosed    = errors.New("endpoint closed")
	errNoAddress = errors.New("no address known")
	errBackoff   = errors.New("waiting to redial")
	errSilent    = errors.New("peer is silent")
	errExpired   = errors.New("peer's certificate expired")
	errReplaced  = errors.New("replaced by a newer connection")
	errIdentity  = errors.New("wrong identity")
	errRefused   = errors.New("refused by peer")
	errProtocol  = errors.New("protocol violation")
	errVersion   = errors.New("unknown frame version")
	errFlags     = errors.New("unknown incompatible frame flags")
	errChecksum  = errors.New("bad frame checksum")
	errTooLarge  = errors.New("message too large")
)

func tooLarge(head, payload int64) error {
	return fmt.Errorf("%w: head of %d bytes, payload of %d", errTooLarge, head, payload)
}

func notSent(cause error) error { return fmt.Errorf("%w: %w", ErrNotSent, cause) }

func outcomeUnknown(cause error) error { return fmt.Errorf("outcome unknown: %w", cause) }
