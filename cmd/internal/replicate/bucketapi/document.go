package bucketapi

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"catena/cmd/internal/replicate/rule"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// This file converts between S3's ReplicationConfiguration and the rules of package rule. A client's document has the rules for all
// targets of a bucket, but each replication stores only its own. So a document is divided by target when it is written, and joined
// when it is read.

const (
	amazonARN = "arn:aws:s3:::"
	minioARN  = "arn:minio:replication:"
	// maxDocument bounds the document of one target. Its record has the rules too, and each gateway reads it every second.
	maxDocument = 64 << 10
)

// targetRules is the part of a document that goes to one target. positions has the index of each rule in the whole document.
type targetRules struct {
	doc       s3xml.Replication
	positions []int
}

// rules converts the part to the rules that decide what is copied.
func (s *targetRules) rules() (rules rule.Rules) {
	for _, x := range s.doc.Rules {
		r := rule.Rule{
			ID: x.ID, IsDisabled: x.IsDisabled, Prefix: x.Prefix, StorageClass: x.StorageClass,
			SkipMarkers: x.Markers != s3xml.SwitchOn, Deletes: x.Deletes == s3xml.SwitchOn,
		}
		if x.Priority != nil {
			r.Priority = int(*x.Priority)
		}
		if len(x.Tags) > 0 {
			r.Tags = map[string]string{}
		}
		for _, t := range x.Tags {
			r.Tags[t.Key] = t.Value
		}
		rules = append(rules, r)
	}
	return rules
}

// clientDocument returns the part in its stored form, or nil if it has no rules.
func (s *targetRules) clientDocument() *rule.ClientDocument {
	if len(s.doc.Rules) == 0 {
		return nil
	}
	return &rule.ClientDocument{Document: string(s.doc.AppendXML(nil)), Positions: s.positions}
}

func invalid(format string, args ...any) error {
	return s3err.NewMessage(s3err.InvalidArgument, fmt.Sprintf(format, args...))
}

// isNamed reports whether an ARN fits a target. The region in MinIO's form does not matter.
func isNamed(r *rule.Replication, arn string) bool {
	return arn == amazonARN+r.Target.Bucket || strings.HasPrefix(arn, minioARN) && strings.HasSuffix(arn, ":"+r.ID+":"+r.Target.Bucket)
}

// resolve returns the index of the target with an ARN.
func resolve(targets []rule.Replication, arn string) (int, error) {
	found := -1
	var known []string
	for i := range targets {
		known = append(known, targets[i].ARN())
		if !isNamed(&targets[i], arn) {
			continue
		}
		if found >= 0 {
			return 0, invalid("Several targets fit %s. Name one of them: %s or %s.", arn, known[found], known[i])
		}
		found = i
	}
	if found < 0 {
		return 0, invalid("The destination %.200q is not a target of this bucket, which has: %s. "+
			"An operator adds one with `catena replicate add` or `mc replicate add`.", arn, cmp.Or(strings.Join(known, ", "), "none"))
	}
	return found, nil
}

// divide validates a document, and returns the part of each target. Rules without an id get one.
func divide(x s3xml.Replication, targets []rule.Replication) ([]targetRules, error) {
	ids := names{}
	for _, r := range x.Rules {
		if r.ID != "" && ids[r.ID] {
			return nil, invalid("Two rules have the id %.255q.", r.ID)
		}
		ids[r.ID] = true
	}
	byTarget := make([]targetRules, len(targets))
	for position, r := range x.Rules {
		arn := r.Destination
		if strings.HasPrefix(x.Role, minioARN) && strings.HasPrefix(arn, amazonARN) && strings.HasSuffix(x.Role, ":"+arn[len(amazonARN):]) {
			arn = x.Role // MinIO's older form
		}
		i, err := resolve(targets, arn)
		if err != nil {
			return nil, err
		}
		if targets[i].Target.IsCatena && cmp.Or(r.StorageClass, "STANDARD") != "STANDARD" {
			return nil, invalid("StorageClass is not supported for this target: a Catena stores the copies in the default class of its bucket.")
		}
		if r.ID == "" {
			r.ID = ids.add("rule")
		}
		s := &byTarget[i]
		s.doc.Role, s.doc.Rules, s.positions = x.Role, append(s.doc.Rules, r), append(s.positions, position)
	}
	for i := range byTarget {
		if err := byTarget[i].rules().Check(); err != nil {
			return nil, invalid("The rules for %s are invalid: %v.", targets[i].ARN(), err)
		}
		if len(byTarget[i].doc.AppendXML(nil)) > maxDocument {
			return nil, invalid("The rules for one target can have at most %d KiB.", maxDocument>>10)
		}
	}
	return byTarget, nil
}

// names is a set of the ids of rules.
type names map[string]bool

// add returns a new id that begins with stem.
func (n names) add(stem string) string {
	for i := 1; ; i++ {
		if id := fmt.Sprint(stem, "-", i); !n[id] {
			n[id] = true
			return id
		}
	}
}

// rulesFromClient returns what a client has written for a target, unless its rules have changed since.
func rulesFromClient(r *rule.Replication) (s targetRules, ok bool) {
	if r.ClientDocument == nil {
		return targetRules{}, false
	}
	doc, err := s3xml.DecodeReplication(strings.NewReader(r.ClientDocument.Document))
	s = targetRules{doc: doc, positions: r.ClientDocument.Positions}
	if err != nil || len(s.positions) != len(doc.Rules) || !reflect.DeepEqual(s.rules(), r.Rules) {
		return targetRules{}, false
	}
	return s, true
}

// describe returns the part of each target. Rules that no client has written get ids and priorities that are unique in the bucket,
// as mc requires.
func describe(targets []rule.Replication) []targetRules {
	byTarget := make([]targetRules, len(targets))
	ids, highest := names{}, int64(0)
	for i := range targets {
		byTarget[i], _ = rulesFromClient(&targets[i])
		for _, r := range byTarget[i].doc.Rules {
			ids[r.ID] = true
			if r.Priority != nil {
				highest = max(highest, *r.Priority)
			}
		}
	}
	for i := range targets {
		s, t := &byTarget[i], &targets[i]
		if len(s.doc.Rules) > 0 {
			continue
		}
		highest += int64(len(t.Rules))
		winnersFirst := slices.SortedStableFunc(slices.Values(t.Rules), func(a, b rule.Rule) int { return cmp.Compare(b.Priority, a.Priority) })
		for rank, r := range winnersFirst {
			x := derive(t, r)
			x.Priority = new(highest - int64(rank))
			if x.ID == "" || ids[x.ID] {
				x.ID = ids.add(fmt.Sprintf("%.8s", t.ID))
			}
			ids[x.ID] = true
			s.doc.Rules, s.positions = append(s.doc.Rules, x), append(s.positions, s3xml.MaxReplicationRules)
		}
	}
	return byTarget
}

// derive returns a rule as mc would write it.
func derive(t *rule.Replication, r rule.Rule) s3xml.ReplicationRule {
	switches := map[bool]s3xml.Switch{true: s3xml.SwitchOn, false: s3xml.SwitchOff}
	x := s3xml.ReplicationRule{
		ID: r.ID, IsDisabled: r.IsDisabled, Prefix: r.Prefix, HasAnd: r.Prefix != "" || len(r.Tags) > 1, Destination: t.ARN(),
		Markers: switches[!r.SkipMarkers], Deletes: switches[r.Deletes], Existing: s3xml.SwitchOn,
	}
	if !t.Target.IsCatena {
		x.StorageClass = r.StorageClass
	}
	for _, key := range slices.Sorted(maps.Keys(r.Tags)) {
		x.Tags = append(x.Tags, s3xml.Tag{Key: key, Value: r.Tags[key]})
	}
	return x
}

// join is the inverse of divide.
func join(byTarget []targetRules) (x s3xml.Replication) {
	byPosition := map[int][]s3xml.ReplicationRule{}
	for _, s := range byTarget {
		x.Role = cmp.Or(x.Role, s.doc.Role)
		for i, position := range s.positions {
			byPosition[position] = append(byPosition[position], s.doc.Rules[i])
		}
	}
	for _, position := range slices.Sorted(maps.Keys(byPosition)) {
		x.Rules = append(x.Rules, byPosition[position]...)
	}
	return x
}
