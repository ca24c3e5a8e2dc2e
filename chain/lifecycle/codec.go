package lifecycle

import (
	"encoding/binary"

	"catena/chain/codec"
)

// An encoded Config has the header of a tablet's values: a version (1 byte), compatible flags (varint) and incompatible flags
// (varint). Its fields follow. No flag is defined yet. A release that adds a condition must set an incompatible flag, because
// a reader that ignored the condition would remove too much.
const formatVersion = 1

const what = "lifecycle configuration"

// Encode returns the value of the setting SettingName for a valid configuration.
func Encode(c *Config) []byte { return codec.Append([]byte{formatVersion, 0, 0}, c, configSchema) }

// Decode decodes and validates a value that Encode returned.
func Decode(b []byte) (*Config, error) {
	if len(b) == 0 || b[0] != formatVersion {
		return nil, codec.Errorf(what, "unknown version")
	}
	b = b[1:]
	var flags [2]uint64
	for i := range flags {
		var n int
		if flags[i], n = binary.Uvarint(b); n <= 0 {
			return nil, codec.Errorf(what, "no flags")
		}
		b = b[n:]
	}
	if flags[1] != 0 {
		return nil, codec.Errorf(what, "unknown incompatible flags %#x", flags[1])
	}
	c := &Config{}
	if err := codec.Decode(what, b, c, configSchema); err != nil {
		return nil, err
	}
	if err := c.Validate(); err != nil {
		return nil, err
	}
	return c, nil
}

func configSchema(v *codec.Visitor, c *Config) {
	codec.List(v, 1, &c.Rules, ruleSchema)
	v.String(2, &c.TransitionMinimum)
}

func ruleSchema(v *codec.Visitor, r *Rule) {
	v.String(1, &r.ID)
	v.Bool(2, &r.Enabled)
	codec.Nested(v, 3, &r.Filter, filterSchema)
	codec.Optional(v, 4, &r.And, filterSchema)
	v.Bool(5, &r.Legacy)
	codec.Int(v, 6, &r.Days)
	codec.Int(v, 7, &r.Date)
	codec.Optional(v, 8, &r.ExpiredMarkers, boolSchema)
	codec.Int(v, 9, &r.NoncurrentDays)
	codec.Int(v, 10, &r.NewerNoncurrent)
	codec.Int(v, 11, &r.AbortDays)
	codec.Optional(v, 12, &r.Transition, transitionSchema)
	codec.Optional(v, 13, &r.NoncurrentTransition, transitionSchema)
}

func transitionSchema(v *codec.Visitor, t *Transition) {
	codec.Int(v, 1, &t.Days)
	codec.Int(v, 2, &t.Date)
	codec.Int(v, 3, &t.NewerNoncurrent)
}

func filterSchema(v *codec.Visitor, f *Filter) {
	codec.Optional(v, 1, &f.Prefix, stringSchema)
	codec.List(v, 2, &f.Tags, tagSchema)
	codec.Optional(v, 3, &f.LargerThan, sizeSchema)
	codec.Optional(v, 4, &f.SmallerThan, sizeSchema)
}

func tagSchema(v *codec.Visitor, t *Tag) {
	v.String(1, &t.Key)
	v.String(2, &t.Value)
}

// An optional value is a record of its own, so that its zero value differs from its absence.

func boolSchema(v *codec.Visitor, b *bool) { v.Bool(1, b) }

func stringSchema(v *codec.Visitor, s *string) { v.String(1, s) }

func sizeSchema(v *codec.Visitor, n *int64) { codec.Int(v, 1, n) }
