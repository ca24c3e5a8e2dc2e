package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"

	"catena/chain"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/base/clock"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/backup"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/node/wiring"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/secrets/rootkey"
	"catena/master"
	"catena/master/raftlog"
	"catena/master/state"
	"catena/objectd"
	"catena/objectd/client"
	"catena/objectd/expiry"
	"catena/objectd/gc"
	"catena/objectd/scrub"
	"catena/objectd/store"
	"catena/objectd/vfs"
	"catena/s3api/cluster"
	"catena/s3api/conversion"
	"catena/s3api/edge"
	"catena/s3api/kms"
)

// gcEvery is the maximum interval between two passes over the release rows.
const gcEvery = time.Minute

// addServer adds network, masters, stores, removal worker and gateway to the group, which starts them
// later, in this order. The caller has locked and formed the data directories and loaded the keys.
func addServer(cfg serverConfig) {
	srv := &server{serverConfig: cfg, fs: NewFS()}
	srv.watchers.ctx, srv.watchers.stop = context.WithCancel(context.Background())
	if cfg.Config.HasNetwork() {
		srv.addListener()
	}
	cfg.Group.Add(rungroup.Part{Name: "masters", Start: srv.startMasters, Stop: func(context.Context) error { return srv.StopMasters() }})
	srv.addFeatureMark()
	if network.HasKeys(cfg.Config.Roles) {
		srv.addKeys()
	}
	srv.addCodedCheck()
	if cfg.Config.HasNetwork() {
		srv.addRemovalWatch()
		srv.addMembership()
	}
	cfg.Group.Add(rungroup.Part{Name: "stores", Start: srv.startStores, Stop: func(ctx context.Context) error {
		srv.HandOver(ctx)
		return srv.StopStores()
	}})
	cfg.Group.Add(rungroup.Part{
		Name:  "removal",
		Start: func(context.Context) error { srv.StartRemoval(); return nil },
		Stop:  func(context.Context) error { srv.StopRemoval(); return nil },
	})
	srv.addDirWatchers()
	srv.addWitnessWait()
	if network.HasKeys(cfg.Config.Roles) {
		srv.addKeyWatch()
	}
	if len(cfg.Config.Peers) > 0 {
		srv.addPeerWait()
	}
	if srv.has(chain.RoleGateway) {
		srv.addChoiceWait()
		srv.addBucketAdmin()
		srv.addReplication()
		srv.addGateway()
		srv.addClusterSettings()
	}
}

// NewFS returns the file system of masters and stores.
func NewFS() vfs.FS { return vfs.Patient{FS: vfs.NewOS()} }

// server has the parts of a running server.
type server struct {
	serverConfig
	*wiring.System
	fs vfs.FS
	// network is nil without --listen, --join and --peers.
	network *network.Node
	dirs    dataDirs
	witness witnessState
	// addingDir serializes addDir.
	addingDir sync.Mutex
	// masterSpace runs the queries of isMasterDiskFull.
	masterSpace singleflight.Group
	// watchers runs the goroutines that look after the directories.
	watchers dirWatchers
	// gatewayStarting is set until the gateway listens and has tried to create the buckets of the settings.
	gatewayStarting atomic.Bool
	// Keyring has the named keys of a gateway, once the stores have started.
	Keyring     *kms.Keyring
	keyProblems atomic.Pointer[keyProblems]
	vaultToken  rootkey.Renewer
	// Access is nil until the gateway has started.
	Access atomic.Pointer[operator.Access]
	// Replication is set before the gateway starts.
	Replication atomic.Pointer[replicate.Service]
}

// startMasters opens the voters in the data directories and reports missing stores to the
// masters.
func (srv *server) startMasters(context.Context) error {
	cfg, err := srv.wiring()
	if err != nil {
		return err
	}
	srv.reviewWitness()
	srv.System = wiring.New(cfg)
	return explainNoSpace(explainQuorum(srv.StartMasters(), srv.Identity.Plan()))
}

// checkPlan returns an error if the masters or stores could not start with a plan that is not recorded yet.
func checkPlan(p datadir.Plan, intact func(dir string) error) error {
	if p.Record.Shared { // masters and stores of other nodes may have what this one lacks
		return nil
	}
	if err := CheckStoreData(p); err != nil {
		return err
	}
	cfg := master.Config{Cluster: p.Record.Cluster, Recorded: p.Record.Voters(), HasServed: p.Record.HasServed(), LogFloor: p.Record.LogFloor}
	for _, u := range p.Use {
		if !slices.Contains(cfg.Recorded, u.Store) {
			continue
		}
		d, err := MasterDir(u, vfs.Held{FS: NewFS(), Intact: func() error { return intact(u.Path) }})
		if err != nil {
			return err
		}
		cfg.Dirs = append(cfg.Dirs, d)
	}
	for _, id := range p.Current() {
		alone := cfg
		alone.Recorded = []chain.StoreID{id}
		if master.Check(alone) == nil {
			return nil
		}
	}
	if err := explainQuorum(master.Check(cfg), p); err != nil {
		return errors.Join(err, errNotReplaced)
	}
	return nil
}

// CheckStoreData returns an error if the stores of a plan have no data. It is the part of checkPlan that needs no masters.
func CheckStoreData(p datadir.Plan) error {
	if _, err := lostStores(NewFS(), p); err != nil {
		return errors.Join(err, errNotReplaced)
	}
	return nil
}

// StoreOf returns the id that the store in a data directory has recorded.
func StoreOf(dir string) (chain.StoreID, error) {
	id, ok, err := store.Identity(NewFS(), filepath.Join(dir, datadir.StoreFolder))
	if err == nil && !ok {
		err = errors.New("it has no store")
	}
	return id, err
}

var errNotReplaced = errors.New("this start has replaced no store: to bring one back, start with its old directory")

// MasterDir returns the directory of the master in a data directory.
func MasterDir(u datadir.Use, held vfs.FS) (master.Dir, error) {
	fs, err := raftlog.InDir(held, filepath.Join(u.Path, datadir.RaftFolder))
	if err != nil {
		return master.Dir{}, fmt.Errorf("directory %s: %w", u.Path, err)
	}
	return master.Dir{Store: u.Store, FS: fs}, nil
}

// explainQuorum returns err. If the masters lack a majority, it explains why. It names directories, because status, which
// translates the ids of stores, needs a running server.
func explainQuorum(err error, p datadir.Plan) error {
	var e *master.QuorumError
	if !errors.As(err, &e) {
		return err
	}
	if err := fullVoters(e, p.Record.Stores); err != nil { // the advice below could make an operator give up intact logs
		return err
	}
	text := fmt.Sprintf("only %d of the %d recorded masters can run, but a start needs %d", e.Running, e.Recorded, e.Recorded/2+1)
	for _, s := range p.Record.Stores {
		if err := e.Unusable[s.ID]; s.Voter && err != nil {
			text += fmt.Sprintf("\nthe log of the master in %s cannot be used: %v", s.Path, err)
		} else if l, lost := p.FindLost(s.ID); s.Voter && lost {
			text += fmt.Sprintf("\ndirectory %s is missing: %s", l.Store.Path, l.Reason)
		} else if s.Voter && s.Replaced() {
			text += fmt.Sprintf("\nthe master of store %s is not used: %s", s.ID, p.UseAgain(s))
		}
	}
	return errors.New(text + "\nthe directories still have your objects: leave all of them as they are, and do not empty or replace any" +
		"\nbring back missing directories; if a disk has returned damaged data, check it, and clone it to a new one" +
		"\nif the logs are lost for good, run `catena recover DIR...` with all directories that are left")
}

// wiring returns the configuration of all parts.
func (srv *server) wiring() (wiring.Config, error) {
	for _, u := range storeDirs(srv.Identity.Plan()) {
		srv.dirs.open(u, srv.heldBy(u.Store))
	}
	rec, c := srv.Identity.Record(), srv.Config
	coding := firstCoding(c)
	limits := state.DefaultLimits()
	limits.SystemCopies = state.DefaultSystemCopies
	limits.DataChains, limits.SplitBytes, limits.SplitRate = c.DataChains, int64(c.SplitSize), int64(c.SplitRate)
	cfg := wiring.Config{
		Idle: srv.idle, Clock: clock.System{}, QuarantineGrace: c.QuarantineGrace, Logger: srv.Log, Registerer: srv.Metrics,
		Replaces: map[chain.StoreID]chain.StoreID{}, Missing: map[chain.StoreID]string{}, OnStoreFailed: srv.recordFailure, Secrets: srv.clusterSecrets,
		DeviceOf: func(id chain.StoreID) string { return srv.dirs.get(id).device.number },
		Masters: master.Config{
			Cluster: rec.Cluster, Recorded: rec.Voters(), HasServed: rec.HasServed(), Tablets: c.Tablets, DataChains: c.DataChains, OnVoters: srv.Identity.SetVoters,
			Witness: srv.Identity, LogFloor: rec.LogFloor, Code: coding.Code, IsStandard: coding.IsStandard, Wish: coding.Wish,
			Limits: &limits, Voters: c.Masters, Wall: clock.Wall, FilesShort: func() bool { _, waiting := vfs.DescriptorWaits(); return waiting > 0 },
		},
		Stores: objectd.Config{
			CacheBytes: cacheMemory(c), ExtraCacheBytes: extraCache(c, availableMemory()),
			OpenFiles: srv.StoreFiles, SegmentSize: rec.SegmentSize, MarkFeature: srv.Identity.MarkFeatureIn,
			Scrub: scrub.Config{Interval: c.ScrubInterval, Checks: srv.fileChecks()}, HardDiskScrubInterval: c.HardDiskScrubInterval,
		},
		Backend: cluster.Config{
			HoldBudget: int64(c.BodyMemory), ReadBudget: int64(c.ResponseMemory), Logger: requestLog(srv.Log),
			AdmitFrame: edge.NewFrameTurns(srv.disksToFill()).Acquire, Now: clock.Wall, Keys: func() *kms.Keyring { return srv.Keyring },
			FirstAccount: func() string { return srv.Keys.FirstAccount() },
		},
		ConfirmReads: c.ConfirmReads,
		Admit:        edge.NewKeyedSemaphore(client.WriteWindow, client.WriteWindow/2).Acquire,
		Removal:      gc.Config{Grace: c.ReleaseGrace, Every: min(c.ReleaseGrace, gcEvery), Now: clock.Wall},
		Conversion:   conversion.Config{BytesPerSecond: int64(c.ConversionRate)},
		Expiry:       expiry.Config{Day: c.DebugLifecycleDay, Now: clock.Wall},
	}
	if c.DebugLifecycleDay != expiry.RealDay {
		srv.Log.Warn("lifecycle rules use a shortened day and delete objects early: remove --debug-lifecycle-day unless this is a test", "day", c.DebugLifecycleDay.String())
	}
	cfg.Recovery = backup.Load(srv.Identity, srv.Log)
	cfg.Recovery.Seeds = c.Seeds()
	if srv.network != nil {
		cfg.Network = &srv.network.Network
	}
	var err error
	if srv.has(chain.RoleStore) {
		err = srv.addStores(&cfg)
	}
	if err == nil && !rec.HasServed() && !rec.Joined && coding.Wish.IsZero() {
		err = srv.fitFirstLayout(&cfg.Masters)
	}
	if err == nil && srv.has(chain.RoleMaster) {
		cfg.Masters.Dirs, err = srv.masterDirs()
	}
	return cfg, err
}

// minClusterDisks is the number of disks that a gateway expects in a cluster that may still grow.
const minClusterDisks = 4

// disksToFill returns the number of disks that the gateway writes to.
func (srv *server) disksToFill() int {
	disks := len(srv.Config.Dirs)
	if srv.network == nil {
		return disks
	}
	if m := srv.network.Map; m != nil {
		disks = max(disks, len(m.Stores))
	}
	return max(disks, minClusterDisks)
}

func (srv *server) masterDirs() (dirs []master.Dir, err error) {
	for _, u := range storeDirs(srv.Identity.Plan()) {
		d, err := MasterDir(u, srv.dirs.openVoter(u.Store))
		if err != nil {
			return nil, err
		}
		dirs = append(dirs, d)
	}
	return dirs, nil
}

// addStores adds the recorded stores to the configuration.
func (srv *server) addStores(cfg *wiring.Config) error {
	rec := srv.Identity.Record()
	for _, s := range rec.Stores {
		if !s.ReplacedBy.IsZero() {
			cfg.Replaces[s.ReplacedBy] = s.ID
		}
	}
	for _, l := range srv.Identity.Plan().Lost {
		cfg.Missing[l.Store.ID] = missingReason(l)
		if s, _ := rec.Find(l.Store.ID); !s.Replaced() {
			cfg.Stores.Missing++
		}
	}
	lost, err := lostStores(srv.fs, srv.Identity.Plan())
	if err != nil {
		return err
	}
	for id := range lost {
		srv.Log.Error("store files missing from data directory: creating an empty store, which gets what the other stores have", "store", id.String())
	}
	for _, u := range storeDirs(srv.Identity.Plan()) {
		offer, disk := srv.describeStore(&rec, u)
		disk.Refilled = lost[u.Store]
		cfg.Masters.Stores, cfg.Stores.Disks = append(cfg.Masters.Stores, offer), append(cfg.Stores.Disks, disk)
	}
	return nil
}

// flagGauge returns a gauge that is 1 while a condition holds, and 0 otherwise.
func flagGauge(name, help string, holds func() bool) prometheus.GaugeFunc {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
		if holds() {
			return 1
		}
		return 0
	})
}

// startStores opens the stores and makes the server ready.
func (srv *server) startStores(context.Context) error {
	if srv.has(chain.RoleStore) {
		srv.markMissing()
	}
	if err := srv.StartStores(); err != nil {
		return explainNoSpace(err)
	}
	srv.Metrics.MustRegister(
		flagGauge("catena_node_disks_awaited", "1 while so many disks hang or are inaccessible that requests wait for them.", srv.awaitsDisks),
		flagGauge("catena_node_master_disk_full", "1 if the node has a master but no stores, and less than 16 MiB are free on its disk.",
			func() bool { return srv.isMasterDiskFull(context.Background()) }),
	)
	if srv.Node != nil {
		srv.Metrics.MustRegister(scrub.Collector(srv.Node.ScrubStatus), malformedRowsGauge(srv.Node))
	}
	if srv.Backend != nil {
		srv.Keyring = srv.newKeyring()
	}
	srv.API.SetServer(&operator.Server{
		System: srv.System, Local: srv, Config: srv.Config, Identity: srv.Identity, Keys: srv.Keys, Network: srv.network,
		RootKeys: srv, Keyring: srv.Keyring, Access: &srv.Access, Replication: &srv.Replication, Context: srv.watchers.ctx,
	})
	// This must come last: the admin listener already serves, and this publishes the
	// fields above to it.
	srv.Readiness.set(srv.ready)
	return nil
}

func (srv *server) awaitsDisks() bool { return srv.Node != nil && srv.Node.AwaitsDisks() }

// ready returns nil if the server works and its gateway has started.
func (srv *server) ready(ctx context.Context) error {
	if err := srv.checkRecorded(); err != nil {
		return err
	}
	if srv.IsRemovalWithheld() {
		return errNodeRemoved
	}
	if srv.Config.Roles == chain.RoleStore && !srv.awaitsDisks() {
		return nil // it must not wait for chains, which a new cluster creates only when more stores have joined
	}
	if network.HasKeys(srv.Config.Roles) {
		if err := srv.Keys.Err(); err != nil {
			return err
		}
	}
	if err := srv.Ready(ctx); err != nil {
		return err
	}
	if srv.gatewayStarting.Load() {
		return errors.New("starting")
	}
	return nil
}

// markMissing makes alerts see the stores that this start lacks. Their chains may have all copies on
// other stores, so no other metric shows them.
func (srv *server) markMissing() {
	p := srv.Identity.Plan()
	for _, l := range p.Lost {
		if s, _ := p.Record.Find(l.Store.ID); !s.Replaced() {
			store.MarkMissing(srv.Metrics, s.ID)
		}
	}
}

// recordFailure records a new incarnation for the return of a failed store, unless it was the last one
// that worked. It excludes the store's data directory from updates, unless only data is damaged: the
// master beside it goes on, and its directory counts for the majority that has the record.
func (srv *server) recordFailure(id chain.StoreID, cause error) {
	if !store.IsRepairable(cause) {
		srv.Identity.MarkDead(id)
	}
	if errors.Is(cause, objectd.ErrHung) && !srv.runsVoter(id) {
		go srv.dirs.get(id).fs.Revoke() // from now on, any error of a pending call prevents the disk's return
	}
	switch _, err := srv.Identity.Renew(id); {
	case errors.Is(err, datadir.ErrNoDirectory) && srv.Identity.Record().Shared:
		srv.Log.Error("last working store of this node failed: the stores of other nodes go on; `catena status` says how to bring it back", "store", id.String())
	case errors.Is(err, datadir.ErrNoDirectory) && (store.IsRepairable(cause) || errors.Is(cause, vfs.ErrMoved)):
		srv.Log.Error("last working store has damaged or missing files, so nothing is served: empty no directory; "+
			"if the server keeps running, read `catena status` before you stop it; if it exits, run `catena store check DIR`",
			"store", id.String())
	case errors.Is(err, datadir.ErrNoDirectory):
		srv.Log.Error("last working directory failed, so nothing is served: check its disk, then restart with the directory as it is; the restart uses its data",
			"store", id.String())
	case err != nil:
		srv.Log.Error("cannot record the failure of a store in the other directories: check their disks, and read `catena status`", "store", id.String(), "err", err)
	}
}

// missingReason returns why a store is missing, as `catena status` shows it until the next start.
// The disk may have been mounted since.
func missingReason(l datadir.Lost) string {
	if l.State == datadir.Unmounted || l.State == datadir.Covering {
		return l.Reason + " (when the server started)"
	}
	return l.Reason
}

// noDataError explains that no directory in use has store files. folders are the places where they belong.
func noDataError(folders []string, p datadir.Plan) error {
	what, away := "the data of all stores is missing: "+strings.Join(folders, ", "), ""
	for _, l := range p.Lost {
		if s, _ := p.Record.Find(l.Store.ID); !s.Replaced() {
			away += fmt.Sprintf("\ndirectory %s is missing or cannot be opened, and may have the data: %s", l.Store.Path, l.Reason)
		}
	}
	if away != "" {
		what = "no store has data in " + strings.Join(folders, ", ") + away + "\nbring back the missing directories first"
	}
	return errors.New(what + "\nif disks belong there, mount them; bring the data back, and restart" +
		"\nif all of it is lost for good, start a new cluster with empty directories")
}

// lostStores returns the stores whose data directory has an identity but no store files. If no
// directory has store files, the first start was interrupted before it created them. But if the
// stores have served, everything is gone, and an empty cluster must not take its place. On a shared node,
// the other nodes refill them instead.
func lostStores(fs vfs.FS, p datadir.Plan) (map[chain.StoreID]bool, error) {
	lost, anyFiles := map[chain.StoreID]bool{}, false
	var folders []string
	for _, u := range storeDirs(p) {
		_, ok, err := store.Identity(fs, filepath.Join(u.Path, datadir.StoreFolder))
		anyFiles = anyFiles || ok || err != nil
		if !ok && err == nil && !u.Create {
			lost[u.Store] = true
			folders = append(folders, filepath.Join(u.Path, datadir.StoreFolder))
		}
	}
	switch {
	case !anyFiles && !p.Record.HasServed():
		return nil, nil
	case !anyFiles && !p.Record.Shared:
		return nil, noDataError(folders, p)
	}
	return lost, nil
}

func malformedRowsGauge(node *objectd.Node) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "catena_node_malformed_rows",
		Help: "Rows of the index that this node has failed to decode, up to 100 for each tablet. Requests that need them fail.",
	}, func() float64 { return float64(len(node.MalformedRows())) })
}
