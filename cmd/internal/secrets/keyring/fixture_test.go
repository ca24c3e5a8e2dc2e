package keyring

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
)

var (
	firstPair = keys.Pair{Access: "first", Secret: "first-secret"}
	newSecret = adminapi.ReplaceKeysRequest{ClusterSecret: true}
	newPair   = adminapi.ReplaceKeysRequest{AccessKey: "second", SecretKey: "second-secret"}
	errDown   = errors.New("down")
)

func outsideKey(t *testing.T, digit string) rootkey.Set {
	root, err := rootkey.Load(rootkey.Settings{Key: strings.Repeat(digit, 64)})
	require.NoError(t, err)
	return root
}

// world has the masters' map, the network and all disks of a cluster. Its first three nodes are voters.
type world struct {
	t     *testing.T
	nodes []*node

	mu    sync.Mutex
	m     *chain.Map
	files map[string][]byte
	// All nodes crash when stepsLeft falls to 0.
	stepsLeft int
	// used has each secret that a gateway has sealed with, and traffic all keys that were sent.
	used    map[[32]byte]bool
	traffic []byte
}

type node struct {
	*Ring
	w     *world
	id    chain.NodeID
	root  rootkey.Set
	given keys.Pair
	isUp  bool // guarded by w.mu
	stop  func()
}

func newWorld(t *testing.T, size int, root rootkey.Set) *world {
	w := &world{t: t, m: &chain.Map{Feature: chain.NewestFeature}, files: map[string][]byte{}, used: map[[32]byte]bool{}}
	var dirs []string
	for i := range size {
		n := &node{w: w, id: chain.NodeID{byte(i + 1)}, root: root, given: firstPair}
		w.nodes, dirs = append(w.nodes, n), append(dirs, n.dirs()...)
		w.m.Nodes = append(w.m.Nodes, chain.Node{ID: n.id, Roles: Roles, Voter: i < 3})
	}
	_, err := keys.Load(keys.Node{Root: root}, &node{w: w, isUp: true}, dirs, firstPair, true)
	require.NoError(t, err)
	t.Cleanup(w.killAll)
	w.start(w.nodes...)
	return w
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) currentMap() (m *chain.Map) {
	w.locked(func() { m = w.m })
	return m
}

// editMap needs w.mu.
func (w *world) editMap(f func(*chain.Map)) {
	w.m = new(*w.m)
	f(w.m)
	for _, n := range w.nodes {
		notify(n.wake)
	}
}

func (w *world) killAll() {
	for _, n := range w.nodes {
		n.kill()
	}
}

func settle() { time.Sleep(3*retryEvery + time.Millisecond) }

// start starts or restarts nodes, and lets them settle.
func (w *world) start(nodes ...*node) {
	for _, n := range nodes {
		n.kill()
		loaded, err := keys.LoadShared(keys.Node{}, &node{w: w, isUp: true}, n.dirs())
		require.NoError(w.t, err)
		ring := New(Config{
			Loaded: loaded, Node: keys.Node{Root: n.root}, Given: n.given, IsShared: func() bool { return len(w.nodes) > 1 },
			FS: n, Dirs: n.dirs, Log: slog.New(slog.DiscardHandler),
		})
		stop := ring.Start(Cluster{
			Self: chain.Node{ID: n.id}, Map: w.currentMap, SetMark: n.setMark, Call: n.call,
			Subscribe: func(func(*chain.Map)) func() { return func() {} }, WaitCurrent: func(context.Context) {},
		})
		w.locked(func() { n.Ring, n.isUp = ring, true })
		stopGateway := inBackground(n.runGateway)
		n.stop = func() { stopGateway(); stop() }
	}
	settle()
}

func (n *node) runGateway(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-n.Usable():
		defer n.Attach(Gateway{
			Use:   func(_ keys.Keys, s [][32]byte) { n.w.locked(func() { n.w.used[s[0]] = true }) },
			Check: func(context.Context, keys.Keys) error { return nil }, Reseal: func(context.Context) error { return nil },
		})()
		<-ctx.Done()
	}
}

func (n *node) kill() {
	n.w.locked(func() { n.isUp = false })
	if n.stop != nil {
		n.stop()
	}
}

func (n *node) replace(in adminapi.ReplaceKeysRequest) error {
	_, err := n.ReplaceKeys(n.w.t.Context(), in)
	settle()
	return err
}

// requireAgreement checks that the nodes have the same keys, which open all that was ever sealed.
func (w *world) requireAgreement(nodes ...*node) {
	w.t.Helper()
	var used [][32]byte
	w.locked(func() { used = slices.Collect(maps.Keys(w.used)) })
	for _, n := range nodes {
		require.NoError(w.t, errors.Join(n.Err(), n.Problem()))
		require.Equal(w.t, nodes[0].Current().Digest(), n.Current().Digest())
		require.Subset(w.t, n.Current().Secrets(), used)
	}
}

// exposed returns all files and messages.
func (w *world) exposed() (text string) {
	w.locked(func() { text = fmt.Sprintf("%s %s %s", w.files, w.traffic, w.m.Keys) })
	return text
}

// do runs one step of a node, unless that has crashed.
func (n *node) do(f func() error) error {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if n.w.stepsLeft--; n.w.stepsLeft == 0 {
		for _, other := range n.w.nodes {
			other.isUp = false
		}
	}
	if !n.isUp {
		return errDown
	}
	return f()
}

func (n *node) setMark(_ context.Context, from, to string) error {
	return n.do(func() error {
		if n.w.m.Keys != from {
			return errors.New("the mark has changed")
		}
		n.w.editMap(func(m *chain.Map) { m.Keys = to })
		return nil
	})
}

func (n *node) call(ctx context.Context, to chain.NodeID, in Request) (Reply, error) {
	var ring *Ring
	peer := n.w.nodes[to[0]-1]
	if err := peer.do(func() error { ring = peer.Ring; return nil }); err != nil {
		return Reply{}, err
	}
	out, err := ring.Answer(ctx, n.id, in)
	n.w.locked(func() { n.w.traffic = slices.Concat(n.w.traffic, in.Offer, out.Keys) })
	return out, err
}

func (n *node) dirs() []string { return []string{fmt.Sprint(n.id[0], "a"), fmt.Sprint(n.id[0], "b")} }

func (n *node) ReadFile(path string, _ int64) (data []byte, err error) {
	if n.w.locked(func() { data = n.w.files[path] }); data == nil {
		err = fs.ErrNotExist
	}
	return data, err
}

func (n *node) WriteSync(path string, data []byte, _ fs.FileMode) error {
	return n.do(func() error { n.w.files[path] = data; return nil })
}

func (n *node) Rename(from, to string) error {
	return n.do(func() error { n.w.files[to] = n.w.files[from]; delete(n.w.files, from); return nil })
}

func (n *node) Remove(path string) error {
	return n.do(func() error { delete(n.w.files, path); return nil })
}

func (n *node) SyncDir(string) error { return nil }
