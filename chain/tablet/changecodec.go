package tablet

import "catena/chain/codec"

// The encodings of the rows, commands and queries that need chain.FeatureChanges.

func (e *enc) subscribers(n codec.Number, list []Subscriber) {
	for i := range list {
		e.msg(n, list[i].fields)
	}
}

func encSubscribers(list []Subscriber) []byte {
	var e enc
	e.subscribers(1, list)
	return e.B
}

func decSubscriber(list *[]Subscriber, f codec.Field) error {
	return codec.Add(list, MaxSubscribers, f, (*Subscriber).field)
}

func (s *Subscriber) fields(e *enc) {
	e.require(flagChanges)
	e.Uint(1, s.ID)
	e.Uint(2, uint64(s.Slot))
	e.String(3, s.Name)
	for i := range s.Filters {
		e.msg(4, s.Filters[i].fields)
	}
	e.Sint(5, s.MaxRows)
	e.Sint(6, s.MaxBytes)
	e.Bool(7, s.IsReplica)
	e.Bool(8, s.IsIncomplete)
	e.Bytes(9, s.Settings)
}

func (s *Subscriber) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint(&s.ID)
	case 2:
		if f.Value >= MaxSubscribers {
			return f.Errorf("no such slot")
		}
		return f.Uint8(&s.Slot)
	case 3:
		return f.String(&s.Name, maxName)
	case 4:
		return codec.Add(&s.Filters, MaxSubscriberBytes, f, (*Filter).field)
	case 5:
		return f.Size(&s.MaxRows)
	case 6:
		return f.Size(&s.MaxBytes)
	case 7:
		return f.Bool(&s.IsReplica)
	case 8:
		return f.Bool(&s.IsIncomplete)
	case 9:
		return f.Bytes(&s.Settings, MaxSubscriberBytes)
	}
	return nil
}

func (r *Filter) fields(e *enc) {
	e.String(1, r.ID)
	e.Uint(2, uint64(r.Kinds))
	e.String(3, r.Prefix)
	e.String(4, r.Suffix)
	e.Bool(5, r.HasWildcards)
}

func (r *Filter) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&r.ID, maxName)
	case 2:
		return f.Uint32((*uint32)(&r.Kinds))
	case 3:
		return f.String(&r.Prefix, maxName)
	case 4:
		return f.String(&r.Suffix, maxName)
	case 5:
		return f.Bool(&r.HasWildcards)
	}
	return nil
}

// firstOriginText is the field number of the first of Origin.texts.
const firstOriginText = 2

func (o *Origin) fields(e *enc) {
	e.require(flagChanges)
	e.Uint(1, uint64(o.Kind))
	for i, text := range o.texts() {
		e.String(codec.Number(firstOriginText+i), *text)
	}
}

func (o *Origin) field(f codec.Field) error {
	texts := o.texts()
	switch i := int(f.Num) - firstOriginText; {
	case f.Num == 1:
		return f.Uint32((*uint32)(&o.Kind))
	case i >= 0 && i < len(texts):
		return f.String(texts[i], MaxOriginText)
	}
	return nil
}

func (c *Change) fields(e *enc) {
	e.require(flagChanges)
	e.Uint(1, c.Subscriber)
	e.Uint(2, uint64(c.Kind))
	e.Sint(3, c.Time)
	e.String(4, c.Rule)
	e.String(5, c.VersionID)
	e.Bool(6, c.IsMarker)
	e.Sint(7, c.Size)
	if c.ETag != "" {
		e.etag(8, c.ETag)
	}
	e.Sint(9, c.Modified)
	e.Bool(10, c.IsVersioned)
	e.Bool(11, c.IsImport)
	e.pairs(12, c.Headers)
	e.pairs(13, c.User)
	e.pairs(14, c.Tags)
	if c.Origin != (Origin{}) {
		e.msg(15, c.Origin.fields)
	}
	e.Sint(16, c.AsideAt)
	e.String(17, c.Reason)
}

func (c *Change) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint(&c.Subscriber)
	case 2:
		return f.Uint32((*uint32)(&c.Kind))
	case 3:
		return f.Sint(&c.Time)
	case 4:
		return f.String(&c.Rule, maxName)
	case 5:
		return f.String(&c.VersionID, maxName)
	case 6:
		return f.Bool(&c.IsMarker)
	case 7:
		return f.Size(&c.Size)
	case 8:
		return decETag(&c.ETag, f)
	case 9:
		return f.Sint(&c.Modified)
	case 10:
		return f.Bool(&c.IsVersioned)
	case 11:
		return f.Bool(&c.IsImport)
	case 12:
		return codec.Add(&c.Headers, maxPairs, f, decPair)
	case 13:
		return codec.Add(&c.User, maxPairs, f, decPair)
	case 14:
		return codec.Add(&c.Tags, maxPairs, f, decPair)
	case 15:
		return f.Fields(c.Origin.field)
	case 16:
		return f.Sint(&c.AsideAt)
	case 17:
		return f.String(&c.Reason, MaxReason)
	}
	return nil
}

func encChange(c *Change) []byte {
	e := newValue()
	c.fields(e)
	return e.value()
}

// decChange decodes the value of a change row. A row without its subscriber would pass for stale, and be removed.
func decChange(b []byte) (*Change, error) {
	c := &Change{}
	return c, decodeRequiring("change row", b, 1, c.field)
}

// counts returns the fields in the order of their numbers, from 1.
func (b *Backlog) counts() [9]*int64 {
	return [...]*int64{&b.Rows, &b.Bytes, &b.Oldest, &b.Aside, &b.AsideSince, &b.Dropped, &b.Acknowledged, &b.DroppedSince, &b.AsideBytes}
}

func (b *Backlog) fields(e *enc) {
	for i, count := range b.counts() {
		e.Sint(codec.Number(i+1), *count)
	}
}

func (b *Backlog) field(f codec.Field) error {
	counts := b.counts()
	if i := int(f.Num) - 1; i >= 0 && i < len(counts) {
		return f.Sint(counts[i])
	}
	return nil
}

func encBacklogRow(b *backlogRow) []byte {
	e := newValue()
	e.require(flagChanges)
	b.fields(e)
	e.Uint(11, b.subscriber)
	e.Bytes(12, b.end)
	e.Bytes(13, b.next)
	e.Sint(14, b.movedAt)
	e.Sint(15, b.resentAt)
	e.Sint(16, b.deletionBytes)
	e.Sint(17, b.spare)
	return e.value()
}

func decBacklogRow(value []byte) (*backlogRow, error) {
	b := &backlogRow{}
	return b, decodeValue("backlog row", value, MaxValue, func(f codec.Field) error {
		switch f.Num {
		case 11:
			return f.Uint(&b.subscriber)
		case 12:
			return f.Bytes(&b.end, maxText)
		case 13:
			return f.Bytes(&b.next, maxText)
		case 14:
			return f.Sint(&b.movedAt)
		case 15:
			return f.Sint(&b.resentAt)
		case 16:
			return f.Sint(&b.deletionBytes)
		case 17:
			return f.Sint(&b.spare)
		}
		return b.field(f)
	})
}

func (a *EditChanges) fields(e *enc) {
	e.require(flagChanges)
	e.Uint(1, uint64(a.Slot))
	e.Uint(2, a.Subscriber)
	for i := range a.Edits {
		e.msg(3, a.Edits[i].fields)
	}
	e.Sint(4, a.Progress.Seen)
	e.Sint(5, a.Progress.Oldest)
	e.Sint(6, a.Acknowledged)
}

func (a *EditChanges) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint8(&a.Slot)
	case 2:
		return f.Uint(&a.Subscriber)
	case 3:
		return codec.Add(&a.Edits, MaxEdits, f, (*Edit).field)
	case 4:
		return f.Sint(&a.Progress.Seen)
	case 5:
		return f.Sint(&a.Progress.Oldest)
	case 6:
		return f.Sint(&a.Acknowledged)
	}
	return nil
}

func (d *Edit) fields(e *enc) {
	e.String(1, d.Key)
	e.Bytes(2, d.Sequencer[:])
	e.Uint(3, uint64(d.Verb))
	e.String(4, shorten(d.Reason, MaxReason))
}

func (d *Edit) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&d.Key, MaxKey)
	case 2:
		return f.Fill(d.Sequencer[:])
	case 3:
		return f.Uint8((*uint8)(&d.Verb))
	case 4:
		return f.String(&d.Reason, MaxReason)
	}
	return nil
}
