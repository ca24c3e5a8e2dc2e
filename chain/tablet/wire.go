package tablet

import (
	"catena/chain/codec"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers of the actions in a command. They are not stored, but are used between releases and
// must never be changed.
const (
	fieldPut codec.Number = 16 + iota
	fieldDelete
	fieldDeleteMany
	fieldCreateUpload
	fieldPutPart
	fieldComplete
	fieldAbort
	fieldReleaseDone
	fieldEmpty
	fieldSetRecord
	fieldSetBucket
	fieldUpdateObject
	fieldSetSetting
	fieldCountUsage
	fieldSetIdentities
	fieldSetCode
	fieldConvert
	fieldAbortIdle
	fieldRestoreRecord
	fieldEditChanges
	fieldReinstate
	fieldDropKept
	fieldCodeFence
)

// maxCommand limits the size of a command. It has room for 10,000 named parts, or for a manifest
// and a body.
const maxCommand = 4 << 20

// EncodeCommand encodes a command for the network, including inline bytes.
func EncodeCommand(c *Command) []byte {
	e := newValue()
	e.ID(1, c.Op)
	e.Sint(2, c.ObservedTime)
	e.Bool(3, c.Repeat)
	e.Uint(4, uint64(c.Tablet))
	e.Uint(5, c.Generation)
	e.ID(6, c.Bucket)
	e.Uint(7, c.BucketGen)
	e.String(8, c.Key)
	e.Sint(9, c.Stamp)
	e.Bool(10, c.Versioned)
	e.Sint(11, c.Clock)
	e.String(12, c.Account)
	e.run(13, c.Run)
	if c.Origin != nil {
		e.msg(14, c.Origin.fields)
	}
	e.Bool(15, c.IsKept)
	e.action(c.Action)
	return e.value()
}

func (e *enc) condition(n codec.Number, c *Condition) {
	if *c == (Condition{}) {
		return
	}
	e.msg(n, func(e *enc) {
		e.String(1, c.IfMatch)
		e.Bool(2, c.IfAbsent)
		if c.IfSize != nil {
			e.Uint(3, protowire.EncodeZigZag(*c.IfSize)+1)
		}
		if c.IfModified != nil {
			e.Uint(4, protowire.EncodeZigZag(*c.IfModified)+1)
		}
		e.Uint(5, c.IfRev)
		e.String(6, c.IfNotETag)
	})
}

// decOptional decodes a sint that can be missing. Its encoding is one higher than that of a normal
// sint, because fields with value 0 are not sent.
func decOptional(dst **int64, f codec.Field) error {
	var v uint64
	if err := f.Uint(&v); err != nil || v == 0 {
		return err
	}
	n := protowire.DecodeZigZag(v - 1)
	*dst = &n
	return nil
}

func decCondition(c *Condition, f codec.Field) error {
	return f.Fields(func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.String(&c.IfMatch, maxName)
		case 2:
			return f.Bool(&c.IfAbsent)
		case 3:
			return decOptional(&c.IfSize, f)
		case 4:
			return decOptional(&c.IfModified, f)
		case 5:
			return f.Uint(&c.IfRev)
		case 6:
			return f.String(&c.IfNotETag, maxName)
		}
		return nil
	})
}

func (e *enc) manifest(n codec.Number, m *Manifest) {
	if m != nil {
		e.msg(n, m.fields)
	}
}

func decManifestField(dst **Manifest, f codec.Field) error {
	*dst = &Manifest{}
	return f.Fields((*dst).field)
}

// wireAction is an action with its encoding: fields encodes all fields, and field decodes one. All
// actions implement it.
type wireAction interface {
	Action
	fields(*enc)
	field(codec.Field) error
}

// newAction returns an empty action for a field number; nil if the number is unknown.
func newAction(n codec.Number) wireAction {
	switch n {
	case fieldPut:
		return &PutObject{Object: Object{VersionID: NullVersion}}
	case fieldDelete:
		return &DeleteObject{}
	case fieldDeleteMany:
		return &DeleteMany{}
	case fieldCreateUpload:
		return &CreateUpload{}
	case fieldPutPart:
		return &PutPart{}
	case fieldComplete:
		return &Complete{Object: Object{VersionID: NullVersion}}
	case fieldAbort:
		return &Abort{}
	case fieldAbortIdle:
		return &AbortIdle{}
	case fieldReleaseDone:
		return &ReleaseDone{}
	case fieldEmpty:
		return &Empty{}
	case fieldSetRecord:
		return &SetRecord{}
	case fieldRestoreRecord:
		return &RestoreRecord{}
	case fieldSetBucket:
		return &SetBucket{}
	case fieldUpdateObject:
		return &UpdateObject{}
	case fieldSetIdentities:
		return &SetIdentities{}
	case fieldSetSetting:
		return &SetSetting{}
	case fieldCountUsage:
		return &CountUsage{}
	case fieldSetCode:
		return &SetCode{}
	case fieldConvert:
		return &Convert{}
	case fieldEditChanges:
		return &EditChanges{}
	case fieldReinstate:
		return &Reinstate{}
	case fieldDropKept:
		return &DropKept{}
	case fieldCodeFence:
		return &CodeFence{}
	}
	return nil
}

func (e *enc) action(a Action) {
	switch a := a.(type) {
	case *PutObject:
		e.msg(fieldPut, a.fields)
	case *DeleteObject:
		e.msg(fieldDelete, a.fields)
	case *DeleteMany:
		e.msg(fieldDeleteMany, a.fields)
	case *CreateUpload:
		e.msg(fieldCreateUpload, a.fields)
	case *PutPart:
		e.msg(fieldPutPart, a.fields)
	case *Complete:
		e.msg(fieldComplete, a.fields)
	case *Abort:
		e.msg(fieldAbort, a.fields)
	case *AbortIdle:
		e.msg(fieldAbortIdle, a.fields)
	case *ReleaseDone:
		e.msg(fieldReleaseDone, a.fields)
	case *Empty:
		e.msg(fieldEmpty, a.fields)
	case *SetRecord:
		e.msg(fieldSetRecord, a.fields)
	case *RestoreRecord:
		e.msg(fieldRestoreRecord, a.fields)
	case *SetBucket:
		e.msg(fieldSetBucket, a.fields)
	case *UpdateObject:
		e.msg(fieldUpdateObject, a.fields)
	case *SetIdentities:
		e.msg(fieldSetIdentities, a.fields)
	case *SetSetting:
		e.msg(fieldSetSetting, a.fields)
	case *CountUsage:
		e.msg(fieldCountUsage, a.fields)
	case *SetCode:
		e.msg(fieldSetCode, a.fields)
	case *Convert:
		e.msg(fieldConvert, a.fields)
	case *EditChanges:
		e.msg(fieldEditChanges, a.fields)
	case *Reinstate:
		e.msg(fieldReinstate, a.fields)
	case *DropKept:
		e.msg(fieldDropKept, a.fields)
	case *CodeFence:
		e.msg(fieldCodeFence, a.fields)
	}
}

// DecodeCommand decodes a command encoded by EncodeCommand. An unknown action is an error. Except
// for inline bytes, the command does not alias b.
func DecodeCommand(b []byte) (*Command, error) {
	c := &Command{}
	err := decodeValue("command", b, maxCommand, func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.ID(&c.Op)
		case 2:
			return f.Sint(&c.ObservedTime)
		case 3:
			return f.Bool(&c.Repeat)
		case 4:
			return f.Uint((*uint64)(&c.Tablet))
		case 5:
			return f.Uint(&c.Generation)
		case 6:
			return f.ID(&c.Bucket)
		case 7:
			return f.Uint(&c.BucketGen)
		case 8:
			return f.String(&c.Key, MaxKey+len(BucketRecordPrefix))
		case 9:
			return f.Sint(&c.Stamp)
		case 10:
			return f.Bool(&c.Versioned)
		case 11:
			return f.Sint(&c.Clock)
		case 12:
			return f.String(&c.Account, maxName)
		case 13:
			return f.Uint(&c.Run)
		case 14:
			c.Origin = &Origin{}
			return f.Fields(c.Origin.field)
		case 15:
			return f.Bool(&c.IsKept)
		}
		return c.decAction(f)
	})
	if err == nil && c.Action == nil {
		err = codec.Errorf("command", "no action")
	}
	return c, err
}

func (c *Command) decAction(f codec.Field) error {
	if f.Num < fieldPut {
		return nil
	}
	if c.Action != nil {
		return f.Errorf("a second action")
	}
	a := newAction(f.Num)
	if a == nil {
		return f.Errorf("unknown action")
	}
	c.Action = a
	return f.Fields(a.field)
}

func (a *PutObject) fields(e *enc) {
	e.msg(1, a.Object.fields)
	e.manifest(2, a.Manifest)
	e.Bytes(3, a.Bytes)
	e.condition(4, &a.If)
}

func (a *PutObject) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Fields(a.Object.field)
	case 2:
		return decManifestField(&a.Manifest, f)
	case 3:
		return f.Raw(&a.Bytes, maxStoredInline)
	case 4:
		return decCondition(&a.If, f)
	}
	return nil
}

func (a *DeleteObject) fields(e *enc) {
	e.condition(1, &a.If)
	e.deleteOptions(a.Version, a.Bypass)
	if a.LostRev != 0 {
		e.require(flagChanges)
		e.Uint(5, a.LostRev)
	}
	e.Bool(6, a.IsOnlyCopy)
}

func (a *DeleteObject) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return decCondition(&a.If, f)
	case 5:
		return f.Uint(&a.LostRev)
	case 6:
		return f.Bool(&a.IsOnlyCopy)
	}
	return decDeleteOptions(&a.Version, &a.Bypass, f)
}

func (a *DeleteMany) fields(e *enc) {
	for i := range a.Keys {
		e.msg(1, a.Keys[i].fields)
	}
}

func (a *DeleteMany) field(f codec.Field) error {
	if f.Num != 1 {
		return nil
	}
	return codec.Add(&a.Keys, MaxDeleteKeys, f, (*DeleteKey).field)
}

func (a *CreateUpload) fields(e *enc) {
	e.ID(1, a.ID)
	e.msg(2, a.Upload.fields)
}

func (a *CreateUpload) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.ID(&a.ID)
	case 2:
		return f.Fields(a.Upload.field)
	}
	return nil
}

func (a *PutPart) fields(e *enc) {
	e.ID(1, a.Upload)
	e.msg(2, a.Part.fields)
	e.manifest(3, a.Manifest)
	e.Bytes(4, a.Bytes)
}

func (a *PutPart) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.ID(&a.Upload)
	case 2:
		return f.Fields(a.Part.field)
	case 3:
		return decManifestField(&a.Manifest, f)
	case 4:
		return f.Raw(&a.Bytes, maxStoredInline)
	}
	return nil
}

func (a *Complete) fields(e *enc) {
	e.ID(1, a.Upload)
	for _, p := range a.Parts {
		e.msg(2, func(e *enc) { e.Uint(1, uint64(p.Number)); e.ID(2, p.Blob) })
	}
	e.msg(3, a.Object.fields)
	e.condition(4, &a.If)
}

func (a *Complete) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.ID(&a.Upload)
	case 2:
		return codec.Add(&a.Parts, MaxParts, f, func(p *NamedPart, f codec.Field) error {
			switch f.Num {
			case 1:
				return f.Uint32(&p.Number)
			case 2:
				return f.ID(&p.Blob)
			}
			return nil
		})
	case 3:
		return f.Fields(a.Object.field)
	case 4:
		return decCondition(&a.If, f)
	}
	return nil
}

func (a *Abort) fields(e *enc) { e.ID(1, a.Upload) }

func (a *Abort) field(f codec.Field) error {
	if f.Num == 1 {
		return f.ID(&a.Upload)
	}
	return nil
}

func (a *ReleaseDone) fields(e *enc) {
	e.Bytes(1, a.Release)
	var packed []byte
	for _, n := range a.Parts {
		packed = protowire.AppendVarint(packed, uint64(n))
	}
	e.Bytes(2, packed)
	e.Bool(3, a.Last)
}

func (a *ReleaseDone) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Bytes(&a.Release, maxText)
	case 2:
		var packed []byte
		if err := f.Raw(&packed, 5*MaxDoneParts); err != nil {
			return err
		}
		for len(packed) > 0 {
			v, n := protowire.ConsumeVarint(packed)
			if n < 0 || v > MaxParts || len(a.Parts) >= MaxDoneParts {
				return f.Errorf("not part numbers")
			}
			a.Parts, packed = append(a.Parts, uint32(v)), packed[n:]
		}
		return nil
	case 3:
		return f.Bool(&a.Last)
	}
	return nil
}

func (*Empty) fields(*enc) {}

func (*Empty) field(codec.Field) error { return nil }

func (a *SetRecord) fields(e *enc) {
	e.ID(1, a.Old.ID)
	e.Uint(2, uint64(a.Old.State))
	e.Uint(3, a.Old.Generation)
	if a.New != nil {
		e.msg(4, a.New.fields)
	}
	e.String(5, a.MoveTo)
}

func (a *SetRecord) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.ID(&a.Old.ID)
	case 2:
		return f.Uint8((*uint8)(&a.Old.State))
	case 3:
		return f.Uint(&a.Old.Generation)
	case 4:
		a.New = &Record{}
		return f.Fields(a.New.field)
	case 5:
		return f.String(&a.MoveTo, maxName)
	}
	return nil
}

func (a *SetBucket) fields(e *enc) { e.msg(1, a.Row.fields) }

func (a *SetBucket) field(f codec.Field) error {
	if f.Num == 1 {
		return f.Fields(a.Row.field)
	}
	return nil
}
