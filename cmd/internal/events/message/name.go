package message

import (
	"cmp"
	"slices"
	"strings"

	"catena/cmd/internal/events/target"
)

// Name is the type of an event. It has Amazon's spelling if Amazon has the event.
type Name string

// The events of writes.
const (
	Put                     Name = "s3:ObjectCreated:Put"
	Post                    Name = "s3:ObjectCreated:Post"
	Copy                    Name = "s3:ObjectCreated:Copy"
	CompleteMultipartUpload Name = "s3:ObjectCreated:CompleteMultipartUpload"
	Delete                  Name = "s3:ObjectRemoved:Delete"
	DeleteMarkerCreated     Name = "s3:ObjectRemoved:DeleteMarkerCreated"
	ExpirationDelete        Name = "s3:LifecycleExpiration:Delete"
	ExpirationMarkerCreated Name = "s3:LifecycleExpiration:DeleteMarkerCreated"
	TaggingPut              Name = "s3:ObjectTagging:Put"
	TaggingDelete           Name = "s3:ObjectTagging:Delete"
	RetentionPut            Name = "s3:ObjectRetention:Put"
	LegalHoldPut            Name = "s3:ObjectLegalHold:Put"
	ACLPut                  Name = "s3:ObjectAcl:Put"
)

// The events of reads, which are sent best effort.
const (
	AccessedGet          Name = "s3:ObjectAccessed:Get"
	AccessedHead         Name = "s3:ObjectAccessed:Head"
	AccessedAttributes   Name = "s3:ObjectAccessed:Attributes"
	AccessedGetRetention Name = "s3:ObjectAccessed:GetRetention"
	AccessedGetLegalHold Name = "s3:ObjectAccessed:GetLegalHold"
)

// Writes and Reads list the events that Catena has. They are read-only.
var (
	Writes = []Name{
		Put, Post, Copy, CompleteMultipartUpload, Delete, DeleteMarkerCreated, ExpirationDelete, ExpirationMarkerCreated,
		TaggingPut, TaggingDelete, RetentionPut, LegalHoldPut, ACLPut,
	}
	Reads = []Name{AccessedGet, AccessedHead, AccessedAttributes, AccessedGetRetention, AccessedGetLegalHold}
)

// minioNames has the names that differ in MinIO's form.
var minioNames = map[Name]Name{
	ExpirationDelete:        Delete,
	ExpirationMarkerCreated: DeleteMarkerCreated,
	TaggingPut:              "s3:ObjectCreated:PutTagging",
	TaggingDelete:           "s3:ObjectCreated:DeleteTagging",
	RetentionPut:            "s3:ObjectCreated:PutRetention",
	LegalHoldPut:            "s3:ObjectCreated:PutLegalHold",
}

// In returns the event's name in Amazon's or MinIO's form of messages.
func (n Name) In(form target.Form) string {
	if form == target.MinIO {
		return string(cmp.Or(minioNames[n], n))
	}
	return string(n)
}

// Matches reports whether a pattern in a rule, such as s3:ObjectCreated:*, selects an event. The target's form of messages decides what
// a wildcard covers: MinIO counts changes of tags as creations, and expiry as removals, but Amazon does not. A name that only the other
// form has works too.
func Matches(pattern string, n Name, form target.Form) bool {
	if covers(pattern, string(n)) {
		return true
	}
	if form == target.MinIO {
		return covers(pattern, n.In(form))
	}
	return pattern == n.In(target.MinIO) && !slices.Contains(Writes, Name(pattern))
}

func covers(pattern, name string) bool {
	if family, ok := strings.CutSuffix(pattern, "*"); ok && strings.Count(family, ":") == 2 && strings.HasSuffix(family, ":") {
		return strings.HasPrefix(name, family)
	}
	return pattern == name
}

// isCreation reports whether the event is that of a new object or version.
func (n Name) isCreation() bool { return strings.HasPrefix(string(n), "s3:ObjectCreated:") }

// isRemovalOrMarker reports whether the event has no object to describe.
func (n Name) isRemovalOrMarker() bool {
	return n == Delete || n == DeleteMarkerCreated || n.isExpiration()
}

func (n Name) isExpiration() bool { return n == ExpirationDelete || n == ExpirationMarkerCreated }

// neverSent has the events of Amazon and MinIO that never happen in Catena. Rules may name them, because tools add them by default.
var neverSent = strings.Fields(`
	s3:ReducedRedundancyLostObject s3:LifecycleTransition s3:IntelligentTiering
	s3:ObjectRestore:Post s3:ObjectRestore:Completed s3:ObjectRestore:Delete
	s3:Replication:OperationFailedReplication s3:Replication:OperationNotTracked s3:Replication:OperationMissedThreshold
	s3:Replication:OperationReplicatedAfterThreshold s3:Replication:OperationCompletedReplication
	s3:ObjectRemoved:NoOP s3:ObjectRemoved:DeleteAllVersions s3:LifecycleDelMarkerExpiration:Delete
	s3:ObjectTransition:Complete s3:ObjectTransition:Failed s3:Scanner:ManyVersions s3:Scanner:LargeVersions s3:Scanner:BigPrefix
	s3:BucketCreated:* s3:BucketRemoved:*`)

// IsKnown reports whether a rule or a listener may ask for an event, or a family of events.
func IsKnown(pattern string) bool {
	isSelected := func(n Name) bool { return Matches(pattern, n, target.MinIO) }
	return slices.ContainsFunc(Writes, isSelected) || slices.ContainsFunc(Reads, isSelected) ||
		slices.ContainsFunc(neverSent, func(name string) bool { return covers(pattern, name) })
}
