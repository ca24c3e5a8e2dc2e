package directory

import (
	"cmp"
	"fmt"

	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/storeerr"
)

// Claim checks that the directory belongs to want.Store, and returns its identity. If it has none, Claim writes want, unless
// one of dataNames exists: such data may belong to any store.
func (d *Dir) Claim(want identity.Identity, dataNames ...string) (identity.Identity, error) {
	id, ok, err := identity.Read(d.FS, d.Path)
	if err != nil {
		return want, err
	}
	if ok {
		if id.Store != want.Store {
			return want, identityError(fmt.Sprintf("%s belongs to store %s, not %s", d.Path, id.Store, want.Store), nil)
		}
		d.Identity = identity.NewFile(d.FS, d.Path, id)
		return *id, nil
	}
	for _, name := range dataNames {
		found, err := d.Has(name)
		if err != nil || found {
			return want, identityError(d.Path+" has data but no identity", cmp.Or[error](err, storeerr.Damaged))
		}
	}
	return want, d.CreateIdentity(want)
}

func identityError(detail string, cause error) error {
	return &storeerr.Error{Kind: storeerr.Identity, Op: "open", Detail: detail, Err: cause}
}

// CreateIdentity durably writes an identity, in place of any other.
func (d *Dir) CreateIdentity(id identity.Identity) error {
	d.Identity = identity.NewFile(d.FS, d.Path, &id)
	return d.Identity.Write()
}
