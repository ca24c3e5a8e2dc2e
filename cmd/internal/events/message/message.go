package message

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
)

const timeLayout = "2006-01-02T15:04:05.000Z"

// Event is something that has happened to an object. Fields that do not apply are empty.
type Event struct {
	Name Name
	Time time.Time
	// Owner is the canonical id of the bucket's account.
	Bucket, Owner string
	// ETag has no quotes.
	Key, VersionID, ETag, ContentType string
	Size                              int64
	// Metadata has headers of the object by their full names, such as X-Amz-Meta-Color.
	Metadata map[string]string
	// Sequencer orders the events of one key. It has hex digits of a fixed width.
	Sequencer string
	RuleID    string
	// The following fields describe the request.
	Principal, SourceIP, RequestID, UserAgent, Range, Endpoint string
}

// IsRead reports whether the event is one of Reads.
func (n Name) IsRead() bool { return slices.Contains(Reads, n) }

// Site has the facts about the cluster that each message repeats.
type Site struct {
	Region, DeploymentID, Endpoint string
}

// Encode returns the message of an event.
func (s Site) Encode(form target.Form, e *Event) sink.Message {
	m := sink.Message{
		ID:     hashID(e.Bucket, e.Key, e.Sequencer, string(e.Name), e.VersionID, e.RuleID, e.RequestID),
		Bucket: e.Bucket, Key: e.Key, Event: e.Name.In(form), Time: e.Time, IsRemoval: e.Name == Delete || e.Name == ExpirationDelete,
	}
	if !e.Name.IsRead() {
		m.Sequencer = e.Sequencer
	}
	var head, record []byte
	if form == target.MinIO {
		r := s.minioRecord(e)
		r.Request.SourceIP = cmp.Or(e.SourceIP, "127.0.0.1") // the server has caused the event, and this form has no name for it
		head, record = minioHead(e), marshal(r)
	} else {
		head, record = []byte(`{"Records":[`), marshal(s.amazonRecord(e))
	}
	m.Body = slices.Concat(head, record, []byte("]}"))
	m.Record = m.Body[len(head):][:len(record):len(record)]
	return m
}

// Test returns the message that Amazon sends when a rule names a target.
func (s Site) Test(bucket, requestID string, now time.Time) sink.Message {
	const event = "s3:TestEvent"
	body := marshal(struct {
		Service, Event, Time, Bucket string
		RequestID                    string `json:"RequestId"`
		HostID                       string `json:"HostId"`
	}{"Amazon S3", event, now.UTC().Format(timeLayout), bucket, requestID, s.DeploymentID})
	return sink.Message{ID: hashID(string(body)), Bucket: bucket, Event: event, Time: now, IsTest: true, Body: body}
}

func hashID(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:16])
}

// marshal is for values with only strings and integers, which always have an encoding.
func marshal(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

type identity struct {
	PrincipalID string `json:"principalId"`
}

type bucket struct {
	Name  string   `json:"name"`
	Owner identity `json:"ownerIdentity"`
	ARN   string   `json:"arn"`
}

func newBucket(name, owner string) bucket {
	return bucket{Name: name, Owner: identity{owner}, ARN: "arn:aws:s3:::" + name}
}

// header has the fields that begin a record in both forms.
type header struct {
	Version string   `json:"eventVersion"`
	Source  string   `json:"eventSource"`
	Region  string   `json:"awsRegion"`
	Time    string   `json:"eventTime"`
	Name    string   `json:"eventName"`
	User    identity `json:"userIdentity"`
}

// subject is the field s3 of a record.
type subject[Object any] struct {
	SchemaVersion string `json:"s3SchemaVersion"`
	RuleID        string `json:"configurationId"`
	Bucket        bucket `json:"bucket"`
	Object        Object `json:"object"`
}
