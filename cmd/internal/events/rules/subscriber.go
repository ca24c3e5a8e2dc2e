package rules

import (
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"catena/chain/tablet"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/target"
	"catena/s3api/s3xml"
)

// This file stores the rules for one target in a bucket's subscriber, and reads them back. The tablets evaluate only the subscriber's
// filters and limits. doc.go has the format of the rest.

const formatVersion = 1

// rowBytes is more than the size of a usual change row. A backlog may have that many bytes for each event of max_backlog, so that
// raising that option also raises the limit in bytes.
const rowBytes = 512

// settings is the content of Subscriber.Settings.
type settings struct {
	Format int         `json:"format"`
	Form   target.Form `json:"form"`
	Rules  []rule      `json:"rules,omitempty"`
	Ended  uint64      `json:"ended,omitempty"`
}

type rule struct {
	Position int                    `json:"n"`
	Type     s3xml.NotificationType `json:"type,omitempty"`
	ID       string                 `json:"id,omitempty"`
	ARN      string                 `json:"arn"`
	Events   []string               `json:"events"`
	Prefix   string                 `json:"prefix,omitempty"`
	Suffix   string                 `json:"suffix,omitempty"`
}

// settingsOf decodes the settings of a subscriber. It returns the zero value for a subscriber of replication, and for settings that
// this release cannot read.
func settingsOf(sub *tablet.Subscriber) settings {
	var s settings
	if sub.IsReplica || json.Unmarshal(sub.Settings, &s) != nil || s.Format != formatVersion {
		return settings{}
	}
	return s
}

// applyTo stores the settings in a subscriber, with the filters that follow from them.
func (s settings) applyTo(sub *tablet.Subscriber) {
	s.Format = formatVersion
	sub.Settings, _ = json.Marshal(s) // strings and integers always have an encoding
	sub.Filters = nil
	for _, r := range s.Rules {
		if kinds := r.kinds(s.Form); kinds != 0 {
			sub.Filters = append(sub.Filters, r.filters(s.Form, kinds)...)
		}
	}
}

func (r *rule) selects(name message.Name, form target.Form) bool {
	return slices.ContainsFunc(r.Events, func(pattern string) bool { return message.Matches(pattern, name, form) })
}

func (r *rule) kinds(form target.Form) (kinds tablet.ChangeKind) {
	for kind, name := range names {
		if r.selects(name, form) {
			kinds |= kind
		}
	}
	return kinds
}

// filters returns the filters for a rule. Amazon wants special characters in a prefix or suffix escaped as in its messages, but many
// users write them as they are. So a rule in Amazon's form gets a filter for each reading.
func (r *rule) filters(form target.Form, kinds tablet.ChangeKind) []tablet.Filter {
	plain := tablet.Filter{Kinds: kinds, Prefix: r.Prefix, Suffix: r.Suffix, HasWildcards: strings.Contains(r.Prefix+r.Suffix, "*")}
	if form == target.MinIO { // its messages have no id of a rule
		return []tablet.Filter{plain}
	}
	plain.ID = r.ID
	decoded := plain
	decoded.Prefix, decoded.Suffix = unescape(r.Prefix), unescape(r.Suffix)
	return slices.Compact([]tablet.Filter{plain, decoded})
}

func unescape(text string) string {
	if plain, err := url.QueryUnescape(text); err == nil {
		return plain
	}
	return text
}

// Document returns the rules that subscribers have, in the order in which they were put.
func Document(subs []tablet.Subscriber) (n s3xml.Notification) {
	var all []rule
	for i := range subs {
		all = append(all, settingsOf(&subs[i]).Rules...)
	}
	slices.SortStableFunc(all, func(a, b rule) int { return cmp.Compare(a.Position, b.Position) })
	for _, r := range all {
		n.Rules = append(n.Rules, s3xml.NotificationRule{Type: r.Type, ID: r.ID, ARN: r.ARN, Events: r.Events, Prefix: r.Prefix, Suffix: r.Suffix})
	}
	return n
}

// IsDraining reports whether a subscriber has lost its last rule, and only waits for the delivery of its events.
func IsDraining(sub *tablet.Subscriber) bool { return settingsOf(sub).Ended != 0 }

// FormOf returns the message form that the target of a subscriber had last, or "" if that is unknown.
func FormOf(sub *tablet.Subscriber) target.Form { return settingsOf(sub).Form }

// HasTargetSettings reports whether a subscriber has its target's message form and backlog limit. A subscriber without rules needs
// neither.
func HasTargetSettings(sub *tablet.Subscriber, t target.Target) bool {
	s := settingsOf(sub)
	return len(s.Rules) == 0 || s.Form == t.Form && sub.MaxRows == t.Number(target.MaxBacklog)
}

// CopyTargetSettings gives a subscriber its target's message form and backlog limit. The rules and the waiting events stay.
func CopyTargetSettings(sub *tablet.Subscriber, t target.Target) {
	if HasTargetSettings(sub, t) {
		return
	}
	s := settingsOf(sub)
	s.Form = t.Form
	s.applyTo(sub)
	setBacklogLimit(sub, t)
}

func setBacklogLimit(sub *tablet.Subscriber, t target.Target) {
	sub.MaxRows = t.Number(target.MaxBacklog)
	sub.MaxBytes = max(tablet.DefaultMaxChangeBytes, sub.MaxRows*rowBytes)
}

// ReadRule selects events of reads. Tablets do not record reads, so the gateway matches these rules itself.
type ReadRule struct {
	ID      string
	names   []message.Name
	filters []tablet.Filter
}

// ReadRules returns the rules of a subscriber that ask for events of reads.
func ReadRules(sub *tablet.Subscriber) (list []ReadRule) {
	s := settingsOf(sub)
	for _, r := range s.Rules {
		selected := slices.DeleteFunc(slices.Clone(message.Reads), func(n message.Name) bool { return !r.selects(n, s.Form) })
		if len(selected) > 0 {
			list = append(list, ReadRule{ID: r.ID, names: selected, filters: r.filters(s.Form, tablet.AllChanges)})
		}
	}
	return list
}

// Matches reports whether the rule selects an event.
func (r *ReadRule) Matches(e *message.Event) bool {
	return slices.Contains(r.names, e.Name) && slices.ContainsFunc(r.filters, func(f tablet.Filter) bool { return f.Matches(tablet.ChangePut, e.Key) })
}
