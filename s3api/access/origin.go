package access

import (
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/route"
)

// Origin returns the origin of the request's writes. See objects.OriginOf.
func (p *Permit) Origin() objects.Origin {
	req := p.req
	o := objects.Origin{
		Operation: req.Op.String(), AccessKey: req.Principal.AccessKey, Account: req.Principal.ID,
		RequestID: req.RequestID, UserAgent: req.Header.Get("user-agent"), Endpoint: "http://" + req.Host,
	}
	if req.TLS {
		o.Endpoint = "https://" + req.Host
	}
	if req.RemoteIP.IsValid() {
		o.SourceIP = req.RemoteIP.String()
	}
	if req.Op == route.PostObject {
		o.Kind = tablet.ChangePost
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.identity != nil && !req.Principal.Anonymous {
		o.Principal = p.identity.Principal.ARN
	}
	return o
}
