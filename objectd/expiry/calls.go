package expiry

import (
	"context"
	"fmt"
	"io"
	"time"

	"catena/chain/tablet"
	"catena/objectd/idle"
)

const (
	// callTimeout limits a query or command, because all other jobs wait for it.
	callTimeout = 10 * time.Second
	// maxSends is the maximum number of attempts for a command whose ObservedTime is refused.
	maxSends = 5
)

// sender sends queries and commands. random is the source of operation ids.
type sender struct {
	index  Index
	random io.Reader
	// disks may be nil.
	disks *idle.Tracker
}

// query sends a query. The status RefusedInvalid becomes an error.
func (s sender) query(ctx context.Context, q tablet.Query) (tablet.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	res, err := s.index.Query(ctx, q.Owner(), q)
	if err == nil && res.Status == tablet.RefusedInvalid {
		err = fmt.Errorf("tablet refused %T: %s", q.Ask, res.Detail)
	}
	return res, err
}

// command sends a command. The status RefusedInvalid becomes an error, and so does an unknown outcome. That is safe because
// all commands of a worker can be repeated.
func (s sender) command(ctx context.Context, cmd tablet.Command) (tablet.Answer, error) {
	if err := s.disks.Await(ctx); err != nil { // a spin-up takes longer than callTimeout
		return tablet.Answer{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := io.ReadFull(s.random, cmd.Op[:]); err != nil {
		return tablet.Answer{}, err
	}
	for range maxSends {
		a, err := s.index.Do(ctx, cmd.Owner(), cmd)
		if err == nil && a.Status == tablet.RefusedInvalid {
			err = fmt.Errorf("tablet refused %T: %s", cmd.Action, a.Detail)
		}
		if err != nil || a.Status != tablet.RefusedObservedTime {
			return a, err
		}
		cmd.ObservedTime = a.Time
	}
	return tablet.Answer{}, fmt.Errorf("the tablet's time advanced during each of %d attempts", maxSends)
}
