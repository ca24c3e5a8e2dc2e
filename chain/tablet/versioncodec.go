package tablet

import "catena/chain/codec"

// The encodings of the rows and actions that came with versions. A release without versions would ignore their new fields, and so
// lose a version or its protection. Each of them therefore sets flagVersions.

func encLookup(l lookup) []byte {
	e := newValue()
	e.require(flagVersions)
	e.Uint(1, l.rev)
	return e.value()
}

func decLookup(b []byte) (*lookup, error) {
	l := &lookup{}
	return l, decodeValue("lookup row", b, MaxValue, func(f codec.Field) error {
		if f.Num == 1 {
			return f.Uint(&l.rev)
		}
		return nil
	})
}

func (u *Usage) fields(e *enc) {
	e.Sint(1, u.Objects)
	e.Sint(2, u.Bytes)
	e.Sint(3, u.Versions)
	e.Sint(4, u.VersionBytes)
	e.Sint(5, u.Markers)
	if u.Coding != (CodingUsage{}) {
		e.msg(9, u.Coding.fields) // a usage row has 6 to 8
	}
}

func (u *Usage) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Sint(&u.Objects)
	case 2:
		return f.Sint(&u.Bytes)
	case 3:
		return f.Sint(&u.Versions)
	case 4:
		return f.Sint(&u.VersionBytes)
	case 5:
		return f.Sint(&u.Markers)
	case 9:
		return f.Fields(u.Coding.field)
	}
	return nil
}

func encUsageRow(u *usageRow) []byte {
	e := newValue()
	e.require(flagVersions)
	u.fields(e)
	e.Bytes(6, u.next)
	e.Uint(7, uint64(u.tablet))
	e.Uint(8, u.generation)
	return e.value()
}

func decUsageRow(b []byte) (*usageRow, error) {
	u := &usageRow{}
	return u, decodeValue("usage row", b, MaxValue, func(f codec.Field) error {
		switch f.Num {
		case 6:
			return f.Bytes(&u.next, maxText)
		case 7:
			return f.Uint((*uint64)(&u.tablet))
		case 8:
			return f.Uint(&u.generation)
		}
		return u.field(f)
	})
}

func (s *Setting) fields(e *enc) {
	e.require(flagVersions)
	e.Uint(1, s.Rev)
	e.Bytes(2, s.Value)
}

func (s *Setting) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint(&s.Rev)
	case 2:
		return f.Bytes(&s.Value, MaxSetting)
	}
	return nil
}

func encSetting(s *Setting) []byte {
	e := newValue()
	s.fields(e)
	return e.value()
}

func decSetting(b []byte) (*Setting, error) {
	s := &Setting{}
	return s, decodeValue("setting row", b, MaxValue, s.field)
}

func (r *Retention) fields(e *enc) {
	e.Uint(1, uint64(r.Mode))
	e.Sint(2, r.Until)
}

func (r *Retention) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint8((*uint8)(&r.Mode))
	case 2:
		return f.Sint(&r.Until)
	}
	return nil
}

func (e *enc) lock(n codec.Number, l *Lock) {
	if *l == (Lock{}) {
		return
	}
	e.require(flagVersions)
	e.msg(n, func(e *enc) { l.Retention.fields(e); e.Uint(3, uint64(l.Hold)) })
}

func (l *Lock) field(f codec.Field) error {
	if f.Num == 3 {
		return f.Uint8((*uint8)(&l.Hold))
	}
	return l.Retention.field(f)
}

func (e *enc) versioning(n codec.Number, v Versioning) {
	if v != Unversioned {
		e.require(flagVersions)
		e.Uint(n, uint64(v))
	}
}

func (e *enc) bucketLock(n codec.Number, b *BucketLock) {
	if *b == (BucketLock{}) {
		return
	}
	e.require(flagVersions)
	e.msg(n, func(e *enc) {
		e.Bool(1, b.Enabled)
		e.Uint(2, uint64(b.Mode))
		e.Uint(3, uint64(b.Days))
		e.Uint(4, uint64(b.Years))
	})
}

func (b *BucketLock) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Bool(&b.Enabled)
	case 2:
		return f.Uint8((*uint8)(&b.Mode))
	case 3:
		return f.Uint32(&b.Days)
	case 4:
		return f.Uint32(&b.Years)
	}
	return nil
}

// deleteOptions appends the fields that DeleteObject and DeleteKey have in common.
func (e *enc) deleteOptions(version string, bypass bool) {
	if version != "" && version != NullVersion { // to a release without versions, the null version is the object
		e.require(flagVersions)
	}
	e.String(3, version)
	e.Bool(4, bypass)
}

func decDeleteOptions(version *string, bypass *bool, f codec.Field) error {
	switch f.Num {
	case 3:
		return f.String(version, maxName)
	case 4:
		return f.Bool(bypass)
	}
	return nil
}

func (d *DeleteKey) fields(e *enc) {
	e.String(1, d.Key)
	e.condition(2, &d.If)
	e.deleteOptions(d.Version, d.Bypass)
	if d.Expiry != nil {
		e.msg(5, d.Expiry.fields)
	}
}

func (d *DeleteKey) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&d.Key, MaxKey)
	case 2:
		return decCondition(&d.If, f)
	case 5:
		d.Expiry = &Expiry{}
		return f.Fields(d.Expiry.field)
	}
	return decDeleteOptions(&d.Version, &d.Bypass, f)
}

func (x *Expiry) fields(e *enc) {
	e.require(flagVersions)
	e.Sint(1, x.Due)
	e.Uint(2, x.Rev)
	e.Uint(3, x.Updates)
	e.Uint(4, uint64(x.Role))
}

func (x *Expiry) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Sint(&x.Due)
	case 2:
		return f.Uint(&x.Rev)
	case 3:
		return f.Uint(&x.Updates)
	case 4:
		return f.Uint8((*uint8)(&x.Role))
	}
	return nil
}

func (a *UpdateObject) fields(e *enc) {
	e.String(1, a.Version)
	e.Bool(2, a.SetTags)
	e.pairs(3, a.Tags)
	if a.Retention != nil {
		e.msg(4, a.Retention.fields)
	}
	e.Uint(5, uint64(a.Hold))
	e.Bool(6, a.Bypass)
	e.String(7, a.ACL)
	e.String(8, a.IfOwner)
	e.Bool(9, a.MakeNewest)
}

func (a *UpdateObject) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&a.Version, maxName)
	case 2:
		return f.Bool(&a.SetTags)
	case 3:
		return codec.Add(&a.Tags, maxPairs, f, decPair)
	case 4:
		a.Retention = &Retention{}
		return f.Fields(a.Retention.field)
	case 5:
		return f.Uint8((*uint8)(&a.Hold))
	case 6:
		return f.Bool(&a.Bypass)
	case 7:
		return f.String(&a.ACL, maxBlob)
	case 8:
		return f.String(&a.IfOwner, maxName)
	case 9:
		return f.Bool(&a.MakeNewest)
	}
	return nil
}

func (a *SetSetting) fields(e *enc) {
	e.ID(1, a.Bucket)
	e.String(2, a.Name)
	e.Bytes(3, a.Value)
	e.Bool(4, a.Compare)
	e.Uint(5, a.IfRev)
}

func (a *SetSetting) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.ID(&a.Bucket)
	case 2:
		return f.String(&a.Name, maxName)
	case 3:
		return f.Bytes(&a.Value, MaxSetting)
	case 4:
		return f.Bool(&a.Compare)
	case 5:
		return f.Uint(&a.IfRev)
	}
	return nil
}

func (*CountUsage) fields(*enc) {}

func (*CountUsage) field(codec.Field) error { return nil }
