package keyring

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/secrets/keys"
)

func refuse(format string, args ...any) error {
	return &adminapi.Refusal{Reason: "the keys were not replaced: " + fmt.Sprintf(format, args...)}
}

// survey returns the map, and the state of each node that should have the keys.
func (r *Ring) survey(ctx context.Context) (*chain.Map, []nodeReply, error) {
	if !isClosed(r.started) || r.cluster.Map() == nil {
		return nil, nil, adminapi.ErrUnavailable
	}
	m := r.cluster.Map()
	return m, r.askAll(ctx, answerTimeout, r.holders(m), Request{}), nil
}

// Keys implements adminapi.Keyring.
func (r *Ring) Keys(ctx context.Context) (adminapi.Keys, error) {
	m, replies, err := r.survey(ctx)
	return describe(r.Current(), markOf(m), replies), err
}

func describe(k keys.Keys, known mark, replies []nodeReply) adminapi.Keys {
	out := adminapi.Keys{
		Generation: max(k.Generation, known.Current.Generation), AccessKey: k.Access,
		RootKeysReplaced: k.PairReplaced, ClusterSecretReplaced: k.SecretReplaced, Resealed: len(k.Former) == 0,
	}
	for _, a := range replies {
		if a.State.ID, a.State.Host = a.node.ID, a.node.Host; a.err != nil {
			a.State.Error = a.err.Error()
		}
		out.Nodes = append(out.Nodes, a.State)
		out.Resealed = out.Resealed || a.State.Resealed && a.State.Generation == out.Generation
	}
	slices.SortFunc(out.Nodes, func(a, b adminapi.NodeKeys) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), slices.Compare(a.ID[:], b.ID[:]))
	})
	return out
}

// ReplaceKeys implements adminapi.Keyring.
func (r *Ring) ReplaceKeys(ctx context.Context, in adminapi.ReplaceKeysRequest) (adminapi.Keys, error) {
	if isClosed(r.started) {
		_ = r.step(ctx) // the background may not have followed the newest map yet; checkReplaceable sees a failure
	}
	m, replies, err := r.survey(ctx)
	if err != nil {
		return adminapi.Keys{}, err
	}
	k, known := r.Current(), markOf(m)
	if k.Pair == (keys.Pair{Access: in.AccessKey, Secret: in.SecretKey}) && k.Generation >= known.Current.Generation {
		return describe(k, known, replies), nil // a repetition
	}
	if err := checkReplaceable(k, m, replies); err != nil {
		return adminapi.Keys{}, err
	}
	generation := max(k.Generation, known.Current.Generation, known.Next.Generation)
	var present []chain.Node
	var absent []nodeReply
	for _, a := range replies {
		if generation = max(generation, a.Next); a.err == nil {
			present = append(present, a.node)
		} else {
			absent = append(absent, a)
		}
	}
	next, err := r.derive(ctx, k, in, generation+1)
	if err != nil {
		return adminapi.Keys{}, refuse("%v", err)
	}
	committed, err := r.commit(ctx, m, next, present)
	if err != nil {
		return adminapi.Keys{}, err
	}
	return describe(next, committed, append(absent, r.askAll(ctx, stepTimeout, present, Request{Mark: committed.encode()})...)), nil
}

// checkReplaceable returns a refusal unless new keys can be derived from k, and stored safely.
func checkReplaceable(k keys.Keys, m *chain.Map, replies []nodeReply) error {
	if m.Feature < chain.FeatureSecrets {
		return refuse("the cluster has the data format of an earlier release: update all nodes, and run `catena upgrade`")
	}
	inForce := markOf(m).Current.Generation
	for _, a := range replies {
		mayHaveNewer := k.Generation < inForce && (a.err != nil || a.Next == inForce)
		switch {
		case mayHaveNewer || a.State.Generation > k.Generation:
			return refuse("this node has outdated keys, and %s may have newer ones: run the command there, or remove that node if it is lost", a.name())
		case a.err != nil:
		case a.State.Locked:
			return refuse("on %s, %s", a.name(), a.State.Error)
		case (a.State.SealedBy == "") != (k.SealedBy() == ""):
			return refuse("only one of this node and %s has sealed its keys: give all masters and gateways the same outside KMS root key", a.name())
		}
	}
	return nil
}

// derive returns the successor of k, sealed.
func (r *Ring) derive(ctx context.Context, k keys.Keys, in adminapi.ReplaceKeysRequest, generation uint64) (next keys.Keys, err error) {
	now := time.Now().UTC().Truncate(time.Second)
	if in.ClusterSecret {
		next = k.WithNewSecret(generation, now)
	} else if next, err = k.WithPair(keys.Pair{Access: in.AccessKey, Secret: in.SecretKey}, generation, now); err != nil {
		return keys.Keys{}, err
	}
	return next.Seal(ctx, r.sealer())
}

// commit announces, offers and commits new keys. All present nodes must store them, or they would go on serving with the old ones.
func (r *Ring) commit(ctx context.Context, m *chain.Map, next keys.Keys, present []chain.Node) (mark, error) {
	offer, err := next.Marshal()
	if err != nil {
		return mark{}, err
	}
	announced, committed := mark{markOf(m).Current, versionOf(next)}.encode(), mark{Current: versionOf(next)}
	if err := r.cluster.SetMark(ctx, m.Keys, announced); err != nil {
		return mark{}, err
	}
	if m, err = r.awaitMark(ctx, announced); err != nil { // the earlier map may have lacked the removal of a node
		return mark{}, refuse("%v", err)
	}
	var targets []chain.Node
	margin := 0
	for _, n := range r.holders(m) {
		vote := -1
		if slices.ContainsFunc(present, func(p chain.Node) bool { return p.ID == n.ID }) {
			targets, vote = append(targets, n), 1
		}
		if n.Voter {
			margin += vote
		}
	}
	if margin <= 0 {
		return mark{}, refuse("most nodes with a voter of the masters must respond; `catena secrets` shows which do")
	}
	for _, a := range r.askAll(ctx, stepTimeout, targets, Request{Mark: announced, Offer: offer}) {
		if a.err != nil {
			return mark{}, refuse("%s: %v", a.name(), a.err)
		}
	}
	return committed, r.cluster.SetMark(ctx, announced, committed.encode())
}
