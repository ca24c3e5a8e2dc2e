package tablet

import (
	"encoding/binary"

	"catena/chain"
	"catena/chain/codec"
)

// This file encodes the kept rows of kept.go, and the commands and queries about them. FORMAT.md lists the fields.

// keptIDSize is the length of a KeptID at the end of a row's key.
const keptIDSize = 16

func keptKey(b chain.BucketID, key string, id KeptID) []byte {
	k := binary.BigEndian.AppendUint64(ownerPrefix(kindKept, b, key, keptIDSize), id.Rev)
	return binary.BigEndian.AppendUint64(k, id.Updates)
}

func (e *enc) trace(n codec.Number, t *Trace) {
	if *t == (Trace{}) {
		return
	}
	e.require(flagChanges)
	e.msg(n, func(e *enc) {
		e.Uint(1, t.Birth)
		e.Sint(2, t.Arrived)
		e.Bool(3, t.IsCopy)
		e.Sint(4, t.Since)
		e.Sint(5, t.Until)
		e.Sint(6, t.Expires)
		e.Bool(7, t.IsNote)
		e.Bool(8, t.IsOnlyCopy)
	})
}

func (t *Trace) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint(&t.Birth)
	case 2:
		return f.Sint(&t.Arrived)
	case 3:
		return f.Bool(&t.IsCopy)
	case 4:
		return f.Sint(&t.Since)
	case 5:
		return f.Sint(&t.Until)
	case 6:
		return f.Sint(&t.Expires)
	case 7:
		return f.Bool(&t.IsNote)
	case 8:
		return f.Bool(&t.IsOnlyCopy)
	}
	return nil
}

// fields encodes the tags, the lock and the ACL as a Meta.
func (a *Reinstate) fields(e *enc) {
	e.require(flagChanges)
	e.Uint(1, a.From.Rev)
	e.Uint(2, a.From.Updates)
	e.String(3, a.Version)
	e.Uint(4, a.Birth)
	e.msg(5, func(e *enc) { e.meta(&Meta{Tags: a.Tags, Lock: a.Lock, ACL: a.ACL}) })
}

func (a *Reinstate) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint(&a.From.Rev)
	case 2:
		return f.Uint(&a.From.Updates)
	case 3:
		return f.String(&a.Version, maxName)
	case 4:
		return f.Uint(&a.Birth)
	case 5:
		var m Meta
		err := f.Fields(func(f codec.Field) error { return decMeta(&m, f) })
		a.Tags, a.Lock, a.ACL = m.Tags, m.Lock, m.ACL
		return err
	}
	return nil
}

func (a *DropKept) fields(e *enc) {
	e.require(flagChanges)
	e.Uint(1, a.ID.Rev)
	e.Uint(2, a.ID.Updates)
	e.Bool(3, a.Force)
}

func (a *DropKept) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint(&a.ID.Rev)
	case 2:
		return f.Uint(&a.ID.Updates)
	case 3:
		return f.Bool(&a.Force)
	}
	return nil
}

func askKeptSchema(v *codec.Visitor, a *AskKept) {
	v.String(1, &a.AfterKey)
	codec.Uint(v, 2, &a.After.Rev)
	codec.Uint(v, 3, &a.After.Updates)
	codec.Int(v, 4, &a.Max)
}

func keptItemSchema(v *codec.Visitor, it *KeptItem) {
	v.String(1, &it.Key)
	visitObject(v, 2, &it.Row)
}
