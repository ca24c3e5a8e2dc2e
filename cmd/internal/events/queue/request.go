package queue

import (
	"time"

	"catena/cmd/internal/events/queue/sqs"
)

// ownerRequest is what a gateway asks of the gateway that owns a queue, for a consumer's call that it has authorized. Requests and
// replies travel as JSON between releases, so the names of their fields must stay.
type ownerRequest struct {
	Queue queueID
	// Verb is the action. It is empty in a probe, which only tests whether the owner answers.
	Verb verb
	// Limit, Visibility and Wait are the parameters of a receive.
	Limit            int
	Visibility, Wait time.Duration
	// Items are the messages to delete or to hide.
	Items []messageRef
}

// queueID names a queue. It includes the account, because an operator can give the name to another one.
type queueID struct{ Account, Name string }

type verb string

const (
	verbReceive verb = "receive"
	verbDelete  verb = "delete"
	verbHide    verb = "hide" // changes the visibility
	verbCount   verb = "count"
)

// messageRef names a message to delete or to hide.
type messageRef struct {
	Receipt    receipt
	Visibility time.Duration
	// IsUnsent is set if the consumer did not get the message, so that the receive does not count.
	IsUnsent bool
}

// ownerReply is the result of an ownerRequest.
type ownerReply struct {
	Deliveries []delivery
	// Refusals has the items that had no effect, by index.
	Refusals        map[int]refusal
	Visible, Hidden int64
	// Failure is set if the owner could not read or remove rows. Another owner would not do better.
	Failure string
}

// delivery is a message that a consumer gets. Its times are in milliseconds.
type delivery struct {
	Receipt             receipt
	Body                string
	Sent, FirstReceived int64
	Receives            int
}

// refusal is why the visibility of a message was not changed. It is empty if there is no reason.
type refusal string

const (
	refusedNotInFlight refusal = "not-in-flight"
	refusedTooLong     refusal = "too-long"
)

func (r refusal) err() error {
	switch r {
	case "":
		return nil
	case refusedTooLong:
		return sqs.Errorf(sqs.InvalidParameterValue, "The VisibilityTimeout would hide the message for more than 12 hours after it was received.")
	}
	return sqs.Errorf(sqs.MessageNotInflight, "The message was deleted or received again, or a gateway has restarted. A delete with this handle still works.")
}
