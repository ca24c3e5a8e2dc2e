package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin"
)

const scrubHelp = "Read all data of all stores from their disks now, and replace damaged copies by intact ones. Each store also does this\n" +
	"by itself, slowly, once in --scrub-interval. A pass that this command starts runs at full speed, and may slow clients down.\n\n" +
	"With --wait, the exit code is 0 only if every store was verified, no damage is left, and all voters and copies are in place.\n" +
	"--json then prints the fields healthy, found, problems, and stores as in `catena status --json`."

func scrubCommand(env environment) *cobra.Command {
	var wait bool
	w := &scrubWaiter{progress: newProgress(env)}
	c := &cobra.Command{Use: "scrub", Short: "Verify all data now, and repair what is damaged", Long: scrubHelp + adminHelp, Args: noArgs}
	flags, out := addAdminFlags(c, env), addOutput(c, env)
	c.Flags().BoolVar(&wait, "wait", false, "show the progress until all stores are verified and repaired")
	c.Flags().DurationVar(&w.patience, "repair-timeout", time.Minute, "with --wait, give up on problems that have not changed for this long")
	c.RunE = func(c *cobra.Command, _ []string) error {
		in := admin.ScrubRequest{ID: rand.Text()}
		var res admin.ScrubResponse
		err := flags.call(c.Context(), func(ctx context.Context, cl admin.Client) (err error) { res, err = cl.Scrub(ctx, in); return err })
		if err != nil {
			return err
		}
		if !wait {
			return errors.Join(out.print(res, "scrub requested; `catena status` shows its progress\n"), listError("some nodes have not started it", res.Errors))
		}
		w.poll = func(ctx context.Context) (scrubReport, error) { return flags.pollScrub(ctx, in) }
		ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		r, err := w.run(ctx)
		if err != nil {
			return err
		}
		return errors.Join(out.print(r, r.text()), listError("not everything is verified and intact; `catena status` says what to do", r.Problems))
	}
	return c
}

// listError returns an error with a line for each item, or nil if there are none.
func listError(title string, items []string) error {
	if len(items) == 0 {
		return nil
	}
	return errors.New(title + "\n  " + strings.Join(items, "\n  "))
}

// pollScrub returns the state of a request. It repeats the request for stores that have missed it.
func (f *adminFlags) pollScrub(ctx context.Context, in admin.ScrubRequest) (r scrubReport, err error) {
	err = f.call(ctx, func(ctx context.Context, cl admin.Client) error {
		st, err := cl.Status(ctx)
		if err != nil {
			return err
		}
		if r = scrubReportOf(st, in.ID); r.needsRequest {
			_, err = cl.Scrub(ctx, in)
		}
		return err
	})
	return r, err
}

// scrubReport is the state of a requested scrub.
type scrubReport struct {
	Healthy  bool          `json:"healthy"`
	Found    uint64        `json:"found"`
	Problems []string      `json:"problems"`
	Stores   []admin.Store `json:"stores"`

	// running counts the stores whose passes are advancing. They have bytesLeft to read, and the masters have copyLeft to copy.
	running                    int
	bytes, bytesLeft, copyLeft int64
	needsRequest               bool
	rows                       [][]string
}

func scrubReportOf(st admin.Status, id string) scrubReport {
	r := scrubReport{Problems: []string{}, Stores: storesInUse(st.Stores), rows: [][]string{{"store", "read", "found", "directory"}}}
	for _, s := range r.Stores {
		r.addPass(s, id, location(st, s))
		for _, problem := range scrubProblems(s.Scrub) {
			r.addProblem(s, problem)
		}
		if isFailing(s) && s.Replicas > 0 {
			r.addProblem(s, fmt.Sprintf("its disk is failing, and still has %s", countOf(s.Replicas, "replica")))
		}
	}
	if st.Below > 0 {
		r.copyLeft = workLeft(st)
	}
	st.SharingHost = 0 // that is not damage
	if err := checkHealth(st); err != nil {
		r.Problems = append(r.Problems, err.Error())
	}
	r.Healthy = r.running == 0 && len(r.Problems) == 0
	return r
}

func (r *scrubReport) addProblem(s admin.Store, problem string) {
	r.Problems = append(r.Problems, fmt.Sprintf("store %.8s: %s", s.ID, problem))
}

// addPass adds the pass of one store.
func (r *scrubReport) addPass(s admin.Store, id, dir string) {
	read, found := "?", "?"
	switch sc := s.Scrub; {
	case !s.Alive || s.Inaccessible || !s.HangingSince.IsZero():
		r.addProblem(s, "not verified: it is "+healthText(s))
	case sc == nil:
		r.addProblem(s, "not verified: its node does not respond, or has an older release")
	case !slices.Contains(sc.Requests, id):
		r.addProblem(s, "not verified: it has not received the request")
		r.needsRequest = true
	case !sc.Requested:
		r.bytes, r.Found = r.bytes+sc.LastBytes, r.Found+sc.LastFound
		read, found = formatSize(sc.LastBytes), fmt.Sprint(sc.LastFound)
	case sc.Error == "":
		r.running, r.bytes, r.bytesLeft = r.running+1, r.bytes+sc.Bytes, r.bytesLeft+sc.BytesLeft
	}
	r.rows = append(r.rows, []string{s.ID[:8], read, found, dir})
}

func (r *scrubReport) text() string {
	table := formatTable("", r.rows)
	switch {
	case !r.Healthy:
		return table
	case r.Found == 0:
		return table + "verified all stores, and found no damage\n"
	}
	return table + fmt.Sprintf("verified all stores, and repaired all damage (%d found); `catena status` has advice about the disks\n", r.Found)
}

// scrubWaiter polls a requested scrub until its result is known.
type scrubWaiter struct {
	poll     func(context.Context) (scrubReport, error)
	patience time.Duration
	progress *progress
}

// run returns the last report. Health must hold in two polls, because the masters learn of damage after the store does.
func (w *scrubWaiter) run(ctx context.Context) (last scrubReport, err error) {
	defer w.progress.clear()
	for heardAt, changedAt := time.Now(), time.Now(); ; {
		r, err := w.poll(ctx)
		switch {
		case err != nil && time.Since(heardAt) >= silentLimit:
			return r, err
		case err != nil:
			w.progress.show("retrying: " + err.Error())
		case r.running > 0 || r.Healthy != last.Healthy || r.copyLeft != last.copyLeft || !slices.Equal(r.Problems, last.Problems):
			changedAt = time.Now()
		case r.Healthy || time.Since(changedAt) >= w.patience:
			return r, nil
		}
		if err == nil {
			last, heardAt = r, time.Now()
			w.show(&r)
		}
		select {
		case <-ctx.Done():
			return last, errors.New("stopped waiting, but the scrub continues: `catena status` shows its progress")
		case <-time.After(pollEvery):
		}
	}
}

func (w *scrubWaiter) show(r *scrubReport) {
	if r.running > 0 {
		done := min(max(float64(r.bytes)/float64(max(r.bytes+r.bytesLeft, 1)), 0), 1) // the numbers come from other nodes
		w.progress.showBar(done, fmt.Sprintf("%s verified, running on %s", formatSize(r.bytes), countOf(r.running, "store")))
	} else if len(r.Problems) > 0 {
		w.progress.show("waiting for repairs: " + r.Problems[0])
	}
}
