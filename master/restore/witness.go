package restore

import (
	"context"
	"fmt"

	"catena/chain"
	"catena/chain/mapcodec"
	"catena/chain/transport"
	"catena/master/state"
)

const (
	// surveyService takes a request and returns a reply.
	surveyService = "master.survey"
	// maxRequest limits an encoded request, in bytes.
	maxRequest = 1 << 10
)

type request struct {
	// Fence, unless it is 0, is a recovery number that the node must accept before it answers.
	Fence uint32 `json:"fence,omitempty"`
	// Format is the newest mapcodec.Format that the caller reads, and Known the version of a map that it has. Older releases
	// neither set nor read them.
	Format int    `json:"format,omitempty"`
	Known  uint64 `json:"known,omitempty"`
}

// reply is a survey whose map may be encoded separately, because its JSON need not fit in a message.
type reply struct {
	state.Survey
	// MapVersion is set instead of Survey.Map. EncodedMap is empty if the caller knows that version.
	MapVersion uint64 `json:"map_version,omitempty"`
	EncodedMap []byte `json:"encoded_map,omitempty"`
}

func newReply(s state.Survey, r request) reply {
	out := reply{Survey: s}
	if s.Map != nil && r.Format >= mapcodec.Format {
		if out.Map, out.MapVersion = nil, s.Map.Version; out.MapVersion != r.Known {
			out.EncodedMap = mapcodec.Encode(nil, s.Map)
		}
	}
	return out
}

// WitnessConfig configures a Witness. All fields are required.
type WitnessConfig struct {
	// Recovery is the number that Fence has stored last, or 0.
	Recovery uint32
	// Survey describes the node.
	Survey func() state.Survey
	// Fence stores a recovery number durably, and makes the node ignore masters with a lower one.
	Fence func(recovery uint32) error
}

// Witness answers surveys for one node. It accepts each recovery number only once, so two restores never get the same number.
type Witness struct {
	// turn guards cfg.Recovery. It is not a mutex, because Fence may wait for a disk that hangs.
	turn chan struct{}
	cfg  WitnessConfig
}

// NewWitness returns a Witness.
func NewWitness(cfg WitnessConfig) *Witness { return &Witness{cfg: cfg, turn: make(chan struct{}, 1)} }

// Listen answers the requests of nodes with the master role.
func (w *Witness) Listen(e *transport.Endpoint) {
	transport.HandleJSON(e, surveyService, chain.RoleMaster, maxRequest, func(ctx context.Context, _ transport.Peer, r request) (reply, error) {
		s, err := w.answer(ctx, r)
		return newReply(s, r), err
	})
}

func (w *Witness) answer(ctx context.Context, r request) (state.Survey, error) {
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return state.Survey{}, ctx.Err()
	}
	if r.Fence == 0 {
		return w.survey(), nil
	}
	if have := w.survey().Recovery; r.Fence <= have || r.Fence > chain.MaxRecovery {
		return state.Survey{}, fmt.Errorf("restore: recovery number %d after %d, want a higher one up to %d", r.Fence, have, chain.MaxRecovery)
	}
	if err := w.cfg.Fence(r.Fence); err != nil {
		return state.Survey{}, fmt.Errorf("restore: store recovery number %d: %w", r.Fence, err)
	}
	w.cfg.Recovery = r.Fence
	return w.survey(), nil // it must be taken after the fence
}

func (w *Witness) survey() state.Survey {
	s := w.cfg.Survey()
	s.Recovery = max(s.Recovery, w.cfg.Recovery)
	return s
}
