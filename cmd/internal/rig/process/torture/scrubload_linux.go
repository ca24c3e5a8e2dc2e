package torture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
)

// scrubLoad requests one scrub after another.
type scrubLoad struct {
	// requested counts the scrubs. interrupted counts the faults before which all stores were last seen scrubbing.
	requested, interrupted int
}

// start keeps scrubs running until stop is called, just before a fault. The last scrub continues.
// stop returns an error if a store has found damage.
func (l *scrubLoad) start(ctx context.Context, client adminapi.Client) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() { result <- l.run(ctx, client) }()
	return func() error {
		cancel()
		return <-result
	}
}

func (l *scrubLoad) run(ctx context.Context, client adminapi.Client) error {
	isIdle := func(s adminapi.Store) bool { return s.Scrub != nil && !s.Scrub.Requested }
	isRunning := false
	for ctx.Err() == nil {
		st, err := adminapi.OpStatus.Call(ctx, client, nil)
		if damage := checkUndamaged(st.Stores); damage != nil {
			return damage
		}
		if err == nil { // otherwise the next poll tries again
			isRunning = !slices.ContainsFunc(st.Stores, isIdle) || l.request(ctx, client)
		}
		retry.Pause(ctx, 50*time.Millisecond)
	}
	if isRunning {
		l.interrupted++
	}
	return nil
}

// request starts a scrub, and reports whether all stores have accepted it.
func (l *scrubLoad) request(ctx context.Context, client adminapi.Client) bool {
	l.requested++
	resp, err := adminapi.OpScrub.Call(ctx, client, adminapi.ScrubRequest{ID: fmt.Sprint("torture", l.requested)})
	return err == nil && len(resp.Errors) == 0
}

// checkUndamaged returns an error if a store has ever found damage. A repair would hide what a power cut has destroyed.
func checkUndamaged(stores []adminapi.Store) error {
	for _, s := range stores {
		if s.Space != nil && s.Space.DamagedReads > 0 {
			return fmt.Errorf("torture: the store in %s counts %d damaged reads", s.Path, s.Space.DamagedReads)
		}
	}
	return nil
}
