package queue

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport"
	"catena/cmd/internal/events/pump"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
	"catena/s3api/access"
	"catena/s3api/cluster"
	"catena/s3api/iam"
)

// Store has the rows of all buckets. *cluster.Cluster implements it.
type Store interface {
	pump.Store
	Backlogs(ctx context.Context, bucket string) ([]cluster.FeedBacklog, error)
	EditChanges(ctx context.Context, f tablet.FeedID, edits []tablet.Edit) error
}

// Targets knows the queues and the form of their messages. *notify.Service implements it.
type Targets interface {
	Lookup(ctx context.Context, id target.ID) (target.Target, error)
	Queues(ctx context.Context) ([]target.Target, error)
	Message(form target.Form, feed *tablet.Feed, change *tablet.Change) sink.Message
	CountDelivered(id target.ID, n int)
}

// Config has the parts of a gateway that the service uses. Fields are required unless a comment allows their absence.
type Config struct {
	Store      Store
	Targets    Targets
	Directory  *iam.Directory
	Authorizer *access.Authorizer
	// Region is that in the ARNs of queues.
	Region string
	// Secret returns the key for receipt handles, which all gateways share.
	Secret func() [32]byte
	Map    func() *chain.Map
	// Endpoint is nil without a network.
	Endpoint   *transport.Endpoint
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Service serves the queues at one gateway. It is safe for concurrent use.
//
// The messages that consumers have received, and that are hidden from others, are known only in memory. So all gateways send the calls
// for a queue to one of them, its owner. See owners for how they choose it.
type Service struct {
	cfg     Config
	limits  limits
	metrics metrics
	owners  *owners
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex
	// owned has the queues for which this gateway has recently acted as the owner.
	owned map[queueID]*ownedQueue
}

// New returns a service, which at once answers the requests of other gateways. It reads no rows until a consumer asks.
func New(cfg Config) (*Service, error) {
	s := &Service{cfg: cfg, limits: defaultLimits, owned: map[queueID]*ownedQueue{}}
	if err := s.registerMetrics(); err != nil {
		return nil, err
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.owners = &owners{cfg: &s.cfg, ctx: s.ctx, local: s.serveAsOwner, unreachable: map[chain.NodeID]bool{}}
	if cfg.Endpoint != nil {
		s.owners.self = cfg.Endpoint.Self().Node
		transport.HandleJSON(cfg.Endpoint, serviceName, chain.RoleGateway, maxRequestBytes,
			func(ctx context.Context, _ transport.Peer, req ownerRequest) (ownerReply, error) {
				return s.serveAsOwner(ctx, req)
			})
	}
	return s, nil
}

// Close stops the service. Other gateways then take over its queues.
func (s *Service) Close() {
	s.mu.Lock() // own starts no goroutine afterwards
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

type metrics struct {
	calls   *prometheus.CounterVec
	waiting prometheus.Gauge
}

func (s *Service) registerMetrics() error {
	s.metrics = metrics{
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "catena_s3_queue_calls_total", Help: "Authenticated calls of SQS, by action and error code (empty for success).",
		}, []string{"action", "code"}),
		waiting: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "catena_s3_queue_waiting_receives", Help: "Calls of ReceiveMessage that wait for a message at this gateway.",
		}),
	}
	inFlight := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "catena_s3_queue_messages_in_flight", Help: "Messages that are hidden after a receive, in the queues that this gateway owns.",
	}, s.countHidden)
	r := s.cfg.Registerer
	return errors.Join(r.Register(s.metrics.calls), r.Register(s.metrics.waiting), r.Register(inFlight))
}

func (s *Service) countHidden() (n float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.owned {
		n += float64(q.inbox.countHidden())
	}
	return n
}
