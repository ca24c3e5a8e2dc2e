package notify

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/minio/minio-go/v7/pkg/tags"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/target"
	"catena/s3api/s3xml"
)

const putEvent = "ObjectCreated:Put"

func TestEveryWriteArrivesInTheFormOfItsTarget(t *testing.T) {
	const key = "in/a b+c\"\té"
	f, ctx := newFixture(t), t.Context()
	amazon, old := newReceiver(t), newReceiver(t)
	rules := configuration("in/", append([]notification.EventType{"s3:ObjectTagging:*"}, writes...),
		f.addTarget(amazon.target("new", target.Amazon)).ARN, f.addTarget(old.target("_", target.MinIO)).ARN)
	rules.QueueConfigs[0].ID = "mine"
	require.NoError(t, f.client.SetBucketNotification(ctx, bucket, rules))
	got, err := f.client.GetBucketNotification(ctx, bucket)
	require.NoError(t, err)
	require.Equal(t, rules.QueueConfigs, got.QueueConfigs)

	require.NoError(t, f.client.EnableVersioning(ctx, bucket))
	f.put("out")
	first, err := f.client.PutObject(ctx, bucket, key, strings.NewReader("body"), 4, minio.PutObjectOptions{ContentType: "a/b", UserMetadata: map[string]string{"color": "red"}})
	require.NoError(t, err)
	_, err = f.client.CopyObject(ctx, minio.CopyDestOptions{Bucket: bucket, Object: key}, minio.CopySrcOptions{Bucket: bucket, Object: "out"})
	require.NoError(t, err)
	labels, err := tags.NewTags(map[string]string{"a": "b"}, true)
	require.NoError(t, err)
	require.NoError(t, f.client.PutObjectTagging(ctx, bucket, key, labels, minio.PutObjectTaggingOptions{}))
	require.NoError(t, f.client.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{}))
	require.NoError(t, f.client.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{VersionID: first.VersionID}))

	events := amazon.expect(key, putEvent, "ObjectCreated:Copy", "ObjectTagging:Put", "ObjectRemoved:DeleteMarkerCreated", "ObjectRemoved:Delete")
	o := events[0].S3.Object
	require.Equal(t, []any{first.VersionID, first.ETag, int64(4)}, []any{o.VersionID, o.ETag, o.Size})
	require.Equal(t, []string{"mine", "us-east-1", "127.0.0.1"}, []string{events[0].S3.ConfigurationID, events[0].AwsRegion, events[0].RequestParameters["sourceIPAddress"]})
	require.NotEmpty(t, events[0].UserIdentity.PrincipalID)
	require.Equal(t, first.VersionID, events[4].S3.Object.VersionID)
	events = old.expect(key, "s3:ObjectCreated:Put", "s3:ObjectCreated:Copy", "s3:ObjectCreated:PutTagging", "s3:ObjectRemoved:DeleteMarkerCreated", "s3:ObjectRemoved:Delete")
	require.Equal(t, map[string]string{"content-type": "a/b", "X-Amz-Meta-Color": "red"}, events[0].S3.Object.UserMetadata)

	f.await(func(r TargetReport) bool { return r.Backlog == 0 && r.Delivered >= 5 })
	old.expect("out")
	_, tests := amazon.received()
	require.Equal(t, 1, tests)
	_, tests = old.received()
	require.Zero(t, tests)
}

func TestARefusedPutChangesNoRule(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	good, broken := newReceiver(t), newReceiver(t)
	goodARN, brokenARN := f.addTarget(good.target("good", target.Amazon)).ARN, f.addTarget(broken.target("broken", target.Amazon)).ARN
	f.subscribe("", goodARN)
	before, err := f.Rules(ctx, bucket)
	require.NoError(t, err)

	broken.answerAll(http.StatusUnauthorized)
	for arn, want := range map[string]string{brokenARN: "Unable to validate", "arn:minio:sqs::none:webhook": "does not exist"} {
		err := f.client.SetBucketNotification(ctx, bucket, configuration("", writes, arn))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "127.0.0.1")
	}
	require.ErrorContains(t, f.Test(ctx, "broken"), "401")
	after, err := f.Rules(ctx, bucket)
	require.NoError(t, err)
	require.Equal(t, before, after)

	b, err := f.cfg.Store.Bucket(ctx, bucket)
	require.NoError(t, err)
	after.Rules[0].ARN = brokenARN
	require.NoError(t, f.PutRules(ctx, b, after, true), "without the test")
}

func TestAMisconfiguredReceiverLosesNothing(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusBadRequest} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			const keys = 3 * maxAsideInARow
			f, r := newFixture(t), newReceiver(t)
			f.subscribe("", f.addTarget(r.target("hook", target.Amazon)).ARN)
			r.answerAll(status)
			for i := range keys {
				f.put(fmt.Sprint(i))
			}
			var wantAside uint64
			if status == http.StatusBadRequest {
				wantAside = maxAsideInARow
			}
			health := f.senders.peek()["hook:webhook"].health
			report := f.await(func(r TargetReport) bool {
				return health.failures.Load() > keys*refusalsNeeded && r.IsFailing && r.SetAside == wantAside && r.Backlog == keys-wantAside
			})
			require.Contains(t, report.LastError, fmt.Sprint(status))
			require.NotZero(t, report.Oldest)

			r.answerAll(http.StatusOK)
			n, err := f.RetrySetAside(t.Context(), "hook")
			require.NoError(t, err)
			require.EqualValues(t, wantAside, n)
			for i := range keys {
				r.expect(fmt.Sprint(i), putEvent)
			}
			f.await(func(r TargetReport) bool { return r.Backlog == 0 && !r.IsFailing })
		})
	}
}

func TestABadMessageBlocksNoOther(t *testing.T) {
	f, r, ctx := newFixture(t), newReceiver(t), t.Context()
	f.subscribe("", f.addTarget(r.target("hook", target.Amazon)).ARN)
	r.answer(func(key string) int {
		return map[string]int{"refused": http.StatusUnprocessableEntity, "crashes": http.StatusInternalServerError, "good": http.StatusOK}[key]
	})
	f.put("crashes", "refused", "good")
	r.expect("good", putEvent)
	f.await(func(r TargetReport) bool { return r.SetAside == 1 && r.Backlog == 1 })
	list, err := f.SetAside(ctx, "hook", 10)
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.Equal(t, Refused{Bucket: bucket, Key: "refused", Event: "s3:" + putEvent, Reason: "the webhook answered 422 Unprocessable Entity", Time: list[0].Time}, list[0])

	n, err := f.DiscardSetAside(ctx, "hook")
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.Zero(t, f.LastReport().Targets[0].SetAside)
}

func TestTheBacklogOutlastsChangesOfRulesTargetAndBucket(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	away, other := newReceiver(t), newReceiver(t)
	arn := f.addTarget(away.target("hook", target.Amazon)).ARN
	f.subscribe("a", arn)
	away.answerAll(http.StatusServiceUnavailable)
	f.put("a")
	f.subscribe("b", arn)
	f.put("a", "b")
	require.NoError(t, f.client.RemoveAllBucketNotification(ctx, bucket))
	f.put("b")
	f.maintain(ctx)
	require.Empty(t, f.await(func(r TargetReport) bool { return r.Backlog == 2 }).Buckets)

	require.Equal(t, Changed, f.addTarget(other.target("hook", target.Amazon)).Outcome)
	f.await(func(r TargetReport) bool { return r.Backlog == 0 })
	other.expect("a", putEvent)
	other.expect("b", putEvent)
	f.maintain(ctx)
	subs, err := f.subscribers(ctx, bucket)
	require.NoError(t, err)
	require.Empty(t, subs, "the drained subscriber is removed")

	f.subscribe("", arn)
	other.answerAll(http.StatusServiceUnavailable)
	for _, key := range []string{"a", "b"} {
		require.NoError(t, f.client.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{}))
	}
	require.NoError(t, f.client.RemoveBucket(ctx, bucket))
	other.answerAll(http.StatusOK)
	other.expect("a", putEvent, "ObjectRemoved:Delete")
}

func TestDropsPastTheBoundAreCounted(t *testing.T) {
	metrics := prometheus.NewRegistry()
	f, r := newFixture(t, func(c *Config) { c.Registerer = metrics }), newReceiver(t)
	hook := r.target("hook", target.MinIO)
	f.subscribe("", f.addTarget(hook).ARN)
	hook.Options[target.MaxBacklog] = "2"
	f.addTarget(hook)
	r.answerAll(http.StatusServiceUnavailable)
	f.put("a", "b", "c", "d", "e")
	f.await(func(r TargetReport) bool { return r.Backlog == 2 && r.Dropped == 3 && r.Fill == 1 && r.IsFailing })

	families, err := metrics.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, family := range families {
		values[strings.TrimPrefix(family.GetName(), "catena_s3_events_")] = family.Metric[0].GetGauge().GetValue()
	}
	require.Subset(t, values, map[string]float64{"backlog": 2, "dropped": 3, "backlog_fill_ratio": 1, "target_failing": 1, "target_missing": 0})

	n, err := f.AcknowledgeDrops(t.Context(), "hook")
	require.NoError(t, err)
	require.EqualValues(t, 3, n)
	require.Zero(t, f.LastReport().Targets[0].Dropped)
}

func TestRemovingATargetInUseNeedsConsent(t *testing.T) {
	f, r, ctx := newFixture(t), newReceiver(t), t.Context()
	f.subscribe("", f.addTarget(r.target("hook", target.Amazon)).ARN)
	r.answerAll(http.StatusServiceUnavailable)
	f.put("a", "b")
	_, err := f.Remove(ctx, "hook", false)
	require.EqualError(t, err, "this would remove the target's rules from 1 bucket (data), and discard 2 undelivered events")
	use, err := f.Remove(ctx, "hook", true)
	require.NoError(t, err)
	require.Equal(t, Use{Buckets: []string{bucket}, Backlog: 2}, use)
	n, err := f.Rules(ctx, bucket)
	require.NoError(t, err)
	require.Empty(t, n.Rules)
	report, err := f.Report(ctx)
	require.NoError(t, err)
	require.Empty(t, report.Targets)
	_, err = f.Remove(ctx, "hook", true)
	require.ErrorIs(t, err, ErrNotFound)
}

func TestOnlyNamedAccountsMaySend(t *testing.T) {
	f, r, ctx := newFixture(t), newReceiver(t), t.Context()
	_, key, err := f.cfg.Directory.CreateAccount(ctx, "tenant")
	require.NoError(t, err)
	tenant := f.connect(key.ID, key.Secret)
	require.NoError(t, tenant.MakeBucket(ctx, "theirs", minio.MakeBucketOptions{}))
	hook := r.target("hook", target.Amazon)
	rules := configuration("", writes, f.addTarget(hook).ARN)
	require.ErrorContains(t, tenant.SetBucketNotification(ctx, "theirs", rules), "does not exist")
	require.ErrorContains(t, tenant.SetBucketNotification(ctx, bucket, rules), "Access Denied")
	_, err = tenant.GetBucketNotification(ctx, bucket)
	require.ErrorContains(t, err, "Access Denied")
	_, tests := r.received()
	require.Zero(t, tests)

	hook.Accounts = []string{"tenant"}
	require.Equal(t, hook.Accounts, f.addTarget(hook).AccountNames)
	require.NoError(t, tenant.SetBucketNotification(ctx, "theirs", rules))
	require.ErrorContains(t, f.client.SetBucketNotification(ctx, bucket, rules), "does not exist")

	hook.Accounts = nil
	_, err = f.Add(ctx, hook, AddOptions{Replace: true})
	require.Equal(t, &InUseError{Use{Buckets: []string{"theirs"}}}, err)
	_, err = f.Add(ctx, hook, AddOptions{Replace: true, Force: true})
	require.NoError(t, err)
	left, err := tenant.GetBucketNotification(ctx, "theirs")
	require.NoError(t, err)
	require.Empty(t, left.QueueConfigs)
}

func TestAdd(t *testing.T) {
	r := newReceiver(t)
	f, ctx := newFixture(t, func(c *Config) { c.Environment = []target.Target{r.target("env", target.MinIO)} }), t.Context()
	hook := r.target("hook", target.Amazon)
	add := func(t target.Target, opt AddOptions) (Outcome, error) {
		info, err := f.Add(ctx, t, opt)
		return info.Outcome, err
	}
	for _, step := range []struct {
		opt  AddOptions
		want Outcome
	}{{AddOptions{DryRun: true}, Created}, {AddOptions{}, Created}, {AddOptions{}, Unchanged}} {
		outcome, err := add(hook, step.opt)
		require.NoError(t, err)
		require.Equal(t, step.want, outcome)
	}
	hook.Options["cert_authority"] = t.TempDir() + "/missing"
	_, err := add(hook, AddOptions{})
	require.ErrorIs(t, err, ErrExists)
	_, err = add(hook, AddOptions{Replace: true})
	require.ErrorAs(t, err, new(*UnreachableError))
	_, err = add(r.target("env", target.Amazon), AddOptions{Replace: true})
	require.ErrorIs(t, err, ErrFromEnvironment)
	_, err = f.Remove(ctx, "env", true)
	require.ErrorIs(t, err, ErrFromEnvironment)

	infos, err := f.Targets(ctx)
	require.NoError(t, err)
	require.Len(t, infos, 2)
	report, err := f.Report(ctx)
	require.NoError(t, err)
	shown, err := json.Marshal([]any{infos, report, f.State()})
	require.NoError(t, err)
	require.NotContains(t, string(shown), hush)

	f.isOld.Store(true)
	_, err = add(r.target("later", target.Amazon), AddOptions{})
	require.ErrorIs(t, err, registry.ErrNeedsUpgrade)
	require.ErrorContains(t, f.client.SetBucketNotification(ctx, bucket, configuration("", writes, infos[0].ARN)), "catena upgrade")
}

func TestConcurrentEditsOfRulesLoseNone(t *testing.T) {
	const editors = 4
	f, r := newFixture(t), newReceiver(t)
	arn := f.addTarget(r.target("hook", target.Amazon)).ARN
	var group sync.WaitGroup
	for i := range editors {
		group.Go(func() {
			assert.NoError(t, f.EditRules(t.Context(), bucket, func(n *s3xml.Notification) error {
				n.Rules = append(n.Rules, s3xml.NotificationRule{ARN: arn, Events: []string{"s3:" + putEvent}, Prefix: fmt.Sprint(i)})
				return nil
			}))
		})
	}
	group.Wait()
	for i := range editors {
		f.put(fmt.Sprint(i))
		r.expect(fmt.Sprint(i), putEvent)
	}
}

func TestReadsAreSentWithoutRows(t *testing.T) {
	f, r := newFixture(t), newReceiver(t)
	arn := f.addTarget(r.target("hook", target.MinIO)).ARN
	f.subscribe("", arn)
	require.False(t, f.WantsReads(bucket))
	require.NoError(t, f.client.SetBucketNotification(t.Context(), bucket, configuration("in", []notification.EventType{notification.ObjectAccessedAll}, arn)))
	require.True(t, f.WantsReads(bucket))
	f.maintain(t.Context())
	for _, key := range []string{"out", "in"} {
		f.PublishRead(message.Event{Name: message.AccessedGet, Bucket: bucket, Key: key})
	}
	r.expect("in", "s3:ObjectAccessed:Get")
	r.expect("out")
}

func TestTheReportCoversAllGateways(t *testing.T) {
	r := newReceiver(t)
	r.answerAll(http.StatusServiceUnavailable)
	hook := r.target("env", target.MinIO)
	info := Info{Target: hook.Redacted(), FromEnvironment: true}
	failing := TargetState{Info: info, Delivered: 7, IsFailing: true, LastError: "far away", LastErrorAt: time.Now().Add(time.Hour)}
	f := newFixture(t, func(c *Config) { c.Environment = []target.Target{hook} },
		withPeers(Peer{Host: "failing", State: &State{Targets: []TargetState{failing}}}, Peer{Host: "lacking", State: &State{}}, Peer{Host: "down"}))
	f.subscribe("", hook.MinIOARN(""))
	require.False(t, f.await(func(TargetReport) bool { return true }).IsFailing, "no event waits")
	f.put("a")
	got := f.await(func(r TargetReport) bool { return r.Backlog == 1 })
	require.Equal(t, []any{true, "far away", uint64(7), []string{"lacking"}}, []any{got.IsFailing, got.LastError, got.Delivered, got.MissingAt})
	require.Equal(t, []string{"down"}, f.LastReport().Silent)

	cfg := f.cfg
	cfg.Environment, cfg.Peers = nil, nil
	restarted, err := New(cfg)
	require.NoError(t, err)
	report, err := restarted.Report(t.Context())
	require.NoError(t, err)
	got = report.Targets[0]
	require.Equal(t, []any{true, uint64(1), []string{"here"}}, []any{got.IsUnknown, got.Backlog, got.MissingAt})
	_, err = restarted.Remove(t.Context(), "env", false)
	require.ErrorAs(t, err, new(*InUseError))
}

func TestErrorsOfSinksLoseTheirSecrets(t *testing.T) {
	hook := target.Target{Kind: target.Webhook, Options: map[string]string{"auth_token": hush}}
	require.Equal(t, "bad ***?[0m", describe(hook, errors.New("bad "+hush+"\x1b[0m")))
}
