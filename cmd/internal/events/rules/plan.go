package rules

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"catena/chain/tablet"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/target"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// This file validates a bucket's new notification rules, and turns them into the bucket's subscribers, one for each target.

const (
	maxID     = 255
	maxARN    = 512
	maxFilter = 1024
)

// Change is a request to replace the rules of a bucket.
type Change struct {
	Document s3xml.Notification
	// Targets has only the targets to which the bucket may send, so that no error reveals whether another one exists.
	Targets []target.Target
	// AllowsFanOut accepts overlapping rules for different targets, which Amazon refuses.
	AllowsFanOut bool
	// Nonce is a random number other than 0. It is stored in the subscribers that lose their last rule.
	Nonce uint64
}

// resolvedRule is a rule with the target that its ARN names.
type resolvedRule struct {
	rule
	to target.ID
	// isOld is set if the bucket has this rule already.
	isOld bool
}

// Apply returns the subscribers that a bucket has after the change, and the targets that had no rule before. A target keeps its
// subscriber, and with it the events that wait. The subscribers of replication are left alone. The error is an *s3err.Error.
func (c Change) Apply(old []tablet.Subscriber) (subs []tablet.Subscriber, added []target.Target, err error) {
	all, err := c.resolve(old)
	if err != nil {
		return nil, nil, err
	}
	if err := c.checkPairs(all); err != nil {
		return nil, nil, err
	}
	subs = slices.Clone(old)
	for _, b := range all {
		if !slices.ContainsFunc(subs, func(s tablet.Subscriber) bool { return !s.IsReplica && s.Name == string(b.to) }) {
			subs = append(subs, tablet.Subscriber{Name: string(b.to)})
		}
	}
	for i := range subs {
		if subs[i].IsReplica {
			continue
		}
		hadRules := len(settingsOf(&subs[i]).Rules) > 0
		c.update(&subs[i], all)
		if t, ok := c.target(target.ID(subs[i].Name)); ok && !hadRules && !IsDraining(&subs[i]) {
			added = append(added, t)
		}
	}
	return subs, added, nil
}

func (c Change) target(id target.ID) (target.Target, bool) {
	i := slices.IndexFunc(c.Targets, func(t target.Target) bool { return t.ID() == id })
	if i < 0 {
		return target.Target{}, false
	}
	return c.Targets[i], true
}

// update replaces the rules of a subscriber with those in all that name its target.
func (c Change) update(sub *tablet.Subscriber, all []resolvedRule) {
	s := settingsOf(sub)
	s.Rules = nil
	for _, b := range all {
		if b.to == target.ID(sub.Name) {
			s.Rules = append(s.Rules, b.rule)
		}
	}
	if len(s.Rules) > 0 {
		s.Ended = 0
	} else if s.Ended == 0 {
		s.Ended = c.Nonce
	}
	if t, ok := c.target(target.ID(sub.Name)); ok && len(s.Rules) > 0 {
		s.Form = t.Form
		setBacklogLimit(sub, t)
	}
	s.applyTo(sub)
}

// resolve validates each rule, and finds its target. An ARN that the bucket already uses keeps its target, even if this gateway lacks
// that target. Otherwise a client that reads, edits and writes the document could change no other rule.
func (c Change) resolve(old []tablet.Subscriber) (all []resolvedRule, _ error) {
	if len(c.Document.Rules) > s3xml.MaxNotificationRules {
		return nil, s3err.NewMessage(s3err.InvalidArgument, fmt.Sprintf("A bucket can have at most %d notification rules.", s3xml.MaxNotificationRules))
	}
	inUse, oldRules := map[string]target.ID{}, map[string]bool{}
	for i := range old {
		for _, r := range settingsOf(&old[i]).Rules {
			inUse[r.ARN], oldRules[r.digest()] = target.ID(old[i].Name), true
		}
	}
	for i, r := range c.Document.Rules {
		b := resolvedRule{rule: rule{Position: i, Type: r.Type, ID: r.ID, ARN: r.ARN, Events: r.Events, Prefix: r.Prefix, Suffix: r.Suffix}}
		if err := b.check(); err != nil {
			return nil, err
		}
		var ok bool
		if b.to, ok = inUse[r.ARN]; !ok {
			b.to, ok = Resolve(r.ARN, c.Targets)
		}
		if !ok {
			return nil, s3err.InvalidArg("ARN", r.ARN, "A specified destination ARN does not exist or is not well-formed, or the bucket's account may not "+
				"send to it. An operator adds targets with `catena events add`, and `catena events list` prints their ARNs.")
		}
		b.isOld = oldRules[b.digest()]
		if b.ID == "" && isAmazonARN(b.ARN) { // as at Amazon; MinIO leaves it empty
			b.ID = b.digest()
		}
		all = append(all, b)
	}
	return all, nil
}

// digest identifies what a rule does.
func (r *rule) digest() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", slices.Concat([]string{r.ARN, r.Prefix, r.Suffix}, r.Events)))
	return hex.EncodeToString(sum[:8])
}

func (r *rule) check() error {
	switch {
	case len(r.ARN) > maxARN:
		return s3err.InvalidArg("ARN", r.ARN[:maxARN], "The ARN is not well formed.")
	case len(r.ID) > maxID:
		return s3err.NewMessage(s3err.InvalidArgument, fmt.Sprintf("The Id of a rule can have at most %d bytes.", maxID))
	case len(r.Prefix) > maxFilter || len(r.Suffix) > maxFilter:
		return s3err.NewMessage(s3err.InvalidArgument, fmt.Sprintf("The value of a filter rule can have at most %d bytes.", maxFilter))
	case !utf8.ValidString(r.ID + " " + r.ARN + " " + r.Prefix + " " + r.Suffix):
		return s3err.NewMessage(s3err.InvalidArgument, "A rule must be valid UTF-8.")
	case len(r.Events) == 0:
		return s3err.NewMessage(s3err.InvalidArgument, "A rule needs at least one event.")
	}
	for _, event := range r.Events {
		if !message.IsKnown(event) {
			return s3err.InvalidArg("Event", fmt.Sprintf("%.100s", event), "The event is not supported for notifications.")
		}
	}
	return nil
}

// checkPairs refuses rules that conflict with each other. It refuses overlaps only between rules with Amazon's ARNs, because MinIO
// accepts them. A repeated rule gets MinIO's message, for which `mc event add --ignore-existing` searches.
func (c Change) checkPairs(all []resolvedRule) error {
	for i, a := range all {
		for _, b := range all[:i] {
			mayOverlap := !isAmazonARN(a.ARN) || !isAmazonARN(b.ARN) || a.to != b.to && (c.AllowsFanOut || a.isOld && b.isOld)
			if !mayOverlap && a.overlaps(&b.rule) {
				return s3err.NewMessage(s3err.InvalidArgument, "Configuration is ambiguously defined. Cannot have overlapping suffixes in two rules "+
					"if the prefixes are overlapping for the same event type. To send an event to several targets, spell their ARNs arn:minio:sqs::NAME:KIND.")
			}
			if a.ID == b.ID && a.digest() == b.digest() {
				return s3err.NewMessage(s3err.InvalidArgument, "An object key name filtering rule defined with overlapping prefixes, overlapping suffixes, "+
					"or overlapping combinations of prefixes and suffixes for the same event types.")
			}
			if a.ID != "" && a.ID == b.ID {
				return s3err.InvalidArg("Id", a.ID, "Same ID used for multiple configurations. IDs must be unique.")
			}
		}
	}
	return nil
}

func (r *rule) overlaps(other *rule) bool {
	if !strings.HasPrefix(r.Prefix, other.Prefix) && !strings.HasPrefix(other.Prefix, r.Prefix) {
		return false
	}
	if !strings.HasSuffix(r.Suffix, other.Suffix) && !strings.HasSuffix(other.Suffix, r.Suffix) {
		return false
	}
	return slices.ContainsFunc(slices.Concat(message.Writes, message.Reads), func(n message.Name) bool {
		return r.selects(n, target.Amazon) && other.selects(n, target.Amazon)
	})
}
