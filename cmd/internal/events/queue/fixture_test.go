package queue

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/queue/sqs"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/target"
	"catena/s3api"
	"catena/s3api/audit"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/edge"
	"catena/s3api/edge/head"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/s3test"
	"catena/s3api/sigv4"
)

const (
	bucket = "data"
	region = "us-east-1"
)

var (
	firstAccount = iam.AccountID(s3test.OwnerID)
	rootKey      = iam.Key{ID: s3test.AccessKey, Secret: s3test.SecretKey}
)

// fixture has gateways on loopback, with tablets in memory. The bucket sends its events to the queue "jobs".
type fixture struct {
	t         *testing.T
	backend   *cluster.Cluster
	memory    *clustertest.Memory
	directory *iam.Directory
	events    *notify.Service
	gateways  []*gateway
	s3        *minio.Client
}

type gateway struct {
	*Service
	t       *testing.T
	address string
	http    *edge.Server
	audit   *audit.Log
	audited bytes.Buffer
	store   *faultyStore
}

// faultyStore can fail the removals for consumers.
type faultyStore struct {
	Store
	fails atomic.Bool
}

func (s *faultyStore) EditChanges(ctx context.Context, f tablet.FeedID, edits []tablet.Edit) error {
	if s.fails.Load() {
		return errors.New("injected fault")
	}
	return s.Store.EditChanges(ctx, f, edits)
}

func newFixture(t *testing.T, gateways int) *fixture {
	t.Parallel()
	f := &fixture{t: t}
	f.backend, f.memory = clustertest.NewBackend(clustertest.Config{})
	f.directory = s3test.NewDirectory(t, f.backend, nil)
	allowed := func() bool { return true }
	var err error
	f.events, err = notify.New(notify.Config{
		Store: f.backend, Allowed: allowed, Tablets: f.memory.Tablets, FirstAccount: s3test.OwnerID, Directory: f.directory,
		Registry: registry.New(registry.Config{Records: f.backend, Secrets: func() [][32]byte { return [][32]byte{{1}} }, Allowed: allowed}),
	})
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { f.events.Run(t.Context()) })
	t.Cleanup(running.Wait)

	nodes := make([]chain.Node, gateways)
	for i := range nodes {
		nodes[i] = chain.Node{ID: chain.NodeID{byte(i + 1)}, Roles: chain.RoleGateway}
	}
	for i := range nodes {
		f.gateways = append(f.gateways, f.startGateway(nodes, &nodes[i]))
	}
	for _, g := range f.gateways {
		for _, n := range nodes {
			g.cfg.Endpoint.Learn(n.ID, n.Address)
		}
	}
	f.s3, err = minio.New(f.gateways[0].address, &minio.Options{Creds: credentials.NewStaticV4(rootKey.ID, rootKey.Secret, ""), Region: region})
	require.NoError(t, err)
	f.addQueue("jobs", nil)
	f.addBucket(bucket, "jobs")
	return f
}

func listen(t *testing.T) net.Listener {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	return ln
}

func (f *fixture) startGateway(nodes []chain.Node, self *chain.Node) *gateway {
	t := f.t
	peers, clients := listen(t), listen(t)
	self.Address = peers.Addr().String()
	endpoint, err := transport.New(transport.Config{Self: transport.Peer{Node: self.ID, Roles: self.Roles}, Address: self.Address, Insecure: true})
	require.NoError(t, err)
	go endpoint.Serve(peers)
	api, err := s3api.New(s3api.Config{Backend: f.backend, Directory: f.directory, Notifications: f.events})
	require.NoError(t, err)

	g := &gateway{t: t, address: clients.Addr().String(), store: &faultyStore{Store: f.backend}}
	g.Service, err = New(Config{
		Store: g.store, Targets: f.events, Directory: f.directory, Authorizer: api.Authorizer(), Region: region, Endpoint: endpoint,
		Secret: func() [32]byte { return [32]byte{1} }, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(),
		Map: func() *chain.Map { return &chain.Map{Nodes: nodes, Tablets: f.memory.Tablets()} },
	})
	require.NoError(t, err)
	g.audit = audit.NewLog(&g.audited, g.cfg.Logger)
	g.http, err = edge.New(g.Attach(api.Attach(edge.Config{Audit: g.audit, Domains: []string{"s3.test"}, MaxRequests: 16, QueueWait: time.Minute})))
	require.NoError(t, err)
	go g.http.Serve(clients)
	t.Cleanup(g.stop)
	return g
}

func (g *gateway) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	require.NoError(g.t, g.http.Shutdown(ctx))
	g.Close()
	g.cfg.Endpoint.Close()
}

func (f *fixture) addQueue(name string, options map[string]string, accounts ...string) {
	_, err := f.events.Add(f.t.Context(), target.Target{Name: name, Kind: target.Queue, Options: options, Accounts: accounts}, notify.AddOptions{Replace: true})
	require.NoError(f.t, err)
}

func arnOf(queue string) string { return "arn:aws:sqs:" + region + ":" + firstAccount + ":" + queue }

func (f *fixture) addBucket(name, queue string) {
	require.NoError(f.t, f.s3.MakeBucket(f.t.Context(), name, minio.MakeBucketOptions{}))
	rule := notification.QueueConfig{Queue: arnOf(queue), Config: notification.Config{Events: []notification.EventType{notification.ObjectCreatedAll}}}
	require.NoError(f.t, f.s3.SetBucketNotification(f.t.Context(), name, notification.Configuration{QueueConfigs: []notification.QueueConfig{rule}}))
}

func (f *fixture) put(bucket string, keys ...string) {
	for _, key := range keys {
		_, err := f.backend.Put(f.t.Context(), objects.Put{Bucket: bucket, Key: key}, emptyBody{})
		require.NoError(f.t, err)
	}
}

type emptyBody struct{}

func (emptyBody) Read([]byte) (int, error)         { return 0, io.EOF }
func (emptyBody) Size() int64                      { return 0 }
func (emptyBody) Finish() (objects.Digests, error) { return objects.Digests{}, nil }

// metric returns the value of a gauge or counter with the given values of its labels.
func (g *gateway) metric(name string, labels ...string) float64 {
	families, err := g.cfg.Registerer.(*prometheus.Registry).Gather()
	require.NoError(g.t, err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			var values []string
			for _, l := range m.GetLabel() {
				values = append(values, l.GetValue())
			}
			if family.GetName() == name && slices.Equal(values, labels) {
				return m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return 0
}

// addUser adds a user whose policy, and whose key's policy, each allow some actions on a resource.
func (f *fixture) addUser(name, actions, keyActions, resource string) (user *iam.Entity, key iam.Key) {
	allow := func(actions string) string {
		return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%q,"Resource":%q}]}`, actions, resource)
	}
	user = iam.NewEntity(iam.KindUser, firstAccount, "/", name, time.Now())
	user.Inline = map[string]string{"queue": allow(actions)}
	require.NoError(f.t, f.directory.Update(f.t.Context(), nil, func(tx *iam.Tx) (err error) {
		key, err = tx.CreateKeyWith(user, iam.Key{}, iam.KeyOptions{Policy: allow(keyActions)}, time.Now())
		return err
	}))
	return user, key
}

// consumer calls SQS in the JSON protocol.
type consumer struct {
	t       *testing.T
	address string
	host    string
	key     iam.Key
	queue   string
	header  http.Header
}

func (g *gateway) consumer() consumer {
	return consumer{t: g.t, address: g.address, host: g.address, key: rootKey, queue: firstAccount + "/jobs"}
}

type params map[string]any

// answer is a result, or an error with the code of the query protocol.
type answer struct {
	sqs.Result
	Code string
}

func (c consumer) call(action sqs.Action, in params) (a answer) {
	in["QueueUrl"] = c.queue
	body, err := json.Marshal(in)
	require.NoError(c.t, err)
	fields := head.Fields{{Name: "x-amz-target", Value: "AmazonSQS." + string(action)}, {Name: "content-type", Value: edge.QueueJSON}}
	res, out := c.send("/", fields, body)
	require.Equal(c.t, edge.QueueJSON, res.Header.Get("Content-Type"), "%s", out)
	require.NoError(c.t, json.Unmarshal(out, &a.Result))
	a.Code, _, _ = strings.Cut(res.Header.Get("x-amzn-query-error"), ";")
	require.Equal(c.t, res.StatusCode == http.StatusOK, a.Code == "")
	return a
}

func (c consumer) send(path string, fields head.Fields, body []byte) (*http.Response, []byte) {
	if c.key != (iam.Key{}) {
		signer := sigv4.Signer{AccessKey: c.key.ID, SecretKey: c.key.Secret, Service: "sqs", Time: time.Now()}
		fields, _ = signer.Header(sigv4.Unsigned{Method: http.MethodPost, Target: path, Host: c.host, Fields: fields}, fmt.Sprintf("%x", sha256.Sum256(body)))
	}
	req, err := http.NewRequest(http.MethodPost, "http://"+c.address+path, bytes.NewReader(body))
	require.NoError(c.t, err)
	req.Host, req.Close = c.host, true
	for name, values := range c.header {
		req.Header[name] = values
	}
	for _, f := range fields {
		req.Header.Set(f.Name, f.Value)
	}
	res, err := http.DefaultClient.Do(req)
	require.NoError(c.t, err)
	defer res.Body.Close()
	out, err := io.ReadAll(res.Body)
	require.NoError(c.t, err)
	return res, out
}

// poll receives up to ten messages, and hides them for longer than any test takes.
func (c consumer) poll(waitSeconds int) answer {
	return c.call(sqs.ReceiveMessage, params{"MaxNumberOfMessages": 10, "VisibilityTimeout": 3600, "WaitTimeSeconds": waitSeconds})
}

// next waits for exactly one message, which must be for the key.
func (c consumer) next(key string) sqs.Message {
	c.t.Helper()
	a := c.poll(20)
	require.Empty(c.t, a.Code)
	require.Len(c.t, a.Messages, 1)
	require.Equal(c.t, key, objectOf(c.t, a.Messages[0]).Key)
	return a.Messages[0]
}

func (c consumer) delete(m sqs.Message) string {
	return c.call(sqs.DeleteMessage, params{"ReceiptHandle": m.Handle}).Code
}

func (c consumer) release(m sqs.Message) string {
	return c.call(sqs.ChangeMessageVisibility, params{"ReceiptHandle": m.Handle, "VisibilityTimeout": 0}).Code
}

// depths returns the numbers of visible and of hidden messages.
func (c consumer) depths() string {
	a := c.call(sqs.GetQueueAttributes, params{"AttributeNames": []string{"All"}}).Attributes
	return a[attributeVisible] + "+" + a[attributeHidden]
}

type object struct{ Key, Sequencer string }

func objectOf(t *testing.T, m sqs.Message) object {
	var body struct {
		Records []struct{ S3 struct{ Object object } }
	}
	require.NoError(t, json.Unmarshal([]byte(m.Body), &body))
	o := body.Records[0].S3.Object
	o.Key, _ = url.QueryUnescape(o.Key)
	return o
}
