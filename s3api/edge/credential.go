package edge

import (
	"slices"

	"catena/s3api/sigv4"
)

// One key can be used from hundreds of addresses, and each would get its own turn. So credentials take turns first, and the
// networks of each credential share its turns. A client then waits for one claim per credential, not one per address.
// An account can create many keys, so accounts take turns before credentials. Shares still belong to networks, so a client with many
// keys gains nothing on one address.

// credential is what a request was authenticated with. All anonymous requests have the same one. It is zero before authentication.
type credential struct {
	isKnown, isAnonymous bool
	account, origin      string
	// isDelegated separates the URLs and forms that a key has signed for others from the requests of its owner.
	isDelegated bool
}

// credential returns the credential of the request. ex may be nil.
func (ex *exchange) credential() credential {
	if ex == nil || ex.req == nil {
		return credential{}
	}
	return credentialOf(&ex.req.Principal, ex.req.Auth)
}

func credentialOf(p *sigv4.Principal, kind sigv4.AuthKind) credential {
	return credential{isKnown: true, isAnonymous: p.Anonymous, account: p.ID, origin: p.Origin, isDelegated: !kind.InHeader()}
}

// noteVerified makes the credential of the request visible to other goroutines.
func (ex *exchange) noteVerified(res *sigv4.Result) {
	cred := credentialOf(&res.Principal, res.Kind)
	ex.verified.Store(&cred)
}

// overlap returns 2 for the same credential, 1 for another one of the same account, and otherwise 0.
func (c credential) overlap(o credential) int {
	switch {
	case c == o:
		return 2
	case c.isKnown && o.isKnown && c.account == o.account:
		return 1
	}
	return 0
}

// endTurnOf moves the networks that wait with a credential behind those that wait with its account, and these behind the others. It keeps
// the order otherwise. If claims are granted in order, it does the same with those of each network. The caller holds mu.
func (b *budget) endTurnOf(used credential) {
	if !used.isKnown {
		return
	}
	overlap := func(c *claim) int { return used.overlap(c.credential) }
	for _, n := range b.turns {
		if b.inOrder {
			if n.isMixed {
				sortByOverlap(n.waiting, overlap)
			}
			n.overlap = overlap(n.waiting[0])
			continue
		}
		n.overlap = 0
		for i := 0; i < len(n.waiting) && n.overlap < 2; i++ {
			n.overlap = max(n.overlap, overlap(n.waiting[i]))
		}
	}
	sortByOverlap(b.turns, func(n *network) int { return n.overlap })
}

// sortByOverlap is a stable sort that takes linear time, because it runs for each grant.
func sortByOverlap[T any](items []T, overlap func(T) int) {
	if slices.IsSortedFunc(items, func(a, b T) int { return overlap(a) - overlap(b) }) {
		return
	}
	var groups [3][]T
	for _, item := range items {
		i := overlap(item)
		groups[i] = append(groups[i], item)
	}
	copy(items, slices.Concat(groups[:]...))
}
