package clustersim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"catena/chain"
	"catena/chain/transport/transporttest"
	"catena/cmd/internal/copying/importer"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/attach"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/standby"
	"catena/s3api"
	"catena/s3api/access"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/sigv4"
)

const (
	siteAddress   = "site.invalid:9000"
	siteAccessKey = "CLUSTERSIM"
	siteSecretKey = "a secret of no importance"
	// siteDialTimeout ends a dial while the site is away.
	siteDialTimeout = 2 * time.Second
)

// Site is a target for replication: a real gateway on tablets in memory. It has a network of its own, so a gateway that is cut off
// from its cluster goes on sending.
type Site struct {
	backend *cluster.Cluster
	net     *transporttest.Network
	server  *edge.Server
	// senders counts the processes that have got an address in net.
	senders atomic.Int64
	stop    context.CancelFunc
	workers sync.WaitGroup
}

// With its first header, fasthttp starts a goroutine that never ends. That must happen outside a bubble.
func init() { new(fasthttp.ResponseHeader).Header() }

func clusterSecrets() [][32]byte { return [][32]byte{{1}} }

// StartSite returns a site without buckets. It serves until Close.
func StartSite() (*Site, error) {
	backend, memory := clustertest.NewBackend(clustertest.Config{Cuts: [][]byte{}})
	root := sigv4.Credential{SecretKey: siteSecretKey, Principal: sigv4.Principal{AccessKey: siteAccessKey, ID: "site"}}
	directory, err := iam.New(iam.Config{Records: backend, MasterKey: [32]byte{2}, Root: root})
	if err != nil {
		return nil, err
	}
	api, err := s3api.New(s3api.Config{Backend: backend, Directory: directory, Keys: memory.Keys})
	if err != nil {
		return nil, err
	}
	authorizer, err := access.New(access.Config{Backend: backend, Directory: directory, Region: "us-east-1"})
	if err != nil {
		return nil, err
	}
	engine, err := replicate.New(replicate.Config{Backend: backend}) // it does not run, but the receiver asks it for damaged keys
	if err != nil {
		return nil, err
	}
	receiver := standby.New(standby.Config{
		Backend: backend, Directory: directory, Authorizer: authorizer, Keyring: memory.Keys, Secrets: clusterSecrets,
		Allowed: func() bool { return true }, Site: "site", Replications: engine, Logger: slog.New(slog.DiscardHandler),
	})
	front := importer.Attach(importer.Config{Backend: backend, Directory: directory, Authorizer: authorizer}, api.Attach(edge.Config{}))
	server, err := edge.New(receiver.Attach(front))
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &Site{backend: backend, net: transporttest.NewNetwork(), server: server, stop: stop}
	s.net.SetDelay(20 * time.Millisecond)
	listener := s.net.Listen(siteAddress)
	s.workers.Go(func() { directory.Run(ctx) })
	s.workers.Go(func() { _ = server.Serve(listener) }) // the checks notice a site that does not serve
	return s, nil
}

// SetAway begins or ends an outage. Its beginning loses the requests and responses in flight.
func (s *Site) SetAway(isAway bool) {
	if isAway {
		s.net.Firewall(siteAddress)
	} else {
		s.net.Heal()
	}
}

// Close stops the site, and waits for that.
func (s *Site) Close() {
	s.stop()
	s.net.Kill(siteAddress)
	s.server.Shutdown(context.Background())
	s.workers.Wait()
	time.Sleep(11 * time.Second) // a goroutine of fasthttp looks for the end only every 10 s, and must not outlive a bubble
}

// connect returns the dial function of a process. Its connections end with the process.
func (s *Site) connect(p *Process) remote.Connect {
	from := fmt.Sprint("sender", s.senders.Add(1))
	context.AfterFunc(p.ctx, func() { s.net.Kill(from) })
	return func(_ context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(p.ctx, siteDialTimeout)
		defer cancel()
		return s.net.Dialer(from)(ctx, address)
	}
}

// bufferingTransport reads each body before it sends it. HTTP would otherwise close a body while it is being read. That waits on a mutex,
// which stops the clock of a bubble.
type bufferingTransport struct{ next http.RoundTripper }

func dialPeer(a remote.Access) remote.Peer {
	a.Transport = bufferingTransport{a.Transport}
	return replica.Dial(a)
}

func (b bufferingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.ContentLength > 0 {
		content, err := io.ReadAll(req.Body)
		if err := errors.Join(err, req.Body.Close()); err != nil {
			return nil, err
		}
		req = req.Clone(req.Context())
		req.Body = io.NopCloser(bytes.NewReader(content))
	}
	return b.next.RoundTrip(req)
}

// startReplication lets a gateway copy to Config.Site, if there is one.
func (p *Process) startReplication() (err error) {
	cfg := &p.c.cfg
	if cfg.Site == nil || p.Backend == nil {
		return nil
	}
	p.replication, p.stopReplication, err = attach.Start(p.System, replicate.Config{DialPeer: dialPeer, Connect: cfg.Site.connect(p), Logger: cfg.Logger})
	return err
}

// manageReplication runs an operator's command on a service without tablets or background work. In the service of the process, the
// command could meet that work at a mutex, which stops the clock of a bubble.
func (p *Process) manageReplication(command func(*replicate.Service) error) error {
	service, err := replicate.New(replicate.Config{
		Backend: p.Backend, Registry: p.Registry, Allowed: p.ChangesAllowed, RecoveryID: p.replication.RecoveryID,
		Tablets: func() []chain.Tablet { return nil }, DialPeer: dialPeer, Connect: p.c.cfg.Site.connect(p),
	})
	if err != nil {
		return err
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	defer service.Run(ended) // this only stops what the command has started
	return command(service)
}

// replicateToSite adds a replication whose target is Config.Site.
func (p *Process) replicateToSite(ctx context.Context, r rule.Replication) error {
	r.Target = rule.Target{Endpoint: "http://" + siteAddress, AccessKey: siteAccessKey}
	return p.manageReplication(func(s *replicate.Service) error {
		out, err := s.Put(ctx, r, siteSecretKey, replicate.PutOptions{})
		if err == nil && !out.Replication.Target.IsCatena {
			return errors.New("clustersim: the site is not recognized as a Catena")
		}
		return err
	})
}
