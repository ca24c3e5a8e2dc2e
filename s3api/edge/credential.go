package edge

import (
	"slices"

	"catena/s3api/sigv4"
)

// One key can be used from hundreds of addresses, and each would get its own turn. So credentials take turns first, and the
// networks of each credential share its turns. A client then waits for one claim per credential, not one per address.
// Shares still belong to networks, so a client with many keys gains nothing on one address.

// credential is what a request was authenticated with. All anonymous requests have the same one. It is zero before authentication.
type credential struct {
	isKnown, isAnonymous bool
	origin               string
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
	return credential{isKnown: true, isAnonymous: p.Anonymous, origin: p.Origin, isDelegated: kind != sigv4.AuthHeader}
}

// noteVerified makes the credential of the request visible to other goroutines.
func (ex *exchange) noteVerified(res *sigv4.Result) {
	cred := credentialOf(&res.Principal, res.Kind)
	ex.verified.Store(&cred)
}

// endTurnOf moves all networks that wait with a credential behind the others, and keeps the order otherwise. The caller holds mu.
func (b *budget) endTurnOf(used credential) {
	if !used.isKnown {
		return
	}
	first, last := b.turns[:0], b.spare[:0]
	for _, n := range b.turns {
		if slices.ContainsFunc(n.waiting, func(c *claim) bool { return c.credential == used }) {
			last = append(last, n)
		} else {
			first = append(first, n)
		}
	}
	b.turns = append(first, last...)
	clear(last)
	b.spare = last
}
