package iam

import (
	"net/http"

	"catena/s3api/s3err"
)

// Site describes why a cluster accepts no changes from its clients. It is zero for one that does.
//
// It is a field of the first account's record. So no snapshot has a copied identity without it, and a transaction that has seen it
// cannot commit after it has changed. It needs chain.FeatureChanges.
type Site struct {
	// IsReadOnly refuses all transactions but the operator's.
	IsReadOnly bool `json:"read_only,omitempty"`
	// IsStandby means that the identities are copies. Only the configured keys operate the cluster, and no provider is contacted.
	IsStandby bool `json:"standby,omitempty"`
	// Writer names the pairing or the promotion that may change the copies.
	Writer string `json:"writer,omitempty"`
}

// CheckWrite returns the error for a client's change of a read-only site, or nil.
func (s Site) CheckWrite() error {
	switch {
	case s.IsStandby:
		return siteError("This site is a standby, and is read-only until `catena replicate promote`.")
	case s.IsReadOnly:
		return siteError("This site is read-only because of a switch to its standby. The other site accepts writes once its operator has promoted it.")
	}
	return nil
}

func siteError(message string) error {
	return &s3err.Error{Code: "SiteIsReadOnly", Status: http.StatusConflict, Message: message}
}

// Site returns the state of the cluster in this snapshot.
func (s *Snapshot) Site() Site {
	if first := s.ByID(s.dir.first.ID); first != nil {
		return first.Site
	}
	return Site{}
}

// Site returns the state of the cluster in the cached snapshot, even after the grace period.
func (d *Directory) Site() Site { return d.state.Load().snapshot.Site() }

// SetSite changes the state of the cluster.
func (tx *Tx) SetSite(site Site) error {
	first, err := tx.findOwner(tx.dir.first.ID, "")
	if err != nil || first.Site == site {
		return err
	}
	first = first.Clone()
	first.Site = site
	return tx.putUnchecked(first)
}

// UsesConfiguredKey reports whether a caller has signed with the key of Config.Root, or with a session that began with it.
func (d *Directory) UsesConfiguredKey(id *Identity) bool {
	return id.origin.Key == d.keys.Load().accessKey()
}
