package clustersim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
	"catena/s3api/objects"
	"catena/s3api/s3xml"
)

// keySink is a target that remembers the keys of its messages.
type keySink struct{ keys sync.Map }

func (s *keySink) Check(context.Context) error { return nil }
func (s *keySink) Close() error                { return nil }

func (s *keySink) Send(_ context.Context, batch []sink.Message) []error {
	for _, m := range batch {
		s.keys.Store(m.Bucket+"/"+m.Key, true)
	}
	return make([]error, len(batch))
}

func TestAGatewayWithoutATargetIsNamedAndThenReplaced(t *testing.T) {
	inFleet(t, Config{}, func(f *fleetTest) {
		const buckets = 4
		got := &keySink{}
		hook := target.Target{Name: "hook", Kind: target.Webhook, Form: target.MinIO, Options: map[string]string{"endpoint": "http://unused.invalid"}}
		startEvents := func(c *Cluster, environment ...target.Target) *Process {
			openers := map[target.Kind]sink.Opener{target.Webhook: func(target.Target) (sink.Sink, error) { return got, nil }}
			require.NoError(t, c.Process().StartEvents(notify.Config{Openers: openers, Environment: environment}))
			return c.Process()
		}
		// The tail of each tablet is on this host, which therefore delivers all events.
		lacking := f.add(chain.AllRoles, 1)
		f.settle()
		having := startEvents(f.add(chain.RoleGateway, 0), hook)
		startEvents(lacking)

		ctx := f.within(10 * time.Minute)
		for i := range buckets {
			name := fmt.Sprint("bucket", i)
			b, err := having.Backend.CreateBucket(ctx, objects.Bucket{Name: name})
			require.NoError(t, err)
			rule := s3xml.NotificationRule{ARN: hook.MinIOARN(""), Events: []string{"s3:ObjectCreated:*"}}
			require.NoError(t, having.Events.PutRules(ctx, b, s3xml.Notification{Rules: []s3xml.NotificationRule{rule}}, false))
			_, err = having.Put(ctx, name, "key", nil, objects.Condition{})
			require.NoError(t, err)
		}
		time.Sleep(15 * time.Second)
		for _, p := range []*Process{having, lacking.Process()} {
			r := p.Events.LastReport()
			require.Len(t, r.Targets, 1)
			require.Equal(t, []string{lacking.Node().Host}, r.Targets[0].MissingAt)
			require.Len(t, r.Targets[0].Buckets, buckets)
			require.EqualValues(t, buckets, r.Targets[0].Backlog)
		}

		lacking.Process().StopEvents()
		time.Sleep(15 * time.Second)
		r := having.Events.LastReport()
		require.Equal(t, []string{lacking.Node().Host}, r.Silent)
		require.Zero(t, r.Targets[0].Backlog)
		for i := range buckets {
			_, ok := got.keys.Load(fmt.Sprint("bucket", i, "/key"))
			require.True(t, ok)
		}
	})
}
