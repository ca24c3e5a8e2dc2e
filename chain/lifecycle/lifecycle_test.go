package lifecycle

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

const day = int64(RealDay)

func ptr[T any](v T) *T { return &v }

func TestDue(t *testing.T) {
	const noon = 100*day + day/2
	tagged := []Tag{{"a", "1"}, {"b", "2"}}
	for name, c := range map[string]struct {
		rule Rule
		v    Version
		want int64 // 0 for never
	}{
		"days round up":        {Rule{Days: 3}, Version{Target: Current, Since: noon}, 104 * day},
		"written at midnight":  {Rule{Days: 3}, Version{Target: Current, Since: 100 * day}, 104 * day},
		"date":                 {Rule{Date: 7 * day}, Version{Target: Current, Since: noon}, 7 * day},
		"days keep noncurrent": {Rule{Days: 3}, Version{Target: Noncurrent, Since: noon}, 0},
		"days keep uploads":    {Rule{Days: 3}, Version{Target: Upload, Since: noon}, 0},
		"days remove a marker": {Rule{Days: 3}, Version{Target: OnlyMarker, Since: noon}, 104 * day},
		"date keeps a marker":  {Rule{Date: day}, Version{Target: OnlyMarker, Since: noon}, 0},
		"marker":               {Rule{ExpiredMarkers: ptr(true)}, Version{Target: OnlyMarker, Since: noon}, noon},
		"marker false":         {Rule{ExpiredMarkers: ptr(false)}, Version{Target: OnlyMarker, Since: noon}, 0},
		"marker keeps current": {Rule{ExpiredMarkers: ptr(true)}, Version{Target: Current, Since: noon}, 0},
		"noncurrent":           {Rule{Days: 9, NoncurrentDays: 1, NewerNoncurrent: 2}, Version{Target: Noncurrent, Since: noon, Newer: 2}, 102 * day},
		"too few newer":        {Rule{NoncurrentDays: 1, NewerNoncurrent: 2}, Version{Target: Noncurrent, Since: noon, Newer: 1}, 0},
		"without an age":       {Rule{NewerNoncurrent: 2}, Version{Target: Noncurrent, Since: noon, Newer: 2}, 101 * day},
		"kept without an age":  {Rule{NewerNoncurrent: 2}, Version{Target: Noncurrent, Since: noon, Newer: 1}, 0},
		"count keeps current":  {Rule{NewerNoncurrent: 2}, Version{Target: Current, Since: noon, Newer: 2}, 0},
		"upload":               {Rule{Days: 9, AbortDays: 2}, Version{Target: Upload, Since: noon}, 103 * day},
		"other prefix":         {Rule{Date: day, Filter: Filter{Prefix: ptr("a/")}}, Version{Target: Current, Key: "a"}, 0},
		"all tags":             {Rule{Date: day, And: &Filter{Tags: tagged}}, Version{Target: Current, Tags: tagged}, day},
		"a tag is missing":     {Rule{Date: day, And: &Filter{Tags: tagged}}, Version{Target: Current, Tags: tagged[:1]}, 0},
		"other value":          {Rule{Date: day, Filter: Filter{Tags: []Tag{{"a", ""}}}}, Version{Target: Current, Tags: tagged}, 0},
		"within sizes":         {Rule{Date: day, And: &Filter{LargerThan: ptr[int64](4), SmallerThan: ptr[int64](6)}}, Version{Target: Current, Size: 5}, day},
		"not larger":           {Rule{Date: day, Filter: Filter{LargerThan: ptr[int64](0)}}, Version{Target: Current}, 0},
		"not smaller":          {Rule{Date: day, Filter: Filter{SmallerThan: ptr[int64](5)}}, Version{Target: Current, Size: 5}, 0},
	} {
		_, by := Due([]Rule{c.rule}, &c.v, RealDay)
		require.Nil(t, by, "%s: disabled", name)
		c.rule.Enabled = true
		due, by := Due([]Rule{c.rule}, &c.v, RealDay)
		require.Equal(t, c.want, due, name)
		require.Equal(t, c.want != 0, by != nil, name)
	}
}

func TestEarliestRuleWins(t *testing.T) {
	rules := []Rule{{ID: "a", Enabled: true, Days: 5}, {ID: "b", Enabled: true, Days: 2}, {ID: "c", Enabled: true, Days: 3}}
	due, by := Due(rules, &Version{Target: Current, Since: 10_500}, 1000)
	require.EqualValues(t, 13_000, due)
	require.Equal(t, "b", by.ID)
}

func TestScopes(t *testing.T) {
	under := func(prefix string, r Rule) Rule {
		r.Enabled, r.Filter.Prefix = true, &prefix
		return r
	}
	rules := []Rule{
		under("b/x", Rule{NoncurrentDays: 1, And: &Filter{Tags: []Tag{{"k", "v"}}}}), under("b/", Rule{Date: day}), {Days: 1},
		under("", Rule{AbortDays: 1}), under("a", Rule{Days: 1, And: &Filter{Prefix: ptr("aa")}}),
	}
	require.Equal(t, []Scope{
		{Prefix: "aa", Rules: rules[4:], Targets: Current | OnlyMarker},
		{Prefix: "b/", Rules: []Rule{rules[1], rules[0]}, Targets: Current | Noncurrent, UsesTags: true},
	}, Scopes(rules, ^Upload))
	require.Equal(t, []Scope{{Rules: rules[3:4], Targets: Upload}}, Scopes(rules, Upload))
}

func TestValidate(t *testing.T) {
	tag, size := []Tag{{"k", "v"}}, ptr[int64](5)
	var many []Tag
	for i := range MaxTags + 1 {
		many = append(many, Tag{Key: fmt.Sprint(i)})
	}
	for kind, rules := range map[ErrorKind][]Rule{
		Malformed: {
			{Days: 1, Date: day}, {Days: 1, ExpiredMarkers: ptr(true)}, {Days: 1, Legacy: true, And: &Filter{}},
			{Days: 1, Filter: Filter{Prefix: ptr("a")}, And: &Filter{Prefix: ptr("b")}},
		},
		BadValue: {
			{ID: "first", Days: 1}, {ID: strings.Repeat("a", 256), Days: 1}, {Days: -1}, {AbortDays: 1 << 31}, {Date: day + 1},
			{NoncurrentDays: 1, NewerNoncurrent: -1}, {Days: 1, And: &Filter{SmallerThan: ptr[int64](0)}},
			{Days: 1, Filter: Filter{Tags: []Tag{{}}}}, {Days: 1, Filter: Filter{Prefix: ptr(strings.Repeat("a", 1025))}},
			{Days: 2, Transition: &Transition{Days: 2}}, {Date: day, Transition: &Transition{Date: day}},
			{NoncurrentDays: 2, NoncurrentTransition: &Transition{Days: 2}},
		},
		BadCombination: {
			{}, {AbortDays: 1, Filter: Filter{Tags: tag}}, {AbortDays: 1, And: &Filter{LargerThan: size}},
			{ExpiredMarkers: ptr(true), And: &Filter{Tags: tag}}, {Days: 1, And: &Filter{LargerThan: size, SmallerThan: size}},
			{Days: 1, And: &Filter{Tags: append(tag, tag...)}}, {Days: 1, And: &Filter{Tags: many}},
		},
	} {
		for i, r := range rules {
			if r.ID == "" {
				r.ID = "second"
			}
			var e *Error
			require.ErrorAs(t, (&Config{Rules: []Rule{{ID: "first", Days: 1}, r}}).Validate(), &e, "%d/%d", kind, i)
			require.Equal(t, kind, e.Kind, "%d: %v", i, e)
			require.ErrorContains(t, e, "rule 2")
		}
	}
	require.ErrorContains(t, (&Config{}).Validate(), "1 to 1000 rules")
	require.NoError(t, (&Config{Rules: []Rule{
		{ID: "days", Days: 2, Transition: &Transition{Days: 1}, NoncurrentDays: 6, NoncurrentTransition: &Transition{Days: 5}},
		{ID: "dates", Date: 2 * day, Transition: &Transition{Date: day}},
		{ID: "mixed", Date: day, Transition: &Transition{Days: 9}},
	}}).Validate())
}

func TestFeature(t *testing.T) {
	for want, rules := range map[uint32][]Rule{
		0: {{Days: 1, Legacy: true}, {NoncurrentDays: 1, NewerNoncurrent: 100}, {NoncurrentTransition: &Transition{NewerNoncurrent: 100}}},
		chain.FeatureKeepVersions: {
			{NewerNoncurrent: 1}, {Days: 1, NewerNoncurrent: 1}, {NoncurrentDays: 1, NewerNoncurrent: 101}, {NoncurrentTransition: &Transition{NewerNoncurrent: 101}},
		},
	} {
		for _, r := range rules {
			r.ID = "second"
			c, err := Decode(Encode(&Config{Rules: []Rule{{ID: "first", Days: 1}, r}}))
			require.NoError(t, err)
			require.Equal(t, want, Feature(c.Rules), "%+v", r)
		}
	}
}

// full has every field of the format.
var full = Config{TransitionMinimum: "m", Rules: []Rule{
	{ID: "a", Enabled: true, Legacy: true, Filter: Filter{Prefix: ptr("")}, Days: 1, ExpiredMarkers: ptr(false), AbortDays: 4},
	{ID: "b", Date: day, NoncurrentDays: 2, NewerNoncurrent: 3, And: &Filter{
		Prefix: ptr("p"), Tags: []Tag{{"k", "v"}}, LargerThan: ptr[int64](0), SmallerThan: ptr[int64](9),
	}},
}}

func TestEncoding(t *testing.T) {
	b := Encode(&full)
	require.Equal(t, "0100000a110a016110011a020a0028013002420058080a230a01621a0022130a030a017012060a016b1201761a00220208123880f0b2524804500612016d", hex.EncodeToString(b), "the format is on disk")
	got, err := Decode(b)
	require.NoError(t, err)
	require.Equal(t, &full, got)

	b[1] = 0x40
	_, err = Decode(b)
	require.NoError(t, err, "a compatible flag is ignored")
	b[2] = 1
	_, err = Decode(b)
	require.ErrorContains(t, err, "incompatible flags")
	_, err = Decode(Encode(&Config{Rules: []Rule{{ID: "a", Days: -1}}}))
	require.Error(t, err, "tablets must not evaluate invalid rules")
}

func FuzzDecode(f *testing.F) {
	for b := Encode(&full); len(b) > 0; b = b[:len(b)/2] {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := Decode(b); err == nil {
			again, err := Decode(Encode(c))
			require.NoError(t, err)
			require.Equal(t, c, again)
		}
	})
}
