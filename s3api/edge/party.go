package edge

import (
	"net/netip"
	"sync"

	"catena/s3api/route"
)

// Budgets give each client network its own turn. Somebody with one leaked URL and hundreds of addresses would get
// hundreds of turns. So after authentication a request counts for a party. That is its network, unless another network is
// using the same presigned URL and was there first. All those requests form one party, sharedURLs. So a URL never adds
// more than one party, and no network is charged for the requests of another.
//
// Downloads are exempt, because one URL often serves many people.

// sharedURLs is no client's network.
var sharedURLs = netip.PrefixFrom(netip.IPv4Unspecified(), 0)

// partyName returns the name of a party for the log.
func partyName(p netip.Prefix) string {
	if p == sharedURLs {
		return "shared_presigned_urls"
	}
	return p.String()
}

// parties tracks the presigned URLs that are in use.
type parties struct {
	mu   sync.Mutex
	urls map[string]*urlUsers // by signature
}

type urlUsers struct {
	first    netip.Prefix
	requests int
}

// enter registers a request for a URL, and reports whether another network used it first. The request must call leave at its end.
func (p *parties) enter(signature string, from netip.Prefix) (shared bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	u := p.urls[signature]
	if u == nil {
		u = &urlUsers{first: from}
		p.urls[signature] = u
	}
	u.requests++
	return from != u.first
}

func (p *parties) leave(signature string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.urls[signature].requests--; p.urls[signature].requests == 0 {
		delete(p.urls, signature)
	}
}

// joinParty sets the party of an authenticated request. signature is empty unless it has a presigned URL or form.
func (ex *exchange) joinParty(signature string) {
	if signature != "" && ex.route.Op != route.GetObject {
		ex.signature, ex.sharesURL = signature, ex.srv.parties.enter(signature, ex.client())
	}
}

func (ex *exchange) leaveParty() {
	if ex.signature != "" {
		ex.srv.parties.leave(ex.signature)
	}
}

// party returns the network for which the request takes turns.
func (ex *exchange) party() netip.Prefix {
	if ex.sharesURL {
		return sharedURLs
	}
	return ex.client()
}

// party is like exchange.party, also for requests that no Server has created.
func (r *Request) party() netip.Prefix {
	if r.ex == nil {
		return clientNetwork(r.RemoteIP)
	}
	return r.ex.party()
}
