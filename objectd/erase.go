package objectd

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/objectd/store"
)

// EraseRequest asks all disks of a node for one of the two steps that remove old content from their files. The node works in the
// background, as long as the request is repeated. It forgets the work when it restarts, and then begins again.
type EraseRequest struct {
	// Job identifies the work. Its first request counts, and later ones only ask for the progress. It ends the earlier job of Bucket.
	Bucket string `json:"bucket"`
	Job    string `json:"job"`
	// Skip has the stores that have reported EraseDone. They do not begin again after a restart, and report nothing.
	Skip []chain.StoreID `json:"skip,omitempty"`
	// Leftovers selects the first step, which changes nothing. If it is nil, the disks run store.Store.Erase.
	Leftovers *LeftoverCheck `json:"leftovers,omitempty"`
}

// EraseReason is why a disk has not completed an EraseRequest.
type EraseReason string

// The values of EraseReason.
const (
	// EraseDone means that nothing is left to do.
	EraseDone EraseReason = "done"
	// EraseWorking means that the disk is checking or erasing. Detail is the last error, if any.
	EraseWorking EraseReason = "working"
	// EraseFailed means that the disk does not work, and EraseFull that it has no space for the work.
	EraseFailed EraseReason = "failed"
	EraseFull   EraseReason = "full"
	// EraseSetAside means that repairs have left the files in Paths.
	EraseSetAside EraseReason = "set_aside"
	// EraseFormer and EraseJoining mean that the disk has a replica of Chain that does not serve, and may lack deletes.
	EraseFormer  EraseReason = "former"
	EraseJoining EraseReason = "joining"
	// EraseQuarantined and EraseOrphan mean that the disk has a chunk of Chain to which no row refers.
	EraseQuarantined EraseReason = "quarantined"
	EraseOrphan      EraseReason = "orphan"
)

// EraseState is the progress of an EraseRequest on one disk.
type EraseState struct {
	Store  chain.StoreID `json:"store"`
	Dir    string        `json:"dir"`
	Reason EraseReason   `json:"reason"`
	Chain  chain.ChainID `json:"chain,omitempty"`
	Detail string        `json:"detail,omitempty"`
	Paths  []string      `json:"paths,omitempty"`
	// Left is that of store.EraseProgress.
	Left int64 `json:"left,omitempty"`
	// Until is about when the reason ends. It is zero if that is unknown.
	Until time.Time `json:"until,omitzero"`
}

// eraseExpiry is how long a disk continues and remembers a request that is not repeated. The work can take days, so it must
// outlast an outage of the gateways.
const eraseExpiry = 24 * time.Hour

// eraseTasks has the EraseRequests of one disk.
type eraseTasks struct {
	mu       sync.Mutex
	byBucket map[string]*eraseTask
}

type eraseTask struct {
	job    string
	cancel context.CancelFunc
	expiry *time.Timer
	// state is nil until the task has a result, or has found something to wait for.
	state atomic.Pointer[EraseState]
}

// Erase begins or continues a request on all disks, and returns their states. It never waits for a disk.
func (n *Node) Erase(q EraseRequest) (states []EraseState) {
	for _, d := range n.disks() {
		if slices.Contains(q.Skip, d.id) {
			continue
		}
		state := n.eraseOn(d, q)
		state.Store, state.Dir = d.id, d.dir
		states = append(states, state)
	}
	return states
}

func (n *Node) eraseOn(d *disk, q EraseRequest) EraseState {
	if err := d.failure(); err != nil {
		return EraseState{Reason: EraseFailed, Detail: err.Error()}
	}
	if state := n.renewEraseTask(d, q).state.Load(); state != nil {
		return *state
	}
	if q.Leftovers != nil {
		return EraseState{Reason: EraseWorking}
	}
	return eraseStateOf(d.st.EraseProgress(), time.Now())
}

// renewEraseTask returns the task of a request, and starts it if it is new.
func (n *Node) renewEraseTask(d *disk, q EraseRequest) *eraseTask {
	tasks := &d.erasing
	tasks.mu.Lock()
	defer tasks.mu.Unlock()
	if old := tasks.byBucket[q.Bucket]; old != nil {
		isLive := old.expiry.Stop()
		if isLive && old.job == q.Job {
			old.expiry.Reset(eraseExpiry)
			return old
		}
		old.cancel()
	}
	ctx, cancel := context.WithCancel(n.background)
	t := &eraseTask{job: q.Job, cancel: cancel}
	t.expiry = time.AfterFunc(eraseExpiry, func() {
		cancel()
		tasks.forget(q.Bucket, t)
	})
	if tasks.byBucket == nil {
		tasks.byBucket = map[string]*eraseTask{}
	}
	tasks.byBucket[q.Bucket] = t
	if q.Leftovers != nil {
		search := &leftoverSearch{nodeView: &n.nodeView, replicas: &n.replicas, currentMap: n.currentMap, disk: d, check: *q.Leftovers, state: &t.state}
		go search.run(ctx)
	} else {
		go t.eraseStore(ctx, d, n.cfg.Logger)
	}
	return t
}

// forget removes a task, unless a new one has replaced it.
func (tasks *eraseTasks) forget(bucket string, t *eraseTask) {
	tasks.mu.Lock()
	defer tasks.mu.Unlock()
	if tasks.byBucket[bucket] == t {
		delete(tasks.byBucket, bucket)
	}
}

func (t *eraseTask) eraseStore(ctx context.Context, d *disk, log *slog.Logger) {
	began := time.Now()
	if err := d.use(func() error { return d.st.Erase(ctx) }); err != nil {
		t.state.Store(&EraseState{Reason: EraseFailed, Detail: err.Error()})
		return
	}
	log.Info("deleted data erased", "store", d.id.String(), "took", time.Since(began))
	t.state.Store(&EraseState{Reason: EraseDone})
}

// eraseStateOf describes a running erasure. It estimates the end from the rate so far.
func eraseStateOf(p store.EraseProgress, now time.Time) EraseState {
	state := EraseState{Reason: EraseWorking, Left: p.Left, Paths: p.SetAside}
	switch done := p.Total - p.Left; {
	case p.IsFull:
		state.Reason = EraseFull
	case len(p.SetAside) > 0:
		state.Reason = EraseSetAside
	case p.Err != nil:
		state.Detail = p.Err.Error()
	case done > 0 && p.Left > 0:
		state.Until = now.Add(time.Duration(float64(now.Sub(p.Began)) * float64(p.Left) / float64(done)))
	}
	return state
}
