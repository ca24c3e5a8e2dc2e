package s3xml

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func notificationOf(rules string) string {
	return "<NotificationConfiguration>" + rules + "</NotificationConfiguration>"
}

func queueWithFilter(rules string) string {
	return notificationOf("<QueueConfiguration><Queue>q</Queue><Event>e</Event><Filter><S3Key>" + rules + "</S3Key></Filter></QueueConfiguration>")
}

var allNotificationRules = notificationOf(`
	<TopicConfiguration><Id>t</Id><Topic> topic </Topic><Event>a</Event><Event>b</Event></TopicConfiguration>
	<QueueConfiguration><Id></Id><Filter><S3Key>
		<FilterRule><Name>Suffix</Name><Value>&lt;.jpg</Value></FilterRule><FilterRule><Name>prefix</Name><Value> a/</Value></FilterRule>
	</S3Key></Filter><Event>c</Event><Queue>queue</Queue></QueueConfiguration>
	<CloudFunctionConfiguration><CloudFunction>f</CloudFunction><Event>d</Event><Filter><S3Key/></Filter></CloudFunctionConfiguration>`)

func TestDecodeNotification(t *testing.T) {
	n, err := DecodeNotification(strings.NewReader(allNotificationRules))
	require.NoError(t, err)
	require.Equal(t, []NotificationRule{
		{Type: TopicRule, ID: "t", ARN: "topic", Events: []string{"a", "b"}},
		{Type: QueueRule, ARN: "queue", Events: []string{"c"}, Prefix: " a/", Suffix: "<.jpg"},
		{Type: FunctionRule, ARN: "f", Events: []string{"d"}},
	}, n.Rules)
}

func TestRefusedNotifications(t *testing.T) {
	const prefix = "<FilterRule><Name>prefix</Name><Value>a</Value></FilterRule>"
	for doc, want := range map[string]string{
		notificationOf("<EventBridgeConfiguration/>"):                                               "EventBridge",
		notificationOf("<QueueConfiguration><Queue>q</Queue></QueueConfiguration>"):                 "Event is missing",
		notificationOf("<TopicConfiguration><Queue>q</Queue><Event>e</Event></TopicConfiguration>"): "unknown element Queue",
		queueWithFilter(prefix + prefix):                                                            "more than one prefix",
		queueWithFilter("<FilterRule><Name>infix</Name></FilterRule>"):                              "prefix or suffix",
	} {
		_, err := DecodeNotification(strings.NewReader(doc))
		require.ErrorContains(t, err, want, doc)
	}
}

func FuzzNotification(f *testing.F) {
	f.Add(allNotificationRules)
	f.Add(notificationOf(""))
	f.Fuzz(func(t *testing.T, doc string) {
		n, err := DecodeNotification(strings.NewReader(doc))
		if err != nil {
			return
		}
		encoded := n.AppendXML(nil)
		if len(encoded) > maxNotification {
			return
		}
		again, err := DecodeNotification(bytes.NewReader(encoded))
		require.NoError(t, err)
		require.Equal(t, n, again)
	})
}
