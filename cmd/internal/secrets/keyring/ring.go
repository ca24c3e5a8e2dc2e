package keyring

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
)

const (
	// answerTimeout is how long the leader, another node or a disk may take before a ring goes on without it.
	answerTimeout = 3 * time.Second
	// stepTimeout bounds work that may also call Vault.
	stepTimeout = 10 * time.Second
	retryEvery  = time.Second
)

var errStarting = adminapi.Temporary(errors.New("the server is starting: try again in a moment"))

// Config configures a Ring.
type Config struct {
	// Loaded is zero on a node that only has stores. Its ring must not be started.
	Loaded keys.Decision
	Node   keys.Node
	// Given is the pair from the settings, or zero.
	Given keys.Pair
	// ToleratesGiven makes a node of a shared cluster ignore a pair that contradicts the cluster's, instead of refusing requests.
	ToleratesGiven bool
	// IsShared reports whether the cluster has had other nodes.
	IsShared func() bool
	FS       dirfile.FS
	Dirs     func() []string
	Log      *slog.Logger
}

// Cluster connects a ring to the masters and the other nodes.
type Cluster struct {
	Self chain.Node
	// Map may return nil.
	Map       func() *chain.Map
	Subscribe func(func(*chain.Map)) (cancel func())
	// WaitCurrent returns when a leader has confirmed the map, or the context ends.
	WaitCurrent func(context.Context)
	// SetMark changes chain.Map.Keys by compare-and-set.
	SetMark func(ctx context.Context, from, to string) error
	// Call returns the result of Answer on another node.
	Call func(context.Context, chain.NodeID, Request) (Reply, error)
}

// held is what the directories of a node should have. It is immutable.
type held struct{ current, next keys.Keys }

// Ring holds the keys of a node. It is safe for concurrent use.
type Ring struct {
	cfg  Config
	held atomic.Pointer[held]
	// cluster is set before started is closed. tried is closed after the first step, and usable once the keys may be used.
	cluster                Cluster
	started, tried, usable chan struct{}
	// problem has the result of the last step.
	problem atomic.Pointer[error]
	// superseded is set while the node cannot open newer keys that it was sent. Its own may have leaked, so it must not serve.
	superseded atomic.Pointer[error]
	wake       chan struct{}

	// changing serializes the changes of held.
	changing *semaphore.Weighted
	gateway  atomic.Pointer[attached]
	dirs     sync.Map // path to *directory
}

// New returns a ring. It calls neither a disk nor Vault.
func New(cfg Config) *Ring {
	r := &Ring{
		cfg: cfg, started: make(chan struct{}), tried: make(chan struct{}), usable: make(chan struct{}),
		wake: make(chan struct{}, 1), changing: semaphore.NewWeighted(1),
	}
	r.held.Store(&held{cfg.Loaded.Keys, cfg.Loaded.Next})
	r.problem.Store(new(error))
	if !cfg.Node.Root.IsOutside() { // otherwise a crash may have left another file unsealed
		for _, path := range cfg.Dirs() {
			r.directory(path).stored.Store(r.held.Load())
		}
	}
	if !cfg.IsShared() && !cfg.Loaded.Keys.IsLocked() && cfg.Loaded.Next.IsZero() { // no newer keys can exist
		r.release()
	}
	return r
}

// Current returns the keys in force. They may be locked or outdated until Usable is closed.
func (r *Ring) Current() keys.Keys { return r.held.Load().current }

// FirstAccount returns the canonical id of the first account, which never changes.
func (r *Ring) FirstAccount() string { return r.Current().FirstAccount() }

// Secrets returns the cluster secret, which seals, followed by all others that may have sealed something.
func (r *Ring) Secrets() [][32]byte { return r.held.Load().secrets() }

func (h *held) secrets() [][32]byte {
	all := h.current.Secrets()
	if !h.next.IsZero() && !h.next.IsLocked() && !h.current.HasSecretOf(h.next) { // another node may see the commit first
		all = append(all, h.next.ClusterSecret)
	}
	return all
}

// IsOutdated reports whether the map names newer keys than Current. The ring must be started.
func (r *Ring) IsOutdated() bool {
	return markOf(r.cluster.Map()).Current.Generation > r.Current().Generation
}

// Usable returns a channel that is closed once the node may serve requests with its keys.
func (r *Ring) Usable() <-chan struct{} { return r.usable }

// Err returns why the keys are not usable, or nil. It can fail again after Usable is closed.
func (r *Ring) Err() error {
	problem, superseded := r.Problem(), r.superseded.Load()
	switch {
	case superseded != nil:
		return *superseded
	case isClosed(r.usable):
		return nil
	case problem != nil:
		return problem
	}
	return errStarting
}

// Settle is like Err, but first waits a bounded time for a started ring to try its keys.
func (r *Ring) Settle(ctx context.Context) error {
	if isClosed(r.started) {
		select {
		case <-r.usable:
		case <-r.tried:
		case <-ctx.Done():
		}
	}
	return r.Err()
}

// Problem returns why the keys are not open, up to date, sealed and stored, or nil.
func (r *Ring) Problem() error { return *r.problem.Load() }

// Start keeps the keys up to date in the background.
func (r *Ring) Start(c Cluster) (stop func()) {
	r.cluster = c
	close(r.started)
	unsubscribe := c.Subscribe(func(*chain.Map) { notify(r.wake) })
	return inBackground(func(ctx context.Context) {
		defer unsubscribe()
		if m := c.Map(); !isClosed(r.usable) && (m == nil || m.Feature >= chain.FeatureSecrets) {
			// The stored map does not show a replacement that this node has missed.
			limited, cancel := context.WithTimeout(ctx, answerTimeout)
			c.WaitCurrent(limited)
			cancel()
		}
		markTried := sync.OnceFunc(func() { close(r.tried) })
		repeat(ctx, r.wake, func() error { defer markTried(); return r.step(ctx) })
	})
}

// step brings the keys in line with the map and the settings, and records the outcome.
func (r *Ring) step(ctx context.Context) error {
	if err := r.changing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer r.changing.Release(1)
	limited, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	err := r.open(limited)
	if err == nil {
		// Outdated keys are admitted while no node sends newer ones. If those are lost, the operator needs the old pair to repair the cluster.
		err = errors.Join(r.catchUp(limited), r.admit(limited), r.seal(limited), r.store(limited), r.correctMark(limited))
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	switch before := *r.problem.Swap(&err); {
	case err != nil && before == nil:
		r.cfg.Log.Error("the keys need attention; retrying every second", "serves_requests", r.Err() == nil, "err", err)
	case err == nil && before != nil:
		r.cfg.Log.Info("the keys are in order again")
	}
	return err
}

func (r *Ring) publish(current, next keys.Keys) {
	r.held.Store(&held{current, next})
	r.informGateway()
}

// convert applies a method like Keys.Open to the held keys, and publishes them if that is a change.
func (r *Ring) convert(ctx context.Context, f func(keys.Keys, context.Context, rootkey.Set) (keys.Keys, error), root rootkey.Set) error {
	h, changed := *r.held.Load(), false
	for _, k := range []*keys.Keys{&h.current, &h.next} {
		if k.IsZero() {
			continue
		}
		converted, err := f(*k, ctx, root)
		if err != nil {
			return err
		}
		changed = changed || converted.Counter != k.Counter || k.IsLocked()
		*k = converted
	}
	if changed {
		r.publish(h.current, h.next)
	}
	return nil
}

func (r *Ring) open(ctx context.Context) error {
	return r.convert(ctx, keys.Keys.Open, r.cfg.Node.Root)
}

func (r *Ring) seal(ctx context.Context) error { return r.convert(ctx, keys.Keys.Seal, r.sealer()) }

// Reseal writes the files of this node again, under the newest version of the outside root key.
func (r *Ring) Reseal(ctx context.Context) error {
	if err := r.changing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer r.changing.Release(1)
	defer notify(r.wake)
	if err := r.open(ctx); err != nil {
		return err
	}
	return errors.Join(r.convert(ctx, keys.Keys.Reseal, r.sealer()), r.store(ctx))
}

// sealer returns the root key for files. It has none while an earlier release must be able to read them.
func (r *Ring) sealer() rootkey.Set {
	if m := r.cluster.Map(); r.Current().SealedBy() == "" && (m == nil || m.Feature < chain.FeatureEncryption) {
		return rootkey.Set{}
	}
	return r.cfg.Node.Root
}

// catchUp adopts the keys that the map names, if they are newer.
func (r *Ring) catchUp(ctx context.Context) (err error) {
	h, want := r.held.Load(), markOf(r.cluster.Map()).Current
	if want.Generation <= h.current.Generation {
		return nil
	}
	k, next := h.next, h.next
	if versionOf(k) != want {
		if k, err = r.fetch(ctx, want); err != nil {
			err = fmt.Errorf("this node has keys of generation %d, and lacks generation %d: %w", h.current.Generation, want.Generation, err)
			if !errors.Is(err, errNotFetched) {
				r.superseded.Store(new(err))
			}
			return err
		}
	}
	if !next.Supersedes(k) {
		next = keys.Keys{}
	}
	k.Counter = max(h.current.Counter+1, r.cfg.Node.Counter())
	r.publish(k, next)
	r.superseded.Store(nil)
	r.cfg.Log.Info("keys replaced", "generation", k.Generation, "access_key", k.Access)
	return nil
}

// admit compares the keys with the pair in the settings, and makes them usable.
func (r *Ring) admit(ctx context.Context) error {
	switch h := r.held.Load(); {
	case isClosed(r.usable), r.superseded.Load() != nil:
		return nil
	case !h.current.Contradicts(r.cfg.Given):
	case r.cfg.IsShared() && r.cfg.ToleratesGiven:
		r.cfg.Log.Warn("the admin credentials in the settings are NOT IN EFFECT, and the earlier ones still work: a cluster changes them "+
			"only with `catena secrets replace admin-credentials --dir DIR --new-access-key-file FILE --new-secret-key-file FILE`, on any one host; "+
			"see docs/reference/cluster.md#change-the-root-password",
			"access_key", r.cfg.Given.Access, "in_effect", h.current.Access)
	case r.cfg.IsShared():
		return h.current.CheckGiven(r.cfg.Given)
	default: // keys.Load cannot do this for locked keys
		k, err := r.cfg.Node.Override(h.current, r.cfg.Given)
		if err == nil {
			k, err = k.Seal(ctx, r.sealer())
		}
		if err != nil {
			return err
		}
		r.cfg.Log.Warn("replacing the stored keys with those from the environment", "stored", h.current.Access, "access_key", k.Access)
		r.publish(k, h.next)
	}
	r.release()
	return nil
}

func (r *Ring) release() {
	if r.Current().HasRetired(r.cfg.Given) {
		r.cfg.Log.Warn("ignoring the admin credentials in the settings, because they were replaced: remove or update them", "access_key", r.cfg.Given.Access)
	}
	close(r.usable)
}

// correctMark records keys that the settings of a cluster's only node have changed, or that a restore of the masters has forgotten.
// Other nodes could not fetch them otherwise.
func (r *Ring) correctMark(ctx context.Context) error {
	m, k := r.cluster.Map(), r.Current()
	if k.Generation == 0 || m == nil || m.Feature < chain.FeatureSecrets || r.cfg.IsShared() {
		return nil
	}
	if known := markOf(m).Current; known.Generation > k.Generation || known == versionOf(k) {
		return nil
	}
	return r.cluster.SetMark(ctx, m.Keys, mark{Current: versionOf(k)}.encode())
}
