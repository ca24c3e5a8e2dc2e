package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/copying/importer"
	"catena/cmd/internal/events/queue"
	"catena/cmd/internal/minio/mc"
	"catena/cmd/internal/replicate/bucketapi"
	"catena/cmd/internal/secrets/keys"
	"catena/s3api"
	"catena/s3api/access"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/sigv4"

	"github.com/prometheus/client_golang/prometheus"

	"catena/cmd/internal/admin/operator"
)

// gateway serves S3.
type gateway struct {
	srv    *server
	http   *edge.Server
	lns    []net.Listener
	audit  *audit.Log
	queues *queue.Service
	hooks  *auditHooks

	stopDirectory, stopProvisioning func()
}

func (srv *server) addGateway() {
	g := &gateway{srv: srv}
	srv.gatewayStarting.Store(true)
	srv.Group.Add(rungroup.Part{Name: "gateway", Start: g.start, Stop: g.stop})
}

func (g *gateway) start(ctx context.Context) (err error) {
	if err := g.srv.awaitKeys(ctx); err != nil {
		return err
	}
	if err := g.srv.WaitMap(ctx); err != nil {
		return err
	}
	if err := errors.Join(g.addBackendMetrics(), g.openAuditLog()); err != nil {
		return err
	}
	issuer, err := issuerAccess(g.srv.Config)
	if err != nil {
		return err
	}
	directory, err := g.newDirectory()
	if err != nil {
		return err
	}
	if err := g.startEvents(directory); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			g.srv.StopEvents()
		}
	}()
	listeners, err := g.newLive()
	if err != nil {
		return err
	}
	providers, err := g.newPeople(directory, issuer)
	if err != nil {
		return err
	}
	replications := bucketapi.API{Service: g.srv.Replication.Load(), Backend: g.srv.Backend, Logger: g.srv.Log}
	api, err := s3api.New(s3api.Config{
		Backend: g.srv.Backend, Region: g.srv.Config.Region, Logger: requestLog(g.srv.Log), Registerer: g.srv.Metrics, TokenKey: new(g.srv.Keys.Current().FirstSecret())[:],
		Capacity: g.srv.API.Capacity, Directory: directory, Grace: g.srv.Config.AccessGrace, Ownership: access.Ownership(g.srv.Config.ObjectOwnership),
		ReleaseGrace: g.srv.Config.ReleaseGrace, IssuerAccess: issuer, Keys: g.srv.Keyring, EncryptAll: g.srv.Config.EncryptAll,
		Notifications: g.srv.Events, Replications: replications, Listen: listeners.Listen, OnRead: listeners.PublishRead, Providers: providers,
		IsLenientByDefault: func() bool { return g.srv.Keys.Current().HasLenientBuckets },
	})
	if err != nil {
		return err
	}
	sites := g.newStandby(directory, api.Authorizer())
	if err := g.srv.Metrics.Register(sites.Collector()); err != nil {
		return err
	}
	g.srv.Access.Store(&operator.Access{
		Directory: directory, Query: api.Query(), Authorizer: api.Authorizer(), Audit: g.audit, Events: g.srv.Events, Standby: sites, People: providers,
		AuditWebhooks: g.hooks.reports,
	})
	front := listeners.Attach(api.Attach(g.edgeConfig()))
	front = mc.Attach(mc.Config{
		Directory: directory, Query: api.Query(), Authorizer: api.Authorizer(), Cluster: g.srv.API, Targets: g.srv.Events, Remotes: replications,
		Buckets: g.srv.Backend, PublicMetrics: g.srv.Config.PublicMinIOMetrics, LDAP: providers,
	}, front)
	front = importer.Attach(importer.Config{Backend: g.srv.Backend, Directory: directory, Authorizer: api.Authorizer(), Events: g.srv.Events}, front)
	front = sites.Attach(front)
	if err := g.startQueues(directory, api.Authorizer()); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			g.queues.Close()
		}
	}()
	front = g.queues.Attach(front)
	if g.http, err = edge.New(g.srv.API.Observe(g.srv.requireKeys(g.srv.awaitDisks(front)))); err != nil {
		return err
	}
	if err := g.startConsole(); err != nil {
		return err
	}
	g.runDirectory(directory)
	g.runBesideDirectory(sites.Run)
	g.runBesideDirectory(providers.Run)
	return g.listen(api)
}

func (g *gateway) listen(api *s3api.API) error {
	for _, addr := range g.srv.Config.S3 {
		ln, err := listenS3(addr)
		if err != nil {
			g.close()
			return fmt.Errorf("S3 listener %s: %w", addr, err)
		}
		g.lns = append(g.lns, ln)
	}
	if err := g.startWebsites(api); err != nil {
		g.close()
		return err
	}
	g.hooks.start()
	g.stopProvisioning = g.startProvisioning()
	for _, ln := range g.lns {
		g.serve(ln)
	}
	return nil
}

// requestLog returns a logger that adds the id of the request to each line.
func requestLog(log *slog.Logger) *slog.Logger { return slog.New(edge.LogHandler(log.Handler())) }

func (g *gateway) addBackendMetrics() error {
	gauge := func(name, help string, bytes func() int64) error {
		return g.srv.Metrics.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(bytes()) }))
	}
	return errors.Join(
		gauge("catena_s3_response_memory_bytes",
			"Bytes read ahead for fast readers of large objects, at most --response-memory. At the limit, readers get smaller pieces.",
			g.srv.Backend.ReadMemory),
		gauge("catena_s3_body_memory_bytes",
			"Bytes of request bodies buffered or reserved in memory, at most --body-memory. At the limit, further uploads stream in pieces of 256 KiB, and fail if a disk fails meanwhile.",
			g.srv.Backend.HoldMemory),
		gauge("catena_s3_inflight_upload_bytes",
			"Bytes that PUTs and parts in progress have written or reserved, counting one copy. An upload that fails frees them.",
			g.srv.Backend.InflightBytes),
		g.srv.Metrics.Register(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "catena_s3_missing_data_reads_total",
			Help: "Reads that failed because no store in use has the data of the object. The log names the objects.",
		}, func() float64 { return float64(g.srv.Backend.MissingReads()) })),
	)
}

// tlsConfig returns nil without TLS. The gateway speaks only HTTP/1.1. The admin listener uses the same configuration
// and also offers HTTP/2.
func (g *gateway) tlsConfig() *tls.Config {
	t := g.srv.TLS.Clone()
	if t != nil {
		t.NextProtos = []string{"http/1.1"}
	}
	return t
}

func (g *gateway) serve(ln net.Listener) {
	serve := g.http.Serve
	if t := g.tlsConfig(); t != nil {
		serve = func(ln net.Listener) error { return g.http.ServeTLS(ln, t) }
	}
	go g.runListener("S3", ln, serve)
}

// runListener ends the server if a listener fails.
func (g *gateway) runListener(name string, ln net.Listener, serve func(net.Listener) error) {
	err := serve(ln)
	if err != nil && !errors.Is(err, net.ErrClosed) {
		g.srv.Group.Fail(fmt.Errorf("%s listener %s: %w", name, ln.Addr(), err))
	}
}

// close closes the listeners after a failed start.
func (g *gateway) close() {
	g.stopDirectory()
	for _, ln := range g.lns {
		_ = ln.Close() // nothing was served on it
	}
}

// stop waits for the requests in progress.
func (g *gateway) stop(ctx context.Context) error {
	defer g.stopDirectory()
	defer g.srv.StopEvents()
	defer g.queues.Close()
	g.stopProvisioning()
	return errors.Join(g.http.Shutdown(ctx), g.audit.Close(ctx), g.hooks.close(ctx))
}

func (g *gateway) edgeConfig() edge.Config {
	c := g.srv.Config
	return edge.Config{
		Logger: g.srv.Log, Audit: g.audit, Region: c.Region, CORSOrigins: c.CORSOrigins,
		Domains: c.Domains, TrustedProxies: c.TrustedProxies, RequireSignedPayload: c.RequireSignedPayload, RefuseSigV2: c.RefuseSigV2,
		MaxConns: c.MaxConnections, MaxRequests: c.MaxRequests, BodyTimeout: c.BodyTimeout, HasQueues: true,
		Health: &edge.Health{Ready: g.srv.Readiness.ask, Read: g.availability(false), Write: g.availability(true)},
	}
}

// availability returns a check of the cluster. It includes readiness, because a load balancer may ask nothing else.
func (g *gateway) availability(forWrites bool) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := g.srv.Readiness.ask(ctx); err != nil {
			return err
		}
		return g.srv.Available(ctx, forWrites)
	}
}

// NewRootCredential returns a store with only the root pair of the first account.
func NewRootCredential(k keys.Keys) sigv4.Static {
	return sigv4.Static{k.Access: {SecretKey: k.Secret, Principal: sigv4.Principal{AccessKey: k.Access, ID: k.FirstAccount(), DisplayName: rootName}}}
}

// rootName is the display name of the first account.
const rootName = "root"
