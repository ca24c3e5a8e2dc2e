package rules

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/target"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

const (
	hookARN  = "arn:aws:sqs:us-east-1:123456789012:hook"
	jobsARN  = "arn:aws:sns:::jobs"
	minioARN = "arn:minio:sqs::_:webhook"
	created  = "s3:ObjectCreated:*"
)

var targets = []target.Target{
	{Name: "hook", Kind: target.Webhook, Form: target.Amazon},
	{Name: "hook", Kind: target.NATS, Form: target.MinIO},
	{Name: "jobs", Kind: target.Queue, Form: target.Amazon},
	{Name: "_", Kind: target.Webhook, Form: target.MinIO},
	{Name: "_", Kind: target.Kafka, Form: target.MinIO},
}

func ruleFor(arn, prefix, suffix string, events ...string) s3xml.NotificationRule {
	return s3xml.NotificationRule{ARN: arn, Prefix: prefix, Suffix: suffix, Events: events}
}

func changeTo(rules ...s3xml.NotificationRule) Change {
	return Change{Document: s3xml.Notification{Rules: rules}, Targets: targets, Nonce: 1}
}

func apply(t *testing.T, c Change, old []tablet.Subscriber) []tablet.Subscriber {
	t.Helper()
	subs, _, err := c.Apply(old)
	require.NoError(t, err)
	return subs
}

func records(sub tablet.Subscriber, kind tablet.ChangeKind, key string) bool {
	return slices.ContainsFunc(sub.Filters, func(f tablet.Filter) bool { return f.Matches(kind, key) })
}

func TestResolve(t *testing.T) {
	for arn, want := range map[string]target.ID{
		hookARN:                            "hook:webhook",
		jobsARN:                            "jobs:queue",
		minioARN:                           "_:webhook",
		"arn:minio:sqs:eu-1:hook:nats":     "hook:nats",
		"arn:aws:lambda:r:1:function:hook": "hook:webhook",
		"arn:aws:sqs:::_":                  "",
		"arn:minio:sqs::HOOK:webhook":      "",
		"arn:minio:sqs::hook:":             "",
		"arn:aws:s3:::hook":                "",
		"hook":                             "",
	} {
		got, _ := Resolve(arn, targets)
		require.Equal(t, want, got, arn)
	}
}

func TestTheDocumentComesBackAsItWasPut(t *testing.T) {
	c := changeTo(ruleFor(minioARN, "a", "", created), ruleFor(jobsARN, "", "b", created), ruleFor(minioARN, "", "", "s3:ObjectAccessed:*", "s3:Replication:*"))
	c.Document.Rules[1].ID, c.Document.Rules[1].Type = "mine", s3xml.TopicRule
	require.Equal(t, c.Document, Document(apply(t, c, nil)))

	first := apply(t, changeTo(ruleFor(hookARN, "", "", created)), nil)
	require.NotEmpty(t, Document(first).Rules[0].ID, "Amazon makes up an id")
	require.Equal(t, first, apply(t, changeTo(ruleFor(hookARN, "", "", created)), first))
}

func TestFilters(t *testing.T) {
	subs := apply(t, changeTo(ruleFor(hookARN, "day%3D1/a+b", ".jpg", created), ruleFor(minioARN, "in/*/x", "", created, "s3:ObjectAccessed:Get")), nil)
	amazon, minio := subs[0], subs[1]
	require.True(t, records(amazon, tablet.ChangeComplete, "day=1/a b.jpg"))
	require.True(t, records(amazon, tablet.ChangePut, "day%3D1/a+b.jpg"))
	require.False(t, records(amazon, tablet.ChangePut, "day=1/a b.png"))
	require.False(t, records(amazon, tablet.ChangePutTags, "day=1/a b.jpg"))
	require.True(t, records(minio, tablet.ChangePutTags, "in/7/xy"))
	require.False(t, records(minio, tablet.ChangeDelete, "in/7/xy"))

	require.Empty(t, ReadRules(&amazon))
	reads := ReadRules(&minio)[0]
	require.True(t, reads.Matches(&message.Event{Name: message.AccessedGet, Key: "in/7/x"}))
	require.False(t, reads.Matches(&message.Event{Name: message.AccessedHead, Key: "in/7/x"}))
	require.False(t, reads.Matches(&message.Event{Name: message.AccessedGet, Key: "out"}))

	CopyTargetSettings(&amazon, target.Target{Kind: target.Webhook, Form: target.MinIO, Options: map[string]string{target.MaxBacklog: "7"}})
	require.True(t, records(amazon, tablet.ChangePutTags, "day%3D1/a+b.jpg"))
	require.EqualValues(t, 7, amazon.MaxRows)
}

func TestEveryEventOfAWriteHasAKindOfChange(t *testing.T) {
	for _, name := range message.Writes {
		sub := apply(t, changeTo(ruleFor(hookARN, "", "", string(name))), nil)[0]
		require.Equal(t, name, EventOf(&tablet.Feed{}, &tablet.Change{Kind: sub.Filters[0].Kinds}).Name)
	}
}

func TestRefusedRules(t *testing.T) {
	withID := func(r s3xml.NotificationRule) s3xml.NotificationRule { r.ID = "same"; return r }
	for _, c := range []struct {
		want   string
		change Change
	}{
		{"ARN does not exist", changeTo(ruleFor("arn:aws:sqs:::other", "", "", created))},
		{"event is not supported", changeTo(ruleFor(hookARN, "", "", "s3:ObjectMade:*"))},
		{"at least one event", changeTo(ruleFor(hookARN, "", ""))},
		{"at most 1024 bytes", changeTo(ruleFor(hookARN, strings.Repeat("x", 1025), "", created))},
		{"at most 100", changeTo(slices.Repeat([]s3xml.NotificationRule{ruleFor(minioARN, "", "", created)}, 101)...)},
		{"Same ID", changeTo(withID(ruleFor(hookARN, "a", "", created)), withID(ruleFor(hookARN, "b", "", created)))},
		{"ambiguously", changeTo(ruleFor(hookARN, "a", "", created), ruleFor(hookARN, "ab", ".jpg", "s3:ObjectCreated:Put"))},
		{"ambiguously", changeTo(ruleFor(hookARN, "", "pg", created), ruleFor(jobsARN, "a", ".jpg", created))},
	} {
		_, _, err := c.change.Apply(nil)
		require.ErrorContains(t, err, c.want)
		require.Equal(t, s3err.InvalidArgument, s3err.From(err).Code)
	}
}

func TestAcceptedOverlaps(t *testing.T) {
	apply(t, changeTo(ruleFor(hookARN, "a", ".jpg", created), ruleFor(jobsARN, "a", ".png", created), ruleFor(jobsARN, "", "", "s3:ObjectRemoved:*")), nil)
	apply(t, changeTo(ruleFor(minioARN, "", "", created), ruleFor(minioARN, "a", "", created), ruleFor(hookARN, "", "", created)), nil)

	fanOut := changeTo(ruleFor(hookARN, "", "", created), ruleFor(jobsARN, "", "", created))
	fanOut.AllowsFanOut = true
	subs := apply(t, fanOut, nil)
	apply(t, changeTo(Document(subs).Rules...), subs)
}

func TestATargetKeepsItsSubscriber(t *testing.T) {
	replica := tablet.Subscriber{ID: 1, Name: "hook:webhook", IsReplica: true, Settings: []byte("theirs")}
	subs := apply(t, changeTo(ruleFor(hookARN, "a", "", created)), []tablet.Subscriber{replica})
	subs[1].ID = 2

	edit := changeTo(ruleFor(hookARN, "b", "", created))
	edit.Targets = nil
	subs, added, err := edit.Apply(subs)
	require.NoError(t, err, "a gateway without the target can still edit its rules")
	require.Empty(t, added)
	require.True(t, records(subs[1], tablet.ChangePut, "b"))

	subs = apply(t, changeTo(), subs)
	require.True(t, IsDraining(&subs[1]))
	require.Empty(t, subs[1].Filters)
	require.Empty(t, Document(subs).Rules)

	subs, added, err = changeTo(ruleFor(hookARN, "c", "", created)).Apply(subs)
	require.NoError(t, err)
	require.Equal(t, targets[:1], added)
	require.Len(t, subs, 2)
	require.Equal(t, replica, subs[0])
	require.EqualValues(t, 2, subs[1].ID)
	require.False(t, IsDraining(&subs[1]))
}

// The sample must never change.
const sampleSettings = `{"format":1,"form":"minio","rules":[{"n":0,"type":1,"id":"i","arn":"a","events":["s3:ObjectCreated:*"],"prefix":"p","suffix":"s"}]}`

func FuzzSettings(f *testing.F) {
	f.Add(sampleSettings)
	f.Fuzz(func(t *testing.T, text string) {
		subs := []tablet.Subscriber{{Settings: []byte(text)}}
		doc := Document(subs)
		if text == sampleSettings {
			require.Equal(t, []s3xml.NotificationRule{{Type: s3xml.TopicRule, ID: "i", ARN: "a", Events: []string{created}, Prefix: "p", Suffix: "s"}}, doc.Rules)
		}
		CopyTargetSettings(&subs[0], targets[0])
		require.Equal(t, doc, Document(subs))
		require.Empty(t, Document(apply(t, changeTo(), subs)).Rules)
	})
}
