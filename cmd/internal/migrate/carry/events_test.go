package carry

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func ruleFor(arn string) string {
	return in("QueueConfiguration", in("Id", ""), in("Queue", arn), in("Event", "s3:ObjectCreated:*"))
}

func TestTargetsAndTheirRulesAreCarried(t *testing.T) {
	f := newMinIO(t)
	own := adminapi.TargetSpec{Name: "own", Kind: "webhook", Options: map[string]string{"endpoint": "http://127.0.0.1:2"}}
	_, err := adminapi.OpAddTarget.Call(t.Context(), f.here.Admin, adminapi.AddTargetRequest{TargetSpec: own, SkipTest: true})
	require.NoError(t, err)
	f.config = `# notify_kafka enable=off topic=
notify_webhook endpoint=http://127.0.0.1:1/SECRET auth_token="Basic SECRET" queue_limit=0 client_cert=
notify_webhook:own endpoint=http://127.0.0.1:1
notify_webhook:files endpoint=https://127.0.0.1:1 client_cert=/etc/cert client_key=/etc/key
notify_postgres:db connection_string="host=db password=SECRET" table=t
# MINIO_NOTIFY_MQTT_ENABLE_m=on
notify_mqtt:m
# MINIO_NOTIFY_NATS_ENDPOINT_undeclared=x
notify_nats:undeclared
`
	result := f.converge(f.identities, "event target notify_webhook:files", "event target notify_postgres:db", "event target notify_mqtt:m")
	require.Contains(t, fmt.Sprint(result.Notes), "own is at http://127.0.0.1:2 here")
	require.Equal(t, []string{"added the event target _:webhook at http://127.0.0.1:1/***, following the source"}, f.said)

	f.config += "notify_webhook:late endpoint=http://127.0.0.1:1\n"
	kept := []string{ruleFor("arn:minio:sqs::_:webhook"), ruleFor("arn:minio:sqs:eu-x:late:webhook")}
	f.answers["notification"] = in("NotificationConfiguration", kept[0], ruleFor("arn:minio:sqs::db:postgresql"), kept[1])
	result = f.converge(f.bucket, "notifications")
	require.Contains(t, result.Leftovers[0].Reason, "db:postgresql")
	rules := func() string {
		res, err := f.targetAPI.do(t.Context(), settingRequest("data", "notification"))
		require.NoError(t, err)
		return string(res.body)
	}
	require.Contains(t, rules(), kept[0]+kept[1])

	f.answers["notification"] = "<NotificationConfiguration/>"
	f.converge(f.bucket)
	require.NotContains(t, rules(), "Queue")
}
