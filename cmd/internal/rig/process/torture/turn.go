package torture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

// loseEach calls lose for each directory in each round, in the order of pick, until the time of the
// run is over. n counts the calls from 1. role is the current role of the directory's master,
// leader or follower.
func (r *run) loseEach(ctx context.Context, rounds int, lose func(n, dir int, role string) error) error {
	for n := 0; n < rounds*len(r.dirs); {
		left := make([]int, len(r.dirs))
		for i := range left {
			left[i] = i
		}
		for len(left) > 0 {
			if !r.hasTime(ctx) {
				return ctx.Err()
			}
			leader, err := r.leader(ctx)
			if err != nil {
				return err
			}
			at, role := pick(left, leader, len(r.dirs)-len(left))
			n++
			if err := lose(n, left[at], role); err != nil {
				return err
			}
			left = slices.Delete(left, at, at+1)
			r.res.Rounds = n
			if role == "leader" {
				r.res.Leaders++
			}
		}
	}
	return nil
}

// pick chooses the next directory to lose in a round, after gone others. It alternates between the
// leader's directory and one of a follower, as long as there is one. Of three directories, the
// first is always the leader's and the second a follower's.
func pick(left []int, leader, gone int) (at int, role string) {
	at = slices.IndexFunc(left, func(dir int) bool { return (dir == leader) == (gone%2 == 0) })
	at = max(at, 0)
	if left[at] == leader {
		return at, "leader"
	}
	return at, "follower"
}

// leader returns the index of the directory with the leading master.
func (r *run) leader(ctx context.Context) (int, error) {
	st, err := r.status(ctx)
	if err != nil {
		return 0, fmt.Errorf("torture: find leader: %w", err)
	}
	for _, s := range st.Stores {
		if s.ID == st.Leader {
			if i := slices.Index(r.dirs, s.Path); i >= 0 {
				return i, nil
			}
		}
	}
	return 0, fmt.Errorf("torture: no directory of %v has the leader %q", r.dirs, st.Leader)
}

func (r *run) status(ctx context.Context) (adminapi.Status, error) {
	return adminapi.OpStatus.Call(ctx, r.srv.AdminClient(), nil)
}

// command runs an operator's command against the server. It returns an error unless the exit code is 0.
func (r *run) command(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	_, err := harness.Output(r.options.Operator(ctx, args...))
	return err
}
