package tablet

import (
	"slices"

	"catena/chain/codec"
)

// IdentitiesKey is the system key that owns the records of accounts, users and policies. They are stored as its setting
// rows, and only a salvage interprets them. They need chain.FeatureAccounts.
const IdentitiesKey = "identities"

// NamedValue is a record under IdentitiesKey. An empty Value stands for a record that does not exist.
type NamedValue struct {
	Name  string
	Value []byte
}

// SetIdentities writes and deletes records in one entry. The status is CompareFailed unless the record Expect.Name has
// Expect.Value. There are at most MaxPage changes, with distinct names and MaxSetting bytes in total.
type SetIdentities struct {
	Expect  NamedValue
	Changes []NamedValue
	// UseReserve makes a full store accept the command. The sender must limit the space that such commands take.
	UseReserve bool
}

// AskIdentities requests a page of the records whose names have the prefix and come after After. The result has
// Identities and More.
type AskIdentities struct{ Prefix, After string }

func (*SetIdentities) isAction() {}
func (AskIdentities) isAsk()     {}

// Size returns the number of bytes in the names and values of the changes.
func (a *SetIdentities) Size() (n int) {
	for _, c := range a.Changes {
		n += len(c.Name) + len(c.Value)
	}
	return n
}

func (a *SetIdentities) check(c *Command) string {
	if !c.Bucket.IsZero() || c.Key != IdentitiesKey {
		return "not the key of identities"
	}
	if len(a.Changes) > MaxPage || a.Size() > MaxSetting || len(a.Expect.Value) > MaxSetting {
		return "records are too large"
	}
	seen := map[string]bool{"": true}
	for _, change := range a.Changes {
		if seen[change.Name] || len(change.Name) > maxName {
			return "empty, repeated or too long name of a record"
		}
		seen[change.Name] = true
	}
	return checkLen(a.Expect.Name, maxName)
}

func (x *eval) setIdentities(a *SetIdentities) Answer {
	var current []byte
	if s := load(x, settingKey(IdentitiesKey, a.Expect.Name), decSetting); s != nil {
		current = s.Value
	}
	if !slices.Equal(current, a.Expect.Value) {
		return Answer{Status: CompareFailed}
	}
	for _, c := range a.Changes {
		if key := settingKey(IdentitiesKey, c.Name); len(c.Value) == 0 {
			x.delete(key)
		} else {
			x.put(key, encSetting(&Setting{Rev: x.rev, Value: c.Value}))
		}
	}
	return Answer{Status: StatusOK}
}

// identities answers AskIdentities.
func (x *queryRun) identities(a AskIdentities) {
	from, end := settingKey(IdentitiesKey, max(a.Prefix, a.After+"\x00")), prefixEnd(settingKey(IdentitiesKey, a.Prefix))
	if slices.Compare(from, end) >= 0 {
		return
	}
	nameStart, size := len(settingKey(IdentitiesKey, "")), 0
	var bad error
	err := x.r.Scan(from, end, func(key, value []byte) bool {
		if x.res.More = len(x.res.Identities) == MaxPage || size >= MaxPageKeys; x.res.More {
			return false
		}
		var s *Setting
		if s, bad = decSetting(value); bad != nil {
			return false
		}
		size += len(key) + len(value)
		x.res.Identities = append(x.res.Identities, NamedValue{string(key[nameStart:]), s.Value})
		return true
	})
	x.fail(err, bad)
}

func (v *NamedValue) fields(e *enc) {
	e.String(1, v.Name)
	e.Bytes(2, v.Value)
}

func (v *NamedValue) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&v.Name, maxName)
	case 2:
		return f.Bytes(&v.Value, MaxSetting)
	}
	return nil
}

func (a *SetIdentities) fields(e *enc) {
	e.msg(1, a.Expect.fields)
	for i := range a.Changes {
		e.msg(2, a.Changes[i].fields)
	}
	e.Bool(3, a.UseReserve)
}

func (a *SetIdentities) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Fields(a.Expect.field)
	case 2:
		return codec.Add(&a.Changes, MaxPage, f, (*NamedValue).field)
	case 3:
		return f.Bool(&a.UseReserve)
	}
	return nil
}

func askIdentitiesSchema(v *codec.Visitor, a *AskIdentities) {
	v.String(1, &a.Prefix)
	v.String(2, &a.After)
}

func namedValueSchema(v *codec.Visitor, n *NamedValue) {
	v.String(1, &n.Name)
	v.Bytes(2, &n.Value)
}
