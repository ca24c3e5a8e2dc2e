package rule

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// This file lets a repeated `catena replicate add` change only the settings whose flags it names, and lists what has changed. A
// setting has the name of its flag.

// setting copies and prints one field of a rule or a replication.
type setting[T any] struct {
	name   string
	copy   func(to, from *T)
	format func(*T) string
}

// prefixSetting decides which rules exist, so it is in neither table.
const prefixSetting = "prefix"

// The tables are read-only.
var (
	ruleSettings = []setting[Rule]{
		{name: "tag", copy: func(to, from *Rule) { to.Tags = from.Tags }, format: formatTags},
		{name: "deletes", copy: func(to, from *Rule) { to.Deletes = from.Deletes }, format: func(r *Rule) string { return strconv.FormatBool(r.Deletes) }},
		{name: "no-delete-markers", copy: func(to, from *Rule) { to.SkipMarkers = from.SkipMarkers }, format: func(r *Rule) string { return strconv.FormatBool(r.SkipMarkers) }},
		{name: "storage-class", copy: func(to, from *Rule) { to.StorageClass = from.StorageClass }, format: func(r *Rule) string { return r.StorageClass }},
	}
	targetSettings = []setting[Replication]{
		{name: "bandwidth", copy: func(to, from *Replication) { to.Bandwidth = from.Bandwidth }, format: formatBandwidth},
		{name: "target-region", copy: func(to, from *Replication) { to.Target.Region = from.Target.Region }, format: func(r *Replication) string { return r.Target.Region }},
		{name: "target-ca", copy: func(to, from *Replication) { to.Target.CA = from.Target.CA }, format: formatCA},
	}
)

func formatTags(r *Rule) string {
	var pairs []string
	for name, value := range r.Tags {
		pairs = append(pairs, name+"="+value)
	}
	slices.Sort(pairs)
	return strings.Join(pairs, " and ")
}

func formatBandwidth(r *Replication) string {
	if r.Bandwidth == 0 {
		return ""
	}
	return fmt.Sprint(r.Bandwidth>>10, " KiB/s")
}

func formatCA(r *Replication) string {
	if r.Target.CA == "" {
		return ""
	}
	return fmt.Sprintf("SHA-256 %.4x", sha256.Sum256([]byte(r.Target.CA)))
}

// SettingNames returns the names that Keep accepts.
func SettingNames() []string {
	names := []string{prefixSetting}
	for _, s := range ruleSettings {
		names = append(names, s.name)
	}
	for _, s := range targetSettings {
		names = append(names, s.name)
	}
	return names
}

// KeepSettings takes the named settings from old. If the prefixes are kept, the first rule of r has the new settings for all of
// them.
func (r *Replication) KeepSettings(old *Replication, names []string) error {
	for _, name := range names {
		if !slices.Contains(SettingNames(), name) {
			return fmt.Errorf("keep: unknown setting %q", name)
		}
	}
	for _, s := range targetSettings {
		if slices.Contains(names, s.name) {
			s.copy(r, old)
		}
	}
	if len(names) == 0 || len(old.Rules) == 0 {
		return nil
	}
	if slices.Contains(names, prefixSetting) {
		r.Rules = old.Rules.withSettingsOf(r.Rules, names)
	} else if err := r.Rules.inherit(old.Rules, names); err != nil {
		return err
	}
	if reflect.DeepEqual(r.Rules, old.Rules) {
		r.ClientDocument = old.ClientDocument
	}
	return r.Rules.Check()
}

// withSettingsOf returns a copy whose settings are those of the first requested rule, unless they are kept.
func (rules Rules) withSettingsOf(requested Rules, kept []string) Rules {
	changed := slices.Clone(rules)
	for _, s := range ruleSettings {
		if len(requested) == 0 || slices.Contains(kept, s.name) {
			continue
		}
		for i := range changed {
			s.copy(&changed[i], &requested[0])
		}
	}
	return changed
}

// inherit gives rules with new prefixes the kept settings, on which the old rules must agree.
func (rules Rules) inherit(old Rules, kept []string) error {
	for _, s := range ruleSettings {
		if !slices.Contains(kept, s.name) {
			continue
		}
		if len(old.values(s.format)) > 1 {
			return fmt.Errorf("the present rules differ in --%s, so new prefixes need that flag too", s.name)
		}
		for i := range rules {
			s.copy(&rules[i], &old[0])
		}
	}
	return nil
}

// values returns the distinct values of a setting, in order.
func (rules Rules) values(format func(*Rule) string) (all []string) {
	for i := range rules {
		all = append(all, format(&rules[i]))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// ChangesSince returns a line for each setting that differs from old.
func (r *Replication) ChangesSince(old *Replication) (lines []string) {
	compare := func(name string, before, after []string) {
		if !slices.Equal(before, after) {
			lines = append(lines, fmt.Sprintf("--%s: %s (was %s)", name, quoteAll(after), quoteAll(before)))
		}
	}
	prefix := func(r *Rule) string { return r.Prefix }
	compare(prefixSetting, old.Rules.values(prefix), r.Rules.values(prefix))
	for _, s := range ruleSettings {
		compare(s.name, old.Rules.values(s.format), r.Rules.values(s.format))
	}
	for _, s := range targetSettings {
		compare(s.name, []string{s.format(old)}, []string{s.format(r)})
	}
	return lines
}

func quoteAll(values []string) string {
	if len(values) == 0 {
		return "no rule"
	}
	var quoted []string
	for _, v := range values {
		quoted = append(quoted, strconv.Quote(v))
	}
	return strings.Join(quoted, ", ")
}
