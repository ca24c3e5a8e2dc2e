package check

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

const scrubHelp = "Read all data of all stores from their disks now, and replace damaged copies with intact ones. Each store also does this\n" +
	"in the background, once per --scrub-interval. A pass that this command starts runs at full speed, and may slow clients down.\n" +
	"It starts from the beginning, even if another pass is running, and continues after Ctrl-C or a restart.\n\n" +
	"With --wait, the exit code is 0 only if every store was verified, no damage is left, and all voters and copies are available.\n" +
	"--json then prints the fields healthy, found, problems, and stores as in `catena status --json`."

func ScrubCommand(env cli.Env) *cobra.Command {
	f := &scrubFlags{waiter: scrubWaiter{progress: cli.NewProgress(env)}}
	c := &cobra.Command{Use: "scrub", Short: "Verify all data now, and repair what is damaged", Long: scrubHelp + cli.AdminHelp, Args: cli.NoArgs, RunE: f.run}
	f.flags, f.out = cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Flags().BoolVar(&f.wait, "wait", false, "show the progress until all stores are verified and repaired")
	c.Flags().BoolVar(&f.follow, "follow", false, "like --wait, but for the latest requested scrub instead of a new one")
	c.Flags().BoolVar(&f.stop, "stop", false, "stop the requested scrub, and leave the rest to the background scrub")
	c.Flags().DurationVar(&f.waiter.repairTimeout, "repair-timeout", time.Minute, "with --wait, give up on problems that have not changed for this long")
	return c
}

type scrubFlags struct {
	flags              *cli.AdminFlags
	out                *cli.Output
	waiter             scrubWaiter
	wait, follow, stop bool
}

func (f *scrubFlags) run(c *cobra.Command, _ []string) error {
	if f.stop && (f.wait || f.follow) {
		return cli.Usage(errors.New("--stop cannot be combined with --wait or --follow"))
	}
	if f.follow {
		return f.awaitLatest(c.Context())
	}
	in := adminapi.ScrubRequest{ID: rand.Text(), Stop: f.stop}
	var res adminapi.ScrubResponse
	err := f.flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) (err error) {
		res, err = adminapi.OpScrub.Call(ctx, cl, in)
		return err
	})
	switch {
	case err != nil:
		return err
	case f.wait:
		return f.await(c.Context(), in)
	case f.stop:
		return errors.Join(f.out.Print(res, "requested scrub stopped\n"), phrase.ListError("some nodes did not stop the scrub", res.Errors))
	}
	return errors.Join(f.out.Print(res, "scrub requested; `catena scrub --follow` shows its progress\n"), phrase.ListError("some nodes did not start the scrub", res.Errors))
}

func (f *scrubFlags) awaitLatest(ctx context.Context) error {
	var st adminapi.Status
	err := f.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		st, err = adminapi.OpStatus.Call(ctx, cl, nil)
		return err
	})
	if err != nil {
		return err
	}
	id := latestScrubRequest(st.Stores)
	if id == "" {
		return errors.New("no scrub was requested; `catena scrub --wait` starts one")
	}
	return f.await(ctx, adminapi.ScrubRequest{ID: id})
}

// latestScrubRequest returns the ID of the latest request, or "". A store that was away may know only older ones.
func latestScrubRequest(stores []adminapi.Store) (id string) {
	for _, s := range stores {
		if s.Scrub != nil && len(s.Scrub.Requests) > 0 && (id == "" || slices.Contains(s.Scrub.Requests, id)) {
			id = s.Scrub.Requests[len(s.Scrub.Requests)-1]
		}
	}
	return id
}

func (f *scrubFlags) await(ctx context.Context, in adminapi.ScrubRequest) error {
	f.waiter.poll = func(ctx context.Context) (scrubReport, error) { return pollScrub(ctx, f.flags, in) }
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	r, err := f.waiter.run(ctx)
	if err != nil {
		return err
	}
	return errors.Join(f.out.Print(r, r.text()), phrase.ListError("scrub incomplete or damage remains; `catena status` says what to do", r.Problems))
}

// pollScrub returns the state of a request. It repeats the request for stores that have missed it.
func pollScrub(ctx context.Context, f *cli.AdminFlags, in adminapi.ScrubRequest) (r scrubReport, err error) {
	err = f.Call(ctx, func(ctx context.Context, cl adminapi.Client) error {
		st, err := adminapi.OpStatus.Call(ctx, cl, nil)
		if err != nil {
			return err
		}
		if r = scrubReportOf(st, in.ID); r.needsRequest {
			_, err = adminapi.OpScrub.Call(ctx, cl, in)
		}
		return err
	})
	return r, err
}

// scrubReport is the state of a requested scrub.
type scrubReport struct {
	Healthy  bool             `json:"healthy"`
	Found    uint64           `json:"found"`
	Problems []string         `json:"problems"`
	Stores   []adminapi.Store `json:"stores"`

	// running counts the stores whose passes are advancing.
	running int
	// bytes is the number of bytes read so far, and bytesLeft estimates the rest.
	bytes, bytesLeft int64
	// copyLeft is the masters' remaining repair work: see WorkLeft.
	copyLeft int64
	// needsRequest is set if a store missed the request.
	needsRequest bool
	table        [][]string
	damaged      []adminapi.DamagedObject
}

func scrubReportOf(st adminapi.Status, id string) scrubReport {
	r := scrubReport{Problems: []string{}, Stores: status.StoresInUse(st.Stores), table: [][]string{{"store", "read", "found", "directory"}}}
	for _, s := range r.Stores {
		r.addPass(s, id, status.Location(st, s))
		for _, problem := range status.ScrubProblems(s.Scrub) {
			r.addProblem(s, problem)
		}
		if status.IsFailing(s) && s.Replicas > 0 {
			r.addProblem(s, fmt.Sprintf("its disk is failing, and still has %s", phrase.CountOf(s.Replicas, "replica")))
		}
	}
	r.damaged = st.DamagedObjects
	if st.Below > 0 {
		r.copyLeft = cli.WorkLeft(st)
	}
	notDamage := []status.Kind{status.KindSharedHost, status.KindLinkBroken, status.KindFull, status.KindRecordsFull, status.KindMoving}
	if err := status.CheckHealth(st, notDamage...); err != nil {
		r.Problems = append(r.Problems, err.Error())
	}
	r.Healthy = r.running == 0 && len(r.Problems) == 0
	return r
}

func (r *scrubReport) addProblem(s adminapi.Store, problem string) {
	r.Problems = append(r.Problems, fmt.Sprintf("store %.8s: %s", s.ID, problem))
}

// addPass adds the pass of one store.
func (r *scrubReport) addPass(s adminapi.Store, id, dir string) {
	read, found := "?", "?"
	switch sc := s.Scrub; {
	case !s.Alive || s.IsStalled():
		r.addProblem(s, "not verified: it is "+status.HealthText(s))
	case sc == nil:
		r.addProblem(s, "not verified: its node is not responding or runs an older release")
	case !slices.Contains(sc.Requests, id):
		r.addProblem(s, "not verified: it has not received the request")
		r.needsRequest = true
	case !sc.Requested && sc.Stopped:
		r.addProblem(s, "not verified: its pass was stopped")
	case !sc.Requested:
		r.bytes += sc.LastBytes
		r.Found += sc.LastFound
		read, found = phrase.FormatSize(sc.LastBytes), fmt.Sprint(sc.LastFound)
	case sc.Error == "":
		r.running++
		r.bytes += sc.Bytes
		r.bytesLeft += sc.BytesLeft
	}
	r.table = append(r.table, []string{s.ID[:8], read, found, dir})
}

func (r *scrubReport) text() string {
	table := phrase.FormatTable("", r.table)
	switch {
	case !r.Healthy:
		return table + status.ResolvedText(r.damaged)
	case r.Found == 0:
		return table + "verified all stores, and found no damage\n"
	}
	return table + fmt.Sprintf("verified all stores, and repaired all damage (%d found); `catena status` has advice about the disks\n", r.Found)
}

// scrubWaiter polls a requested scrub until its result is known.
type scrubWaiter struct {
	poll          func(context.Context) (scrubReport, error)
	repairTimeout time.Duration
	progress      *cli.Progress
}

// run returns the last report. It requires two consecutive healthy polls, because the masters learn of damage after the store does.
func (w *scrubWaiter) run(ctx context.Context) (last scrubReport, err error) {
	defer w.progress.Clear()
	for lastReplyAt, changedAt := time.Now(), time.Now(); ; {
		r, err := w.poll(ctx)
		switch {
		case err != nil && time.Since(lastReplyAt) >= cli.SilentLimit:
			return r, cli.SilenceError(err, "catena scrub --follow")
		case err != nil:
			w.progress.Show("retrying: " + err.Error())
		case r.running > 0 || r.Healthy != last.Healthy || r.copyLeft != last.copyLeft || !slices.Equal(r.Problems, last.Problems):
			changedAt = time.Now()
		case r.Healthy || time.Since(changedAt) >= w.repairTimeout:
			return r, nil
		}
		if err == nil {
			last, lastReplyAt = r, time.Now()
			w.show(&r)
		}
		select {
		case <-ctx.Done():
			return last, errors.New("stopped waiting, but the scrub continues: `catena scrub --follow` waits again, and `catena scrub --stop` stops it")
		case <-time.After(adminapi.PollEvery):
		}
	}
}

func (w *scrubWaiter) show(r *scrubReport) {
	if r.running > 0 {
		done := min(max(float64(r.bytes)/float64(max(r.bytes+r.bytesLeft, 1)), 0), 1) // the numbers come from other nodes
		w.progress.ShowBar(done, fmt.Sprintf("%s verified, running on %s", phrase.FormatSize(r.bytes), phrase.CountOf(r.running, "store")))
	} else if len(r.Problems) > 0 {
		w.progress.Show(fmt.Sprintf("waiting for repairs (gives up after %s without progress): %s", w.repairTimeout, r.Problems[0]))
	}
}
