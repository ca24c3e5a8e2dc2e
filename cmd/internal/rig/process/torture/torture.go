package torture

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/deliveries"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/versions"
	"catena/master/state"
)

// Config configures a run.
type Config struct {
	// Binary is the path of the catena binary, and Work a directory for data on a real disk.
	Binary, Work string
	// Mutant names a patch in harness.ServerBugs. It is empty for a normal run.
	Mutant  string
	Seed    uint64
	Writers int
	Keys    int
	// Splits makes small tablets split, and aims each fault of a single process at a split or a move.
	Splits bool
	// Events adds a load whose events go to a webhook, and are compared with its writes.
	Events bool
	// Repairs aims each kill or power cut at the refill of a store, whose share and cap change.
	Repairs bool
	// Code, if set, is the default for large objects. The load then has more large ones.
	Code chain.Code
	// DefaultCode is set if the server gets no flag for Code, and must choose it at its first start.
	DefaultCode bool
	// Scrub keeps scrubs running during power cuts, and checks all copies at the end.
	Scrub bool
	// Until is the time after which no new round begins. Zero means no limit. A round in progress
	// is completed.
	Until time.Time
	// Length is the duration of a siege, of churn, of a soak's rounds, of full CPU load, or of an outage of the masters.
	Length time.Duration
	// Pairs selects the pairs of a partition and a fault for a cluster. The default is all.
	Pairs []string
	// Scenarios selects those of a rolling restart, of growth, of changes, of lost shards or of fills. The default is all.
	Scenarios []string
	// Data is the size of the objects that these scenarios store before they begin.
	Data int64
	// Disk is the size of each file system for Fill and Churn. 0 means the default of the mode.
	Disk int64
	// Grace is the server's release grace in Fill and Churn. 0 means the default of the mode.
	Grace time.Duration
	// OldBinary is a release from which a rolling restart upgrades. It may be empty.
	OldBinary string
	// DiskCommand provides the disks of a soak, like bench/model/disk. The default is plain loop devices.
	DiskCommand string
	// Descriptors and Turns are for Siege only. They are the server's hard limit of open files, and
	// the attacks of each turn.
	Descriptors int
	Turns       []string
	// MaxRequests is the server's --max-requests in a siege. 0 means the server's default.
	MaxRequests int
	// Attackers is the command of a program that calls siege.Follow.
	Attackers []string
	// Out receives a line for each round, and ServerLog the server's output.
	Out, ServerLog io.Writer
}

// hasTime reports whether another round may begin.
func (c *Config) hasTime(ctx context.Context) bool {
	return ctx.Err() == nil && (c.Until.IsZero() || time.Now().Before(c.Until))
}

// Result is the result of a run.
type Result struct {
	// Rounds is the number of kills, power cuts, damages or lost directories. A round of the flag -rounds
	// has three lost directories. The others are the figures of the load.
	Rounds, Acked, Unacked, Keys int
	// Splits and Moves are the numbers of faults that were aimed at a split, and at a move of a tablet.
	Splits, Moves int
	// TabletCopies and ChunkCopies are the numbers of faults during such copies, with Config.Repairs.
	TabletCopies, ChunkCopies int
	// Coded is the number of objects that were found coded after a fault.
	Coded int
	// Leaders is the number of lost directories that had the leading master. In a siege, it is the number of
	// leaders that stepped down.
	Leaders        int
	SlowestRestart time.Duration
	// Versions has the figures of the load on versioned buckets, if the mode has it.
	Versions versions.Counts
	// Events has the figures of Config.Events, for each cluster.
	Events []deliveries.Counts
	// Figures has what only this mode measures.
	Figures map[string]any
	// Summary replaces the usual figures in the last line of the output. It may be empty.
	Summary string
}

func (r Result) summary() string {
	s := cmp.Or(r.Summary, fmt.Sprintf("%d keys, slowest restart %s", r.Keys, r.SlowestRestart.Round(time.Millisecond)))
	if r.Leaders > 0 {
		s += fmt.Sprintf(", %d leaders lost", r.Leaders)
	}
	if r.Splits > 0 {
		s += fmt.Sprintf(", %d faults in splits and %d in moves", r.Splits, r.Moves)
	}
	if r.TabletCopies > 0 {
		s += fmt.Sprintf(", %d faults in copies of tablets and %d in copies of chunks", r.TabletCopies, r.ChunkCopies)
	}
	if r.Coded > 0 {
		s += fmt.Sprintf(", %d coded objects", r.Coded)
	}
	if r.Versions.Added > 0 {
		s += "; " + r.Versions.String()
	}
	for _, counts := range r.Events {
		s += "; " + counts.String()
	}
	return s
}

// printFigures prints the figures of the mode, if it has any, as one line of JSON.
func (r Result) printFigures(out io.Writer) error {
	if len(r.Figures) == 0 {
		return nil
	}
	text, err := json.Marshal(r.Figures)
	if err != nil {
		return fmt.Errorf("torture: print figures: %w", err)
	}
	fmt.Fprintf(out, "figures: %s\n", text)
	return nil
}

// run is a server with its load, over all restarts.
type run struct {
	Config
	rng  *rand.Rand
	dirs []string
	// options are used for every start of the server.
	options harness.Options
	srv     *harness.Server
	load    *load.Load
	sdk     *load.SDK
	res     Result
	// versions is nil in a siege. Its clients use transport.
	versions  *versions.Load
	transport *http.Transport
	// events is nil without Config.Events.
	events *deliveries.Load
	// coded has the objects that res.Coded counts.
	coded codedSet
}

// newRun returns a run whose writers can be interrupted at any time.
func newRun(cfg Config, dirs []string) (*run, error) {
	r, err := newRunWithoutLoad(cfg, dirs)
	if err != nil {
		return nil, err
	}
	// With the default, the disks fill with overwritten data.
	r.options.Args = []string{"--release-grace", "2s", "--debug-lifecycle-day", lifecycleDay.String()}
	if cfg.Splits {
		r.options.Args = append(r.options.Args, "--split-size", "16KiB")
	}
	largePercent, moreSizes := 0, []int(nil)
	if !cfg.Code.IsZero() {
		r.coded, largePercent, moreSizes = codedSet{}, codedPercent, []int{chain.DefaultBound}
	}
	switch {
	case cfg.DefaultCode:
	case !cfg.Code.IsZero():
		r.options.Args = append(r.options.Args, "--coded", cfg.Code.String())
	case len(dirs) >= state.MinStoresForCode:
		r.options.Args = append(r.options.Args, "--coded", "off")
	}
	r.versions, r.transport = newVersions(cfg.Seed, 40*time.Millisecond, moreSizes...), newTransport()
	return r, r.newLoad(load.Writers(r.Writers, r.Keys, 12<<20, largePercent), newTransport(), nil)
}

// newRunWithoutLoad returns a run without a load.
func newRunWithoutLoad(cfg Config, dirs []string) (*run, error) {
	r := &run{Config: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 7)), dirs: dirs}
	if r.Out == nil {
		r.Out = io.Discard
	}
	r.options = harness.Options{Binary: r.Binary, Dirs: r.dirs, StateDir: filepath.Join(r.Work, "state"), Log: r.ServerLog}
	return r, r.options.SetDefaults()
}

const runBucket = "torture"

// newLoad creates the load of the run. Clients that are observed are users, whose SDK retries.
func (r *run) newLoad(clients []load.Client, transport http.RoundTripper, observe func(load.Operation)) (err error) {
	r.load = load.New(load.Config{
		Buckets: []string{runBucket}, Seed: r.Seed, Clients: clients, Observe: observe,
		Prompt: true, Idle: func(ctx context.Context) error { return r.srv.WaitIdle(ctx) }, Healthy: r.checkHealthy,
	})
	g := r.gateway()
	g.Transport = transport
	r.sdk, err = load.NewSDK(g, observe != nil)
	return err
}

func newTransport() *http.Transport {
	return &http.Transport{MaxIdleConnsPerHost: 32, DisableCompression: true, TLSClientConfig: &tls.Config{}}
}

// subdirs returns the data directories of a single process.
func (c *Config) subdirs() []string { return harness.Dirs(c.Work, c.stores()) }

// begin starts the server for the first time and creates the buckets. If that fails, it kills the
// server.
func (r *run) begin(ctx context.Context) error {
	if err := r.start(ctx); err != nil {
		return err
	}
	err := r.sdk.MakeBucket(ctx, runBucket)
	if err == nil && r.DefaultCode {
		err = r.checkChosenCode(ctx)
	}
	if err == nil && r.versions != nil {
		err = prepareVersions(ctx, r.versions, r.gateway())
	}
	if err == nil && r.Events {
		r.events, err = startEvents(ctx, r.Seed, 40*time.Millisecond, "127.0.0.1", r.gateway())
	}
	if err == nil && r.Repairs {
		err = r.fillTablets(ctx)
	}
	if err != nil {
		r.srv.Kill()
	}
	return err
}

// work runs the writers for a random time and calls then while they are working.
func (r *run) work(ctx context.Context, shortest, longest time.Duration, then func() error) error {
	if r.Repairs {
		if err := r.continueRepair(ctx); err != nil {
			return err
		}
	}
	if !r.Code.IsZero() {
		longest *= 2 // large bodies take longer
		// Every fourth fault may hit groups that still recover from the previous one.
		if r.res.Rounds%4 != 3 && (!r.Repairs || r.res.Rounds == 0) {
			if err := r.awaitGroups(ctx); err != nil {
				return err
			}
		}
	}
	wctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var clients sync.WaitGroup
	clients.Go(func() { r.load.Run(wctx, r.sdk) })
	for range 3 {
		clients.Go(func() { r.versions.Run(wctx, r.gateway().Versions()) })
	}
	if r.events != nil {
		r.events.SetAway(r.res.Rounds%10 >= 2 && r.res.Rounds%10 < 7)
		for range 2 {
			clients.Go(func() { r.events.Run(wctx, r.gateway().Deliveries()) })
		}
	}
	retry.Pause(ctx, shortest+time.Duration(r.rng.Int64N(int64(longest-shortest))))
	r.awaitVersions(ctx)
	if r.Splits {
		r.awaitSplitOrMove(ctx)
	}
	if r.Repairs {
		r.awaitCopy(ctx)
	}
	err := then()
	cancel()
	clients.Wait()
	return err
}

func (r *run) verify(ctx context.Context, what string) error {
	vctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := r.load.Check(vctx, r.sdk); err != nil {
		return fmt.Errorf("torture: after %s: %w", what, err)
	}
	v := r.load.Verdict()
	r.res.Acked, r.res.Unacked, r.res.Keys = v.Acked, v.Failed, r.load.Keys()
	return r.countCoded(vctx)
}

func (r *run) logf(format string, args ...any) {
	fmt.Fprintf(r.Out, format+"\n", args...)
}

// Kill kills the server at a random moment in each round, restarts it, and verifies the data.
func Kill(ctx context.Context, cfg Config, rounds int) (Result, error) {
	r, err := newRun(cfg, cfg.subdirs())
	if err != nil {
		return Result{}, err
	}
	if err := r.begin(ctx); err != nil {
		return r.res, err
	}
	defer func() { r.srv.Kill() }()
	for n := 1; n <= rounds && r.hasTime(ctx); n++ {
		if err := r.work(ctx, 20*time.Millisecond, 700*time.Millisecond, func() error { r.srv.Kill(); return nil }); err != nil {
			return r.res, err
		}
		if err := r.start(ctx); err != nil {
			return r.res, fmt.Errorf("round %d: %w", n, err)
		}
		if err := r.verify(ctx, fmt.Sprintf("kill %d", n)); err != nil {
			return r.res, err
		}
		r.res.Rounds = n
		r.logf("kill %d of %d: %d acked, %d keys, restart %s", n, rounds, r.res.Acked, r.res.Keys, r.srv.Ready.Round(time.Millisecond))
	}
	return r.finish(ctx, nil)
}

// RemoveStopped removes each directory in turn while the server is stopped, once in each round. The
// server must serve without the directory, and must then fill an empty one in its place.
func RemoveStopped(ctx context.Context, cfg Config, rounds int) (Result, error) {
	r, err := newRun(cfg, cfg.subdirs())
	if err != nil {
		return Result{}, err
	}
	if err := r.begin(ctx); err != nil {
		return r.res, err
	}
	defer func() { r.srv.Kill() }()
	err = r.loseEach(ctx, rounds, func(n, i int, role string) error {
		dir := r.dirs[i]
		if err := r.loseStopped(ctx, dir); err != nil {
			return fmt.Errorf("round %d, %s: %w", n, filepath.Base(dir), err)
		}
		if err := r.loseStoreOnly(ctx, dir); err != nil {
			return fmt.Errorf("round %d, the store in %s: %w", n, filepath.Base(dir), err)
		}
		r.logf("lost %s (%s) while stopped (%d of %d): %d acked, %d keys",
			filepath.Base(dir), role, n, rounds*len(r.dirs), r.res.Acked, r.res.Keys)
		return nil
	})
	return r.finish(ctx, err)
}

func (r *run) loseStopped(ctx context.Context, dir string) error {
	if err := r.work(ctx, 500*time.Millisecond, time.Second, func() error { return r.srv.Stop(40 * time.Second) }); err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := r.start(ctx); err != nil {
		return err
	}
	if err := r.verify(ctx, "starting without it"); err != nil {
		return err
	}
	if err := r.work(ctx, 300*time.Millisecond, 600*time.Millisecond, func() error { return nil }); err != nil {
		return err
	}
	if err := r.srv.Stop(40 * time.Second); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return r.refill(ctx)
}

// loseStoreOnly removes the store's files, but not the identity of the directory. The server must
// notice the loss and refill the store.
func (r *run) loseStoreOnly(ctx context.Context, dir string) error {
	if err := r.srv.Stop(40 * time.Second); err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(dir, "store")); err != nil {
		return err
	}
	return r.refill(ctx)
}

// refill starts the server with an empty directory in place of a lost one, and waits until every
// chain has all its members again.
func (r *run) refill(ctx context.Context) error {
	if err := r.start(ctx); err != nil {
		return err
	}
	if err := r.verify(ctx, "putting an empty directory in its place"); err != nil {
		return err
	}
	if err := r.waitReplicated(ctx); err != nil {
		return err
	}
	return r.verify(ctx, "filling it again")
}

// waitReplicated waits until another directory may be lost: every chain has all its members, and the
// masters have all their voters.
func (r *run) waitReplicated(ctx context.Context) error {
	wctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for _, name := range []string{"catena_master_chains_below_factor", "catena_master_voters_missing"} {
		if err := r.srv.WaitMetric(wctx, name, 0); err != nil {
			return err
		}
	}
	return nil
}
