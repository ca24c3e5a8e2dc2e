package tablet

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
)

// A salvage runs without a gateway, so this file depends on the records of s3api/iam/FORMAT.md and s3api/kms/FORMAT.md.

// correctIdentity plans the salvage of an uncertain record under IdentitiesKey.
func (s *Salvage) correctIdentity(c *Correction, name string, record *Setting) {
	kind, _, _ := strings.Cut(name, "/")
	c.Uncertain = kind != "seq" && kind != "log" // these mean nothing to an operator
	var entity struct{ Name string }
	if json.Unmarshal(record.Value, &entity) == nil {
		c.Name = entity.Name
	}
	if s.KeepSettings {
		return
	}
	if rest := OmitIdentity(name, record.Value, s.NowMs); rest != nil {
		c.Deletes, c.Puts = nil, []Put{{Key: c.Row, Value: encSetting(&Setting{Rev: record.Rev, Value: rest})}}
	}
}

// planIdentitySeq raises a lost or stale "seq" to the last log entry. Gateways load no record without it. They also replay
// all later entries, which would restore omitted entities.
func (s *Salvage) planIdentitySeq(x *rowFinder, visit func(Correction) error) error {
	c, prefix := Correction{Key: IdentitiesKey}, settingKey(IdentitiesKey, "")
	var seq, lastEntry, rev uint64
	from, to := span(kindSetting, &s.Tablet, nil, nil)
	x.scan(from, to, func(row, value []byte) bool {
		name, isIdentity := bytes.CutPrefix(row, prefix)
		record, err := decSetting(value)
		if !isIdentity || err != nil {
			return true
		}
		c.Row, rev = bytes.Clone(row), record.Rev
		if digits, ok := strings.CutPrefix(string(name), "log/"); ok {
			lastEntry, _ = strconv.ParseUint(digits, 10, 64) // the numbers are padded, so they ascend
		} else if string(name) == "seq" {
			seq, _ = strconv.ParseUint(string(record.Value), 10, 64) // a malformed number counts as lost
		}
		return true
	})
	want := max(1, lastEntry)
	if x.err != nil || c.Row == nil || seq >= want {
		return x.err
	}
	c.Puts = []Put{{Key: settingKey(IdentitiesKey, "seq"), Value: encSetting(&Setting{Rev: rev, Value: strconv.AppendUint(nil, want, 10)})}}
	return visit(c)
}

// OmitIdentity returns what remains of an uncertain record that a salvage does not trust, or nil.
func OmitIdentity(name string, value []byte, nowMs int64) []byte {
	switch {
	case name == "seq": // gateways load no record without it
		return value
	case strings.HasPrefix(name, "kms/"): // encrypted objects need it, and no entry can have deleted it
		return value
	case strings.HasPrefix(name, "account/"): // its buckets need its id, and its generation keeps revoked keys disabled
		return disableAccount(value, nowMs)
	}
	return nil
}

// disableAccount deletes the keys of an account's root, and disables all others. A lost entry may have done either.
func disableAccount(value []byte, nowMs int64) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(value, &fields) != nil || fields == nil {
		return value // an undecodable account has no valid keys
	}
	delete(fields, "keys")
	fields["generation"] = strconv.AppendQuote(nil, "s"+strconv.FormatInt(nowMs, 36))
	value, _ = json.Marshal(fields) // all fields are valid JSON
	return value
}
