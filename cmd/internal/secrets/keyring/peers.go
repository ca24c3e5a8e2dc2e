package keyring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/secrets/keys"
)

const (
	// Service is the name of the call between nodes, and Roles are those of the nodes that have keys.
	Service = "keys.sync"
	Roles   = chain.RoleMaster | chain.RoleGateway
	// MaxRequest limits an encoded Request, in bytes.
	MaxRequest = 4 << 20
)

var (
	errNotFetched = errors.New("no node that responds has it: start the others, or see docs/secrets.md#lost-keys")
	errOtherKeys  = errors.New("the keys are not those that the masters' map names")
)

// Request asks a node for the state of its keys.
type Request struct {
	// Mark makes the node wait for a map with this mark, and follow it.
	Mark string `json:"mark,omitempty"`
	// Offer has the keys that Mark announces. The call succeeds once the node has stored them.
	Offer []byte `json:"offer,omitempty"`
	// Fetch asks for the keys that are in force.
	Fetch bool `json:"fetch,omitempty"`
}

// Reply is the answer to a Request.
type Reply struct {
	State adminapi.NodeKeys `json:"state"`
	// Next is the generation of the node's keys.next, or 0.
	Next uint64 `json:"next,omitempty"`
	// Keys is empty if the node lacks them.
	Keys []byte `json:"keys,omitempty"`
}

// Answer handles the request of another node, which the transport has authenticated. The ring must be started.
func (r *Ring) Answer(ctx context.Context, from chain.NodeID, in Request) (Reply, error) {
	m := r.cluster.Map()
	if m == nil || m.Node(from) == nil || !isHolder(m, *m.Node(from)) {
		return Reply{}, fmt.Errorf("node %s is not a master or gateway of this cluster", from)
	}
	out, err := r.answer(ctx, in)
	h := r.held.Load()
	for _, k := range []keys.Keys{h.current, h.next} {
		if err == nil && in.Fetch && versionOf(k) == markOf(m).Current {
			out.Keys, err = k.Marshal()
		}
	}
	return out, err
}

func (r *Ring) answer(ctx context.Context, in Request) (Reply, error) {
	if in.Mark != "" {
		m, err := r.awaitMark(ctx, in.Mark)
		if err != nil {
			return Reply{}, err
		}
		defer notify(r.wake) // the background retries what fails here
		_ = r.step(ctx)      // the state has its error
		if in.Offer != nil {
			if err := r.accept(ctx, in.Offer, m); err != nil {
				return Reply{}, err
			}
		}
	}
	return Reply{State: r.state(), Next: r.held.Load().next.Generation}, nil
}

func (r *Ring) state() adminapi.NodeKeys {
	k, err := r.Current(), r.Problem()
	s := adminapi.NodeKeys{
		Responds: true, Generation: k.Generation, SealedBy: k.SealedBy(), Locked: k.IsLocked(), HasOldPair: k.HasRetired(r.cfg.Given),
	}
	if a := r.gateway.Load(); a != nil {
		last := a.resealed.Load()
		s.Resealed, err = last.generation == k.Generation && last.err == nil, errors.Join(err, last.err)
	}
	if err != nil {
		s.Error = err.Error()
	}
	return s
}

// awaitMark returns a map with the given mark.
func (r *Ring) awaitMark(ctx context.Context, text string) (*chain.Map, error) {
	for end := time.Now().Add(stepTimeout / 2); ctx.Err() == nil && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if m := r.cluster.Map(); m != nil && m.Keys == text {
			return m, nil
		}
	}
	return nil, errors.New("the masters' map does not show this replacement, so another one may have displaced it")
}

// verify returns the keys in a message, sealed for this node, if they are the wanted ones.
func (r *Ring) verify(ctx context.Context, body []byte, want version) (keys.Keys, error) {
	k, err := keys.Unmarshal(body)
	if err == nil {
		k, err = k.Open(ctx, r.cfg.Node.Root)
	}
	if err != nil {
		return keys.Keys{}, err
	}
	if versionOf(k) != want {
		return keys.Keys{}, errOtherKeys
	}
	return k.Seal(ctx, r.sealer())
}

// accept stores the keys that m announces, in at least half of the directories.
func (r *Ring) accept(ctx context.Context, offer []byte, m *chain.Map) error {
	next, err := r.verify(ctx, offer, markOf(m).Next)
	if a := r.gateway.Load(); a != nil && err == nil {
		err = a.Check(ctx, next)
	}
	if err == nil {
		err = r.changing.Acquire(ctx, 1)
	}
	if err != nil {
		return err
	}
	defer r.changing.Release(1)
	h := r.held.Load()
	if h.current.IsLocked() || !next.Supersedes(h.current) || next.Generation < h.next.Generation || r.cluster.Map().Keys != m.Keys {
		return errors.Join(errors.New("the new keys do not follow those of this node"), r.Problem())
	}
	r.publish(h.current, next)
	if err, dirs := r.store(ctx), len(r.cfg.Dirs()); dirs == 0 || 2*len(r.lacking()) > dirs {
		return errors.Join(errors.New("too few directories have stored the new keys"), err)
	}
	return nil
}

// fetch returns the wanted keys from the first node that has them.
func (r *Ring) fetch(ctx context.Context, want version) (keys.Keys, error) {
	limited, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	failure := errNotFetched
	for a := range r.ask(limited, r.holders(r.cluster.Map()), Request{Fetch: true}) {
		if a.Keys == nil {
			continue
		}
		switch k, err := r.verify(ctx, a.Keys, want); {
		case err == nil:
			return k, nil
		case !errors.Is(err, errOtherKeys): // a node with another map sends those
			failure = err
		}
	}
	return keys.Keys{}, failure
}

// holders returns the nodes that should have the keys.
func (r *Ring) holders(m *chain.Map) []chain.Node {
	if !r.cfg.IsShared() { // the map of a server without a network has no nodes
		self := r.cluster.Self
		self.Voter = true
		return []chain.Node{self}
	}
	return slices.DeleteFunc(slices.Clone(m.Nodes), func(n chain.Node) bool { return !isHolder(m, n) })
}

func isHolder(m *chain.Map, n chain.Node) bool { return n.Roles.HasAny(Roles) && !m.ShutsOut(n.ID) }

// nodeReply is the outcome of a call.
type nodeReply struct {
	Reply
	node chain.Node
	err  error
}

func (a nodeReply) name() string { return fmt.Sprintf("node %.8s on host %s", a.node.ID, a.node.Host) }

// ask calls the nodes, which may include this one. The channel has room for all replies.
func (r *Ring) ask(ctx context.Context, nodes []chain.Node, in Request) <-chan nodeReply {
	replies := make(chan nodeReply, len(nodes))
	var calls sync.WaitGroup
	for _, n := range nodes {
		calls.Go(func() {
			a := nodeReply{node: n}
			if n.ID == r.cluster.Self.ID {
				a.Reply, a.err = r.answer(ctx, in)
			} else {
				a.Reply, a.err = r.cluster.Call(ctx, n.ID, in)
			}
			replies <- a
		})
	}
	go func() { calls.Wait(); close(replies) }()
	return replies
}

// askAll is like ask, but waits for all replies.
func (r *Ring) askAll(ctx context.Context, timeout time.Duration, nodes []chain.Node, in Request) (all []nodeReply) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for a := range r.ask(ctx, nodes, in) {
		all = append(all, a)
	}
	return all
}
