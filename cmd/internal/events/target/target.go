package target

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/base/input"
)

// Kind is the protocol of a target.
type Kind string

// The kinds of target. Consumers read a Queue from Catena, and Catena connects to the others.
const (
	Webhook Kind = "webhook"
	Kafka   Kind = "kafka"
	AMQP    Kind = "amqp"
	NATS    Kind = "nats"
	Redis   Kind = "redis"
	Queue   Kind = "queue"
)

// Kinds lists all kinds. It is read-only.
var Kinds = []Kind{Webhook, Kafka, AMQP, NATS, Redis, Queue}

// ParseKind returns the kind with a name, in any case.
func ParseKind(name string) (Kind, error) {
	kind := Kind(strings.ToLower(name))
	if !slices.Contains(Kinds, kind) {
		return "", &InvalidError{Reason: fmt.Sprintf("%.40q is not a supported kind of target: use webhook, kafka, amqp, nats, redis or queue", name)}
	}
	return kind, nil
}

// Form is the layout of the messages that a target gets: that of Amazon S3, or that of MinIO.
type Form string

// The forms of messages.
const (
	Amazon Form = "amazon"
	MinIO  Form = "minio"
)

// ID identifies a target, as NAME:kind. A name alone does not, because MinIO's set-ups use one name for several kinds.
type ID string

// NewID returns the ID of a target.
func NewID(name string, kind Kind) ID { return ID(name + ":" + string(kind)) }

// Name returns the target's name.
func (id ID) Name() string {
	name, _, _ := strings.Cut(string(id), ":")
	return name
}

// Kind returns the target's kind.
func (id ID) Kind() Kind {
	_, kind, _ := strings.Cut(string(id), ":")
	return Kind(kind)
}

// AllAccounts in Target.Accounts opens a target to every account.
const AllAccounts = "*"

// Target is a destination of events. Its Options contain secrets, so only the result of Redacted may be shown.
type Target struct {
	Name string `json:"name"`
	Kind Kind   `json:"kind"`
	Form Form   `json:"form"`
	// Accounts has the accounts whose buckets may send to the target. If it is empty, only those of the first account may.
	Accounts []string          `json:"accounts,omitempty"`
	Options  map[string]string `json:"options,omitempty"`
	// Created is set when the target is first stored. Normalize and Equal ignore it.
	Created time.Time `json:"created,omitzero"`
	// GatewayCAs has the CAs in PEM that this gateway trusts for all targets. It is set only for opening a sink, and never stored.
	GatewayCAs []byte `json:"-"`
}

// ID returns the target's ID.
func (t Target) ID() ID { return NewID(t.Name, t.Kind) }

// String returns the ID, so that a target in a log line or an error reveals no secret.
func (t Target) String() string { return string(t.ID()) }

// ARN returns the name for the target in rules, in the spelling of its form. Rules accept both spellings.
func (t Target) ARN(region, account string) string {
	if t.Form == MinIO {
		return t.MinIOARN(region)
	}
	return "arn:aws:sqs:" + region + ":" + account + ":" + t.Name
}

// MinIOARN returns the ARN in MinIO's spelling.
func (t Target) MinIOARN(region string) string {
	return "arn:minio:sqs:" + region + ":" + string(t.ID())
}

// Text returns the value of an option, or its default. Like the other getters, it needs a normalized target.
func (t Target) Text(option string) string {
	if value := t.Options[option]; value != "" {
		return value
	}
	o, _ := find(t.Kind, option)
	return o.Default
}

// Bool returns the value of an option of type Bool.
func (t Target) Bool(option string) bool { return t.Text(option) == "on" }

// Number returns the value of an option of type Number, or 0.
func (t Target) Number(option string) int64 {
	n, _ := strconv.ParseInt(t.Text(option), 10, 64) // Normalize has checked it
	return n
}

// Duration returns the value of an option of type Duration, or 0.
func (t Target) Duration(option string) time.Duration {
	d, _ := input.ParseDuration(t.Text(option)) // Normalize has checked it
	return d
}

// List returns the items of an option of type Addresses.
func (t Target) List(option string) []string { return splitList(t.Text(option)) }

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}
