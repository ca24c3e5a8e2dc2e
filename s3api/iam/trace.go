package iam

import (
	"catena/s3api/audit"
	"catena/s3api/sigv4"
)

// Trace returns what the audit log may record about a claim. It also recognizes inactive keys, and expired or revoked
// sessions. For anything else it returns the zero value.
func (d *Directory) Trace(c sigv4.Claim) audit.Credential {
	s := d.state.Load().snapshot
	if c.Token != "" {
		if l := s.logins.get(c.AccessKey, c.Token); l != nil { // saves the decryption
			return audit.Credential{AccessKey: c.AccessKey, OriginKey: l.identity.origin.Key, SourceIdentity: l.identity.Session.SourceIdentity}
		}
		if content := d.openToken(c.AccessKey, c.Token); content != nil {
			return audit.Credential{AccessKey: c.AccessKey, OriginKey: content.Origin.Key, SourceIdentity: content.SourceIdentity}
		}
	}
	if s.IsConfiguredKey(c.AccessKey) || s.ByKey(c.AccessKey) != nil {
		return audit.Credential{AccessKey: c.AccessKey}
	}
	return audit.Credential{}
}
