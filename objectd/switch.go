package objectd

import (
	"sync"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/objectd/internal/frames"
	"catena/objectd/internal/mailbox"
)

// address names the mailbox of one replica.
type address struct {
	chain   chain.ChainID
	replica chain.ReplicaID
}

// Switch delivers envelopes between the replicas of one process. If a receiver is not attached,
// it forwards the envelope (see SetForward), or drops it as a network would.
type Switch struct {
	mu      sync.RWMutex
	boxes   map[address]*mailbox.Mailbox
	forward func(chain.Envelope)
}

// NewSwitch returns an empty switch. Nodes that share a switch can communicate.
func NewSwitch() *Switch { return &Switch{boxes: map[address]*mailbox.Mailbox{}} }

func (s *Switch) attach(a address, m *mailbox.Mailbox) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.boxes[a] = m
}

func (s *Switch) detach(a address) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.boxes, a)
}

// SetForward sets the function that takes envelopes whose receiver is not attached, or removes it if
// f is nil. Replicas call f, so it must not block.
func (s *Switch) SetForward(f func(chain.Envelope)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forward = f
}

// Deliver posts an envelope that came from another process in size bytes. It never forwards it. It
// drops the envelope if the receiver is too far behind. The receiver takes ownership of the buffer of a frame.
func (s *Switch) Deliver(env chain.Envelope, kind chain.Kind, size int) {
	item := deliverEvent(env, kind)
	if frame := frames.Of(&env); frame != nil {
		item = frames.Owned{Event: data.Deliver{Env: env}, Bytes: frame}
	}
	if box, _ := s.find(env); box != nil {
		box.PostReceived(item, size)
	}
}

// send posts an envelope to its receiver, or forwards it.
func (s *Switch) send(env chain.Envelope, kind chain.Kind) {
	if box, forward := s.find(env); box != nil {
		box.Post(deliverEvent(env, kind))
	} else if forward != nil {
		forward(env)
	}
}

func (s *Switch) find(env chain.Envelope) (receiver *mailbox.Mailbox, forward func(chain.Envelope)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.boxes[address{env.Chain, env.To}], s.forward
}

func deliverEvent(env chain.Envelope, kind chain.Kind) any {
	if kind == chain.KindIndex {
		return index.Deliver{Env: env}
	}
	return data.Deliver{Env: env}
}
