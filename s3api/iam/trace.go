package iam

import (
	"cmp"

	"catena/s3api/audit"
	"catena/s3api/sigv4"
)

// Trace returns what the audit log may record about a claim. It also recognizes inactive keys, and expired or revoked
// sessions. For anything else it returns the zero value.
func (d *Directory) Trace(c sigv4.Claim) audit.Credential {
	s := d.state.Load().snapshot
	if c.Token != "" {
		if l := s.logins.get(c.AccessKey, c.Token); l != nil { // saves the decryption
			return s.traceSession(c.AccessKey, l.identity.origin, l.identity.Session)
		}
		if content := d.openToken(c.AccessKey, c.Token); content != nil {
			return s.traceSession(c.AccessKey, content.Origin, &content.Session)
		}
	}
	if owner := s.ByKey(c.AccessKey); owner != nil {
		return audit.Credential{AccessKey: c.AccessKey, Person: owner.personName()}
	}
	return audit.Credential{}
}

func (s *Snapshot) traceSession(accessKey string, o origin, session *Session) audit.Credential {
	owner := cmp.Or(s.ByID(o.Person), s.ByKey(o.Key))
	return audit.Credential{AccessKey: accessKey, OriginKey: o.Key, SourceIdentity: session.SourceIdentity, Person: owner.personName()}
}

// personName returns "" unless e stands for a person. e may be nil.
func (e *Entity) personName() string {
	if e == nil || e.Person == nil {
		return ""
	}
	return e.Person.Name
}
