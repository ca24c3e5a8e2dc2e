package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/base/buildinfo"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/manage/provision"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/logging"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/secrets/keyring"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
	"catena/objectd/idle"
)

// serverConfig has everything that addServer needs.
type serverConfig struct {
	Config config.Config
	// Identity has the locked data directories and the record of all stores.
	Identity *datadir.Set
	Keys     *keyring.Ring
	// RootKeys has the outside root keys, if any.
	RootKeys rootkey.Set
	// StoreFiles bounds the open files of each store; 0 means the store's default.
	StoreFiles int
	// TLS is for the S3 listeners; nil for plain HTTP.
	TLS *tls.Config
	// SelfSigned has the newest self-signed certificate, or nil without that setting.
	SelfSigned *atomic.Pointer[tlsconf.Made]
	Log        *slog.Logger
	// Terminal is Process.Terminal.
	Terminal io.Writer
	// LogQueue writes the lines of Log.
	LogQueue *logging.Queue
	Metrics  prometheus.Registerer
	// Group starts and stops what addServer adds.
	Group *rungroup.Group
	// API serves the admin API once the stores have started.
	API *operator.Operator
	// Console is nil if the process serves none.
	Console *consoleHandler
	// Admin has the handlers of the admin API, or is nil on a node without the keys.
	Admin *listener.API
	// Provision is what the gateway creates at its start.
	Provision provision.File
	// Readiness answers /readyz and the health paths of the gateway.
	Readiness *readiness
	// Shutdown stops the server like a signal, and records the reason.
	Shutdown context.CancelCauseFunc
	// idle is nil if the node has a network, and so keeps its disks awake.
	idle *idle.Tracker
}

// Process is what a server gets from its process.
type Process struct {
	Log *slog.Logger
	// LogQueue writes the lines of Log.
	LogQueue *logging.Queue
	Metrics  *prometheus.Registry
	// Terminal is standard output if that is a terminal, and otherwise nil.
	Terminal io.Writer
	// HeldLog, if set, holds the routine records of Log. A first start that goes well discards them.
	HeldLog *logging.Hold
	// Signals stops the server.
	Signals <-chan os.Signal
	// Probe is datadir.Config.Probe.
	Probe func(dir string) error
}

// Run runs a server until it stops.
func Run(ctx context.Context, p Process, l config.Loaded, overrides datadir.Overrides) error {
	log, signals := p.Log, p.Signals
	defer p.HeldLog.Show()
	defer time.AfterFunc(quietStart, p.HeldLog.Show).Stop()
	log.Info("starting catena", "version", buildinfo.Line(), "pid", os.Getpid())
	for _, w := range l.Warnings {
		log.Warn(w)
	}
	if l.IsSet("region") {
		l.MinIORegion = l.Region
	}
	if !l.IsSet("scrub-interval") {
		l.HardDiskScrubInterval = hardDiskScrubInterval
	}
	declared, err := readProvision(l.Config)
	root, errRoot := rootkey.Load(l.RootKey)
	if err := errors.Join(checkAddresses(l.Config), checkFiles(l.Config), err, errRoot); err != nil {
		return err
	}
	if _, err := divideFiles(l.Config, len(l.Dirs)); err != nil { // before any directory is created
		return err
	}
	if _, err := issuerAccess(l.Config); err != nil && l.Roles.HasAny(chain.RoleGateway) {
		return err
	}
	var set *datadir.Set
	var k keys.Decision
	err = untilSignal(signals, func() (err error) { set, k, err = OpenDirs(log, l.Config, root, overrides, p.Probe); return err })
	if errors.Is(err, errSignal) {
		log.Info("stopped before the directories were open")
		return nil
	}
	if err != nil {
		return err
	}
	if !isFounder(set) || !l.Roles.HasAny(chain.RoleGateway) {
		p.HeldLog.Show()
	}
	group, ready := rungroup.NewGroup(log), newReadiness()
	defer releaseDirs(set, group)
	l.Dirs = withAdded(l.Dirs, set)
	l.Config = fitBudgets(log, l, machineMemory())
	if l.Listen == "" && !l.IsSet("split-rate") { // the halves would share all processors, and only cause moves between the disks
		l.SplitRate = 0
	}
	files, err := budgetFiles(log, l.Config)
	if err != nil {
		return err
	}
	l.MaxConnections = files.connections
	ctx, shutdown := context.WithCancelCause(ctx)
	defer shutdown(nil)
	ring := newRing(log, set, k, l.Config, root)
	var disks *idle.Tracker
	if !l.HasNetwork() {
		disks = idle.New()
	}
	err = addParts(serverConfig{
		Config: l.Config, StoreFiles: files.storeFiles, Identity: set, Keys: ring, RootKeys: root, Log: log, LogQueue: p.LogQueue, Group: group,
		API: &operator.Operator{}, Provision: declared, Readiness: ready, Shutdown: shutdown, Terminal: p.Terminal, idle: disks,
	}, p.Metrics)
	if err != nil {
		return err
	}
	err = group.Run(ctx, rungroup.Options{
		Signals: signals, DrainDelay: l.DrainDelay, DrainTimeout: l.DrainTimeout,
		NotReady: func() {
			ready.drain()
			_ = disks.Await(context.Background()) // the stop writes to all disks, and its timeouts allow for no spin-up
		},
		Started: func() {
			if err := set.RecordStart(); err != nil {
				log.Warn("cannot record this start: a later one may not notice that directories were restored from older copies", "err", err)
			}
			k.Keys = ring.Current()
			announce(p, l.Config, set, k)
		},
	})
	if errors.Is(context.Cause(ctx), errNodeRemoved) && !group.LeftRunning() {
		return deleteNode(log, set, signals)
	}
	if err == nil {
		log.Info("stopped")
	}
	return err
}

// releaseDirs unlocks the directories, unless parts may still use them. A store would take the lost lock for a failure of
// its disk, and the masters would record that. The end of the process unlocks them then.
func releaseDirs(set *datadir.Set, group *rungroup.Group) {
	if !group.LeftRunning() {
		set.Close()
	}
}

// errSignal is returned by untilSignal after a signal.
var errSignal = errors.New("stopped by a signal")

// untilSignal calls f and returns its error. After a signal it does not wait for f, which may hang
// on a disk, and returns errSignal. The process must then end.
func untilSignal(signals <-chan os.Signal, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-signals:
		return errSignal
	}
}

// addParts adds all parts of a server process to cfg.Group, and their metrics to reg. It sets cfg.TLS, cfg.SelfSigned, cfg.Console and cfg.Metrics itself.
func addParts(cfg serverConfig, reg *prometheus.Registry) error {
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	cfg.Metrics, cfg.SelfSigned = reg, &atomic.Pointer[tlsconf.Made]{}
	cfg.LogQueue.Register(reg)
	reg.MustRegister(cfg.API.BelowFactorCollector())
	raiseMaxProcs(cfg.Config.Roles)
	raiseTimerSlack()
	addMemoryLimit(cfg.Group, cfg.Config)
	addFileWatch(cfg.Group, cfg.Log, reg)
	var err error
	if cfg.TLS, err = addTLS(cfg); err != nil {
		return err
	}
	api, err := newAdminAPI(cfg)
	if err != nil {
		return err
	}
	cfg.Admin, _ = api.(*listener.API)
	console := addConsole(&cfg)
	err = addAdmin(cfg.Group, listener.Config{
		Addr: cfg.Config.Admin, TLS: cfg.TLS, Log: cfg.Log, Metrics: reg, Ready: cfg.Readiness.ask, API: operator.WithCensus(api, cfg.API), Console: console,
	})
	if err != nil {
		return err
	}
	addRemovalNotice(cfg.Group, cfg.API)
	addServer(cfg)
	return nil
}

func newAdminAPI(cfg serverConfig) (http.Handler, error) {
	if !network.HasKeys(cfg.Config.Roles) {
		return listener.WithoutKeys(), nil
	}
	return listener.NewAPI(listener.APIConfig{
		Handlers: cfg.API.Handlers(), Credentials: rootCredential{cfg.Keys}, AwaitKeys: cfg.Keys.Settle, Now: time.Now, Log: cfg.Log, OnRejection: cfg.API.AuditRejection,
	})
}

// addTLS returns the TLS configuration of the listeners, or nil for plain HTTP. A self-signed
// certificate is kept in every data directory.
func addTLS(cfg serverConfig) (*tls.Config, error) {
	c, log, set := cfg.Config, cfg.Log, cfg.Identity
	cert, key := c.TLSCert, c.TLSKey
	var renew func() (tlsconf.Made, error)
	var isAwake func() bool
	if c.TLSSelfSigned {
		s := tlsconf.SelfSigned{Dirs: set.Dirs(), Hosts: certHosts(c), Now: time.Now(), FS: set.FS()}
		made, err := s.LoadOrMake()
		if err != nil {
			return nil, err
		}
		if made.NotRenewed != nil {
			log.Warn("disks too full for a new self-signed certificate: using the old one, which may lack a host name or expire soon", "err", made.NotRenewed)
		}
		cert, key, isAwake = made.CertFile, made.KeyFile, cfg.idle.IsAwake
		cfg.SelfSigned.Store(&made)
		renew = func() (tlsconf.Made, error) {
			s.Dirs, s.Now = set.Dirs(), time.Now()
			made, err := s.Renew()
			if err == nil {
				cfg.SelfSigned.Store(&made)
			}
			return made, err
		}
		log.Info("using self-signed certificate", "file", cert, "created", made.NewCert, "ca_file", made.CAFile, "ca_created", made.NewCA)
	}
	if cert == "" {
		return nil, nil
	}
	files, err := tlsconf.Load(tlsconf.Config{CertFile: cert, KeyFile: key, Log: log, Renew: renew, IsAwake: isAwake})
	if err != nil {
		return nil, err
	}
	watchCertificate(cfg, files)
	return files.TLS(), nil
}

// watchCertificate adds a part that reloads the certificate, and a metric for its expiry.
func watchCertificate(cfg serverConfig, files *tlsconf.Files) {
	cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "catena_node_tls_certificate_expiry_timestamp_seconds", Help: "When the certificate in use expires, in seconds since 1970.",
	}, func() float64 { return float64(files.Expiry().Unix()) }))
	ctx, cancel := context.WithCancel(context.Background())
	hup := make(chan os.Signal, 1)
	cfg.Group.Add(rungroup.Part{
		Name: "certificate",
		Start: func(context.Context) error {
			signal.Notify(hup, syscall.SIGHUP)
			go files.Watch(ctx, hup)
			return nil
		},
		Stop: func(context.Context) error { signal.Stop(hup); cancel(); return nil },
	})
}

// certHosts returns the names in a self-signed certificate: the host name, the listen
// addresses, and the domains with their buckets.
func certHosts(c config.Config) (hosts []string) {
	if name, err := os.Hostname(); err == nil && name != "" {
		hosts = append(hosts, name)
	}
	for _, addr := range append([]string{c.Admin, c.ConsoleAddress}, c.S3...) {
		host, _, err := net.SplitHostPort(addr)
		ip := net.ParseIP(host)
		if err == nil && host != "" && (ip == nil || !ip.IsUnspecified()) {
			hosts = append(hosts, host)
		}
	}
	for _, d := range c.Domains {
		hosts = append(hosts, d, "*."+d)
	}
	for _, d := range c.Website.AllDomains() {
		hosts = append(hosts, "*."+d)
	}
	return hosts
}

func addAdmin(group *rungroup.Group, c listener.Config) error {
	s, err := listener.New(c)
	if err != nil {
		return err
	}
	group.Add(rungroup.Part{Name: "admin", Start: func(context.Context) error { return s.Start(group.Fail) }, Stop: s.Stop})
	return nil
}

// readiness decides the response of /readyz from the start of the process to its end.
type readiness struct {
	check atomic.Pointer[func(context.Context) error]
	// stopping is final: a part that finishes its start late must not make the server ready
	// again.
	stopping atomic.Bool
}

func newReadiness() *readiness {
	r := &readiness{}
	r.set(func(context.Context) error { return errors.New("starting") })
	return r
}

func (r *readiness) set(f func(context.Context) error) { r.check.Store(&f) }

func (r *readiness) drain() { r.stopping.Store(true) }

func (r *readiness) ask(ctx context.Context) error {
	if r.stopping.Load() {
		return errors.New("stopping")
	}
	return (*r.check.Load())(ctx)
}
