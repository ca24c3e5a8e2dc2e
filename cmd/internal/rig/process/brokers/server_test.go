package brokers

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/message"
	"catena/cmd/internal/rig/process/harness"
)

const bucket = "photos"

var binary func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "brokers")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	binary = sync.OnceValues(func() (string, error) { return harness.Build(context.Background(), dir) })
	m.Run()
}

// catena is a server that keeps its directory and addresses across restarts.
type catena struct {
	*harness.Server
	log harness.Log
}

func startCatena(t *testing.T, env []string) *catena {
	bin, err := binary()
	require.NoError(t, err)
	c := &catena{}
	c.Server, err = harness.Start(t.Context(), harness.Options{Binary: bin, Dirs: harness.Dirs(t.TempDir(), 1), Env: env, Log: &c.log})
	require.NoError(t, err, "%s", &c.log)
	t.Cleanup(func() {
		c.Kill()
		require.NotContains(t, c.log.String(), password)
		if t.Failed() {
			t.Logf("output of catena:\n%s", &c.log)
		}
	})
	return c
}

func (c *catena) crash(t *testing.T) {
	c.Kill()
	server, err := harness.Start(t.Context(), c.Options)
	require.NoError(t, err)
	c.Server = server
}

// variables returns MinIO's variables for a target with the name PRIMARY.
func (b *broker) variables(o options) (env []string) {
	for name, value := range o.with(options{"enable": "on"}) {
		env = append(env, strings.ToUpper(fmt.Sprintf("MINIO_NOTIFY_%s_%s", b.kind, name))+"_PRIMARY="+value)
	}
	return env
}

// subscribe creates the bucket, and sends its events to the target PRIMARY.
func (b *broker) subscribe(t *testing.T, address, accessKey, secretKey string) *minio.Client {
	client, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: "us-east-1"})
	require.NoError(t, err)
	eventually(t, "a bucket", func(ctx context.Context) error { return client.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}) })
	rule := notification.NewConfig(notification.NewArn("minio", "sqs", "", "PRIMARY", string(b.kind)))
	rule.AddEvents(notification.ObjectCreatedAll, notification.ObjectRemovedAll)
	var rules notification.Configuration
	rules.AddQueue(rule)
	eventually(t, "a rule", func(ctx context.Context) error { return client.SetBucketNotification(ctx, bucket, rules) })
	return client
}

func write(t *testing.T, client *minio.Client, key string) {
	_, err := client.PutObject(t.Context(), bucket, key, strings.NewReader("body"), 4, minio.PutObjectOptions{})
	require.NoError(t, err)
}

func remove(t *testing.T, client *minio.Client, key string) {
	require.NoError(t, client.RemoveObject(t.Context(), bucket, key, minio.RemoveObjectOptions{}))
}

// testServer sets up a target with the commands of an operator. The server then crashes while the broker is frozen.
func (b *broker) testServer(t *testing.T) {
	d := b.create(t, "server")
	c := startCatena(t, nil)
	add := func(o options) (string, error) {
		args := []string{"events", "add", "PRIMARY", string(b.kind), "--form", "minio"}
		for name, value := range o {
			args = append(args, name+"="+value)
		}
		out, err := c.Operator(t.Context(), args...).CombinedOutput()
		require.NotContains(t, string(out), password)
		require.NotContains(t, string(out), wrongPassword)
		return string(out), err
	}
	out, err := add(d.options.with(b.wrongLogin))
	require.Error(t, err)
	require.Regexp(t, b.denial, out)
	out, err = add(d.options)
	require.NoError(t, err, out)

	client := b.subscribe(t, c.S3, c.AccessKey, c.SecretKey)
	want := map[string][]string{}
	change := func() {
		for i := range 10 {
			key := fmt.Sprint(oddKey, i)
			write(t, client, key)
			remove(t, client, key)
			want[key] = append(want[key], string(message.Put), string(message.Delete))
		}
	}
	change()
	b.freeze(t)
	change()
	c.crash(t)
	b.thaw(t)
	change()

	got := map[string][]string{}
	eventually(t, "all events", func(context.Context) error {
		clear(got)
		n, newest := 0, map[string]string{}
		for _, a := range d.read(t) {
			if a.Sequencer > newest[a.Key] { // as a consumer drops repeats
				newest[a.Key] = a.Sequencer
				got[a.Key] = append(got[a.Key], a.Name)
				n++
			}
		}
		if n < 60 {
			return fmt.Errorf("these have arrived: %q", got)
		}
		return nil
	})
	require.Equal(t, want, got)
}

// compareWithMinIO starts MinIO and Catena with the same variables, but for the destination, and sends both the same requests.
// Those leave the given numbers of puts and of delete markers or deletions there.
func (b *broker) compareWithMinIO(t *testing.T, create func(*testing.T, string) destination, puts, removals int) {
	needPrograms(t, "minio")
	name := strings.ReplaceAll(t.Name(), "/", "-")
	observe := func(client *minio.Client, d destination) (seen []string) {
		for i := range 8 {
			write(t, client, fmt.Sprint("a b/ü+", i))
		}
		remove(t, client, "a b/ü+0")
		require.NoError(t, client.EnableVersioning(t.Context(), bucket))
		remove(t, client, "a b/ü+1")
		eventually(t, "all events", func(context.Context) error {
			seen = nil
			for _, a := range d.read(t) {
				seen = append(seen, fmt.Sprintf("%s of %s in %s", a.Name, a.Key, a.Envelope))
			}
			slices.Sort(seen)
			seen = slices.Compact(seen)
			// The puts sort first.
			firstRemoval := slices.IndexFunc(seen, func(line string) bool { return strings.HasPrefix(line, "s3:ObjectRemoved") })
			if len(seen) != puts+removals || firstRemoval != puts {
				return fmt.Errorf("these have arrived: %q", seen)
			}
			return nil
		})
		return seen
	}

	theirs, address := create(t, name+"-minio"), freeAddress(t)
	env := append(b.variables(theirs.options), "MINIO_UPDATE=off", "MINIO_CI_CD=1", "MINIO_BROWSER=off", "MINIO_API_SYNC_EVENTS=on",
		"MINIO_ROOT_USER="+user, "MINIO_ROOT_PASSWORD="+password)
	peer := startProcess(t, address, env, "minio", "server", "--address", address, t.TempDir())
	want := observe(b.subscribe(t, address, user, password), theirs)
	peer.kill()
	t.Log(want[0])

	ours := create(t, name)
	c := startCatena(t, b.variables(ours.options))
	require.Equal(t, want, observe(b.subscribe(t, c.S3, c.AccessKey, c.SecretKey), ours))
}
