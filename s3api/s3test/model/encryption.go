package model

import (
	"context"

	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// The model encrypts nothing, accepts every named key, and always uses the MD5 as ETag. It keeps a customer's key in the
// metadata, and removes it from results.

// checkKey checks the key of a request, which may be nil.
func checkKey(m objects.Meta, key *objects.CustomerKey) error {
	switch e := m.Encryption; {
	case key == nil:
	case e.Mode != objects.SSEC:
		return fail(objects.KindKeyNotApplicable, "", "", "")
	case *key != *e.CustomerKey:
		return fail(objects.KindWrongKey, "", "", "")
	}
	return nil
}

// requireKey is like checkKey for a request that reads or writes bytes.
func requireKey(m objects.Meta, key *objects.CustomerKey) error {
	if key == nil && m.Encryption.Mode == objects.SSEC {
		return fail(objects.KindKeyRequired, "", "", "")
	}
	return checkKey(m, key)
}

// readInfo returns what a read may see of the Info of o.
func readInfo(ctx context.Context, info objects.Info, o *object) (objects.Info, error) {
	key := objects.CustomerKeyOf(ctx)
	if requireKey(o.info.Meta, key) != nil {
		info.Checksum = checksum.Value{}
	}
	return info, checkKey(o.info.Meta, key)
}

func (u *upload) shown() objects.Upload {
	shown := u.Upload
	shown.Meta.Encryption.CustomerKey = nil
	return shown
}
