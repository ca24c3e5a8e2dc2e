package s3xml

import (
	"errors"
	"io"
	"strings"

	"catena/s3api/s3err"
)

// MaxNotificationRules is the most rules that a bucket can have, as at Amazon.
const MaxNotificationRules = 100

const (
	maxNotification = 1 << 20
	maxRuleEvents   = 64
)

// Notification is a NotificationConfiguration document.
type Notification struct{ Rules []NotificationRule }

// NotificationType is the element of a rule. It has no effect on the messages.
type NotificationType uint8

// The types of rules. Their numbers are stored.
const (
	QueueRule NotificationType = iota
	TopicRule
	FunctionRule
)

// notificationElements has the names of a rule and of its ARN.
var notificationElements = map[NotificationType]struct{ rule, arn string }{
	QueueRule:    {"QueueConfiguration", "Queue"},
	TopicRule:    {"TopicConfiguration", "Topic"},
	FunctionRule: {"CloudFunctionConfiguration", "CloudFunction"},
}

// NotificationRule sends some events of some keys to the target with an ARN.
type NotificationRule struct {
	Type           NotificationType
	ID, ARN        string
	Events         []string
	Prefix, Suffix string
}

// DecodeNotification decodes the body of PutBucketNotificationConfiguration. It checks neither ARNs nor events.
// Errors are those of DecodeDelete, InvalidArgument and MaxMessageLengthExceeded.
func DecodeNotification(r io.Reader) (Notification, error) {
	var n Notification
	var hasEventBridge bool
	rules := func(t NotificationType) child {
		return list(notificationElements[t].rule, 0, MaxNotificationRules, &n.Rules, func(rule *NotificationRule) reader {
			rule.Type = t
			return notificationRule(rule)
		})
	}
	eventBridge := optional("EventBridgeConfiguration", ignored().then(func() error { hasEventBridge = true; return nil }))
	limited := &io.LimitedReader{R: r, N: maxNotification + 1}
	err := document(limited, "NotificationConfiguration", group(rules(QueueRule), rules(TopicRule), rules(FunctionRule), eventBridge))
	switch {
	case limited.N == 0:
		return Notification{}, s3err.NewMessage(s3err.MaxMessageLengthExceeded, "A notification configuration can have at most 1 MiB.")
	case err != nil:
		return Notification{}, err
	case hasEventBridge:
		return Notification{}, s3err.InvalidArg("EventBridgeConfiguration", "", "This store has no EventBridge. Name a target in a QueueConfiguration instead.")
	}
	return n, nil
}

func notificationRule(r *NotificationRule) reader {
	type filterRule struct{ name, value string }
	var filters []filterRule
	filter := list("FilterRule", 0, 2, &filters, func(f *filterRule) reader {
		return group(required("Name", trimmed(&f.name)), optional("Value", verbatim(&f.value))).then(func() error {
			f.name = strings.ToLower(f.name)
			switch {
			case len(filters) == 2 && filters[0].name == f.name:
				return errors.New("a filter cannot have more than one " + f.name)
			case f.name == "prefix":
				r.Prefix = f.value
			case f.name == "suffix":
				r.Suffix = f.value
			default:
				return unwanted("the name prefix or suffix", f.name)
			}
			return nil
		})
	})
	return group(
		optional("Id", verbatim(&r.ID)),
		required(notificationElements[r.Type].arn, trimmed(&r.ARN)),
		list("Event", 1, maxRuleEvents, &r.Events, trimmed),
		optional("Filter", group(optional("S3Key", group(filter)))),
		optional("InvocationRole", ignored()), // old SDKs send it for functions
	)
}

// AppendXML appends the NotificationConfiguration document.
func (x Notification) AppendXML(dst []byte) []byte {
	d := begin(dst, "NotificationConfiguration")
	filter := func(name, value string) {
		if value != "" {
			d.open("FilterRule")
			d.text("Name", name)
			d.text("Value", value)
			d.close("FilterRule")
		}
	}
	for _, r := range x.Rules {
		names := notificationElements[r.Type]
		d.open(names.rule)
		d.text("Id", r.ID)
		d.text(names.arn, r.ARN)
		for _, event := range r.Events {
			d.text("Event", event)
		}
		if r.Prefix != "" || r.Suffix != "" {
			d.open("Filter")
			d.open("S3Key")
			filter("prefix", r.Prefix)
			filter("suffix", r.Suffix)
			d.close("S3Key")
			d.close("Filter")
		}
		d.close(names.rule)
	}
	return d.end("NotificationConfiguration")
}
