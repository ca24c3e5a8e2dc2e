package s3xml

import (
	"errors"
	"io"
	"slices"

	"catena/s3api/s3err"
)

// MaxReplicationRules is the most rules that a bucket can have.
const MaxReplicationRules = 100

const maxReplication = 1 << 20

// Switch is the status of an option. It is empty if the document omits the option.
type Switch string

// The values of a Switch.
const (
	SwitchOn  Switch = "Enabled"
	SwitchOff Switch = "Disabled"
)

// Replication is a ReplicationConfiguration document.
type Replication struct {
	Role  string
	Rules []ReplicationRule
}

// ReplicationRule copies some objects to the bucket with an ARN.
type ReplicationRule struct {
	ID         string
	Priority   *int64
	IsDisabled bool

	Prefix string
	Tags   []Tag
	// HasAnd is set if the filter is written with the element And.
	HasAnd bool

	Destination, StorageClass string
	// Markers and Deletes select delete markers, and permanent deletions. Only MinIO has the latter.
	Markers, Deletes Switch
	// Existing and KMSObjects are never SwitchOff. ReplicaChanges has no effect, because replicas are read-only.
	Existing, KMSObjects, ReplicaChanges Switch
}

// DecodeReplication decodes the body of PutBucketReplication, and refuses the options that replication lacks. It does not check
// ARNs. Errors are those of DecodeNotification.
func DecodeReplication(r io.Reader) (Replication, error) {
	var x Replication
	limited := &io.LimitedReader{R: r, N: maxReplication + 1}
	err := document(limited, "ReplicationConfiguration", group(
		optional("Role", trimmed(&x.Role)),
		list("Rule", 1, MaxReplicationRules, &x.Rules, replicationRule),
	))
	switch {
	case limited.N == 0:
		return Replication{}, s3err.NewMessage(s3err.MaxMessageLengthExceeded, "A replication configuration can have at most 1 MiB.")
	case err != nil:
		return Replication{}, err
	}
	return x, nil
}

// replicationRule converts the older form without a Filter. MinIO's clients do not know its Prefix, and would write the rule back without it.
func replicationRule(r *ReplicationRule) reader {
	var status string
	var oldPrefix *string
	hasFilter := false
	return group(
		optional("ID", verbatim(&r.ID)),
		optional("Priority", allocated(&r.Priority, func(n *int64) reader { return integer(n, 32) })),
		required("Status", oneOf(&status, string(SwitchOn), string(SwitchOff))),
		optional("Prefix", allocated(&oldPrefix, verbatim)),
		optional("Filter", replicationFilter(r).then(func() error { hasFilter = true; return nil })),
		required("Destination", replicationDestination(r)),
		optional("DeleteMarkerReplication", option(&r.Markers)),
		optional("DeleteReplication", option(&r.Deletes)),
		alwaysOn("ExistingObjectReplication", &r.Existing,
			"existing objects are always copied. Omit ExistingObjectReplication or enable it; with mc, add existing-objects to --replicate"),
		optional("SourceSelectionCriteria", group(
			alwaysOn("SseKmsEncryptedObjects", &r.KMSObjects, "objects with SSE-KMS are always copied. Omit SseKmsEncryptedObjects or enable it"),
			optional("ReplicaModifications", option(&r.ReplicaChanges)),
		)),
	).then(func() error {
		r.IsDisabled = status == string(SwitchOff)
		if hasFilter && oldPrefix != nil {
			return errors.New("a rule cannot have both a Prefix and a Filter")
		}
		if oldPrefix != nil {
			r.Prefix = *oldPrefix
		}
		if !hasFilter && r.Markers == "" { // as at Amazon
			r.Markers = SwitchOn
		}
		return nil
	})
}

// replicationFilter skips empty elements, because MinIO's SDK sends all of them.
func replicationFilter(r *ReplicationRule) reader {
	var andPrefix string
	var single, andTags []Tag
	filterTag := func(t *Tag) reader {
		return group(optional("Key", verbatim(&t.Key)), optional("Value", verbatim(&t.Value)))
	}
	not := unsupported("Not", "a filter cannot exclude objects with Not")
	return group(
		optional("Prefix", verbatim(&r.Prefix)),
		list("Tag", 0, 1, &single, filterTag),
		optional("And", group(optional("Prefix", verbatim(&andPrefix)), list("Tag", 0, MaxTags, &andTags, filterTag), not)),
		not,
	).then(func() error {
		isBlank := func(t Tag) bool { return t == Tag{} }
		single, andTags = slices.DeleteFunc(single, isBlank), slices.DeleteFunc(andTags, isBlank)
		hasPrefix, hasTag := r.Prefix != "", len(single) > 0
		r.HasAnd = andPrefix != "" || len(andTags) > 0
		if hasPrefix && hasTag || r.HasAnd && (hasPrefix || hasTag) {
			return errors.New("a filter can have only one of Prefix, Tag and And")
		}
		r.Prefix += andPrefix
		r.Tags = slices.Concat(r.Tags, single, andTags)
		for i, t := range r.Tags {
			if t.Key == "" || slices.ContainsFunc(r.Tags[:i], func(earlier Tag) bool { return earlier.Key == t.Key }) {
				return errors.New("each tag of a filter needs a key of its own")
			}
		}
		return nil
	})
}

func replicationDestination(r *ReplicationRule) reader {
	const owner = "the keys of the target decide who owns the copies"
	return group(
		required("Bucket", trimmed(&r.Destination)),
		optional("StorageClass", trimmed(&r.StorageClass)),
		unsupported("Account", "Account is not supported: "+owner),
		unsupported("AccessControlTranslation", "AccessControlTranslation is not supported: "+owner),
		unsupported("EncryptionConfiguration", "EncryptionConfiguration is not supported: the target chooses the key of the copies"),
		alwaysOff("ReplicationTime", "Time", "ReplicationTime is not supported: no time is promised, and `catena replicate status` shows the lag"),
		alwaysOff("Metrics", "EventThreshold", "Metrics is not supported: each target has metrics for Prometheus, and sends no events"),
	)
}

// option reads an element with a Status. MinIO's SDK sends an empty one for an option that a rule lacks.
func option(dst *Switch, others ...child) reader {
	return group(append(others, optional("Status", oneOf((*string)(dst), string(SwitchOn), string(SwitchOff), "")))...)
}

func alwaysOn(name string, dst *Switch, reason string) child {
	return optional(name, option(dst).then(func() error { return refuseIf(*dst == SwitchOff, reason) }))
}

// alwaysOff describes an option whose child threshold has a number of minutes.
func alwaysOff(name, threshold, reason string) child {
	var status Switch
	minutes := optional(threshold, group(optional("Minutes", ignored())))
	return optional(name, option(&status, minutes).then(func() error { return refuseIf(status == SwitchOn, reason) }))
}

func unsupported(name, reason string) child {
	return optional(name, func(s *scanner) error { return s.refuse(refuseIf(true, reason)) })
}

func refuseIf(isRefused bool, reason string) error {
	if isRefused {
		return s3err.NewMessage(s3err.InvalidArgument, reason)
	}
	return nil
}

// AppendXML appends the ReplicationConfiguration document.
func (x Replication) AppendXML(dst []byte) []byte {
	d := begin(dst, "ReplicationConfiguration")
	d.text("Role", x.Role)
	for i := range x.Rules {
		d.replicationRule(&x.Rules[i])
	}
	return d.end("ReplicationConfiguration")
}

func (d *doc) replicationRule(r *ReplicationRule) {
	d.open("Rule")
	d.opt("ID", r.ID)
	if r.Priority != nil {
		d.num("Priority", *r.Priority)
	}
	status := SwitchOn
	if r.IsDisabled {
		status = SwitchOff
	}
	d.text("Status", string(status))
	d.replicationFilter(r)
	d.open("Destination")
	d.text("Bucket", r.Destination)
	d.opt("StorageClass", r.StorageClass)
	d.close("Destination")
	d.option("DeleteMarkerReplication", r.Markers)
	d.option("DeleteReplication", r.Deletes)
	d.option("ExistingObjectReplication", r.Existing)
	if r.KMSObjects != "" || r.ReplicaChanges != "" {
		d.open("SourceSelectionCriteria")
		d.option("SseKmsEncryptedObjects", r.KMSObjects)
		d.option("ReplicaModifications", r.ReplicaChanges)
		d.close("SourceSelectionCriteria")
	}
	d.close("Rule")
}

func (d *doc) replicationFilter(r *ReplicationRule) {
	d.open("Filter")
	if r.HasAnd {
		d.open("And")
	}
	d.opt("Prefix", r.Prefix)
	for _, t := range r.Tags {
		d.open("Tag")
		d.text("Key", t.Key)
		d.text("Value", t.Value)
		d.close("Tag")
	}
	if r.HasAnd {
		d.close("And")
	}
	d.close("Filter")
}

func (d *doc) option(name string, status Switch) {
	if status != "" {
		d.open(name)
		d.text("Status", string(status))
		d.close(name)
	}
}
