package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/siege"
)

// recoveryTime bounds how long the server may take to recover from an attack.
const recoveryTime = 2 * time.Minute

// siegeRequests is the default of -max-requests, a third of the server's default. Attacks that occupy all requests would
// need too much processor time otherwise.
const siegeRequests = 500

// siegeRun is a run with the measurements of its phases.
type siegeRun struct {
	*run
	target  siege.Target
	quiet   *phase
	attacks []*phase
	log     harness.Log

	mu      sync.Mutex
	current *phase
}

// Siege attacks the server in turns while eight clients use it. The first third of each turn is
// quiet, then all attacks of the turn run at once. A round is one turn. If rounds is 0, there is
// one round for each turn in Config.Turns.
//
// If the server does not recover from an attack or uses too much memory, it is restarted before the
// next attack.
func Siege(ctx context.Context, cfg Config, rounds int) (Result, error) {
	turns, err := siegeTurns(cfg.Turns)
	if err != nil {
		return Result{}, err
	}
	if rounds == 0 {
		rounds = len(turns)
	}
	if err := checkDescriptors(turns); err != nil {
		return Result{}, err
	}
	s, err := newSiege(cfg)
	if err != nil {
		return Result{}, err
	}
	if err := s.begin(ctx); err != nil {
		return s.res, err
	}
	defer func() { s.srv.Kill() }()
	if s.target, err = siege.Prepare(ctx, s.srv.S3, s.srv.Admin, s.srv.AccessKey, s.srv.SecretKey); err != nil {
		return s.res, err
	}
	s.logf("Each line: attacks; median/p99 of the clients in ms, in brackets those of the quiet phases so far; " +
		"operations that failed for good; the server's peak memory; processor time; what the attackers did.")
	lengths := turnLengths(turns, rounds, cfg.Length)
	for n := 1; n <= rounds && err == nil && s.hasTime(ctx); n++ {
		err = s.turn(ctx, n, turns[(n-1)%len(turns)], lengths[n-1])
		s.res.Rounds = n
	}
	if ctx.Err() != nil {
		return s.res, ctx.Err()
	}
	s.res.Figures = s.figures()
	for _, miss := range missedLatencyGoals(s.quiet, s.attacks) {
		s.logf("goal MISSED: %s", miss)
	}
	return s.res, errors.Join(siegeVerdict(s.quiet, s.attacks), err)
}

func newSiege(cfg Config) (*siegeRun, error) {
	r, err := newRunWithoutLoad(cfg, cfg.subdirs())
	if err != nil {
		return nil, err
	}
	r.options.Wrap = harness.LimitFiles(cfg.Descriptors)
	if cfg.MaxRequests != 0 {
		r.options.Args = append(r.options.Args, "--max-requests", fmt.Sprint(cfg.MaxRequests))
	}
	s := &siegeRun{run: r, quiet: newPhase("quiet")}
	r.options.Log = io.MultiWriter(&s.log, r.options.Log)
	users := load.Users(load.Writers(r.Writers, r.Keys, 2<<20, 0), clientInterval, clientTimeout)
	return s, r.newLoad(users, &reconnecting{next: newTransport()}, s.observe)
}

// reconnecting closes the connection after every 20th request, since real clients reconnect from
// time to time.
type reconnecting struct {
	next http.RoundTripper
	n    atomic.Uint64
}

func (r *reconnecting) RoundTrip(req *http.Request) (*http.Response, error) {
	if r.n.Add(1)%20 == 0 {
		req = req.WithContext(req.Context()) // a copy: the request is not ours
		req.Close = true
	}
	return r.next.RoundTrip(req)
}

func (s *siegeRun) observe(op load.Operation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current.observe(op)
}

// turn measures the clients alone and then during the attacks.
func (s *siegeRun) turn(ctx context.Context, n int, t turn, length time.Duration) error {
	elections := s.log.Elections()
	if elections == 0 {
		return errors.New("siege: no election in the server's log: cannot count lost leaders")
	}
	s.quiet.merge(s.phase(ctx, "quiet", length/3, nil))
	p := s.phase(ctx, t.name, length*2/3, func(ctx context.Context) (attackReport, error) { return s.attack(ctx, n, t.attacks) })
	if ctx.Err() != nil {
		return ctx.Err()
	}
	p.saturated = t.saturates()
	p.recoveryErr = s.awaitRecovery(ctx)
	p.leadersLost = s.log.Elections() - elections
	s.res.Leaders += p.leadersLost
	s.attacks = append(s.attacks, p)
	for _, err := range violations(p) {
		s.logf("  BROKEN: %v", err)
	}
	if p.recoveryErr == nil && p.memory <= siegeMemory {
		return nil
	}
	return s.restart(ctx)
}

// phase measures the clients for the given time, during an attack if it is not nil.
func (s *siegeRun) phase(ctx context.Context, name string, length time.Duration, attack func(context.Context) (attackReport, error)) *phase {
	p := newPhase(name)
	s.mu.Lock()
	s.current = p
	s.mu.Unlock()
	_ = s.srv.ResetPeakMemory() // if it fails, the peak may be an earlier phase's
	ctx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	begin, used := time.Now(), processorTime()
	var report attackReport
	var wg sync.WaitGroup
	if attack != nil {
		wg.Go(func() { report, p.incomplete = attack(ctx) })
	}
	wg.Go(func() { s.load.Run(ctx, s.sdk) })
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	s.watch(p, done, cancel)
	p.duration, p.clients, p.attackers = time.Since(begin), processorTime()-used, report.processor
	if attack != nil {
		s.logf("%s; %s", p.line(s.quiet), report.text)
	}
	return p
}

// watch samples the server's memory until the phase is done. It ends the phase if the
// server ends.
func (s *siegeRun) watch(p *phase, done <-chan struct{}, end func()) {
	ended := s.srv.Done()
	for {
		if peak, err := s.srv.PeakMemory(); err == nil {
			p.memory = peak
		}
		select {
		case <-done:
			return
		case <-ended:
			end()
			ended = nil
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// attackReport is what several attacks did, and the processor time that they used.
type attackReport struct {
	text      string
	processor time.Duration
}

// attack runs each attack in its own process, all at once, and returns their reports. Every fourth
// uses the address of the clients, and all others have their own addresses. It fails if an attack
// has not tested the server.
func (s *siegeRun) attack(ctx context.Context, turn int, attacks []siege.Attack) (attackReport, error) {
	did, used, errs := make([]string, len(attacks)), make([]time.Duration, len(attacks)), make([]error, len(attacks))
	var wg sync.WaitGroup
	for i, a := range attacks {
		source := "127.0.0.1"
		if (turn+i)%4 != 0 {
			source = fmt.Sprintf("127.0.%d.%d", i+1, turn%250+1)
		}
		wg.Go(func() {
			r, err := siege.Crowd{Target: s.target, Attack: a.Name, Source: source}.Run(ctx, s.Attackers...)
			did[i], used[i] = fmt.Sprintf("%s from %s: %s", a.Name, source, r), r.Processor
			if err == nil {
				err = a.CheckTested(r)
			}
			errs[i] = err
		})
	}
	wg.Wait()
	report := attackReport{text: strings.Join(did, "; ")}
	for _, u := range used {
		report.processor += u
	}
	return report, errors.Join(errs...)
}

// awaitRecovery waits until the server is healthy again and verifies every
// acknowledged object.
func (s *siegeRun) awaitRecovery(ctx context.Context) error {
	rctx, cancel := context.WithTimeout(ctx, recoveryTime)
	defer cancel()
	if err := s.srv.WaitReady(rctx); err != nil {
		return err
	}
	if err := s.waitReplicated(rctx); err != nil {
		return err
	}
	return s.verify(ctx, "the attack")
}

func (s *siegeRun) restart(ctx context.Context) error {
	_ = s.srv.Stop(20 * time.Second) // it may have ended already, or not be able to stop
	if err := s.start(ctx); err != nil {
		return fmt.Errorf("siege: restart after an attack: %w", err)
	}
	if err := s.waitReplicated(ctx); err != nil {
		return fmt.Errorf("siege: restart after an attack: %w", err)
	}
	return s.verify(ctx, "a restart")
}

// figures returns the measurements for the result. The goal is for p99_judged_ms, which omits the saturated phases.
func (s *siegeRun) figures() map[string]any {
	all, judged := newPhase(""), newPhase("all turns with a goal for the p99")
	for _, a := range s.attacks {
		all.merge(a)
		if !a.saturated {
			judged.merge(a)
		}
	}
	s.logf("%s", judged.line(s.quiet))
	p99 := func(p *phase) map[string]string {
		out := map[string]string{}
		for _, op := range load.Operations {
			out[op] = fmt.Sprintf("%s (%s)", millis(p.percentile(op, 99)), millis(s.quiet.percentile(op, 99)))
		}
		return out
	}
	return map[string]any{
		"p99_ms": p99(all), "p99_judged_ms": p99(judged), "failed": all.failed, "memory_mib": all.memory >> 20,
		"descriptors": s.Descriptors, "max_requests": s.MaxRequests, "turns": s.Turns,
	}
}

// processorTime returns the processor time that this process, with its clients, has used.
func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail for the process itself
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// checkDescriptors returns an error if the limit of open files is too low for one of the attacks.
func checkDescriptors(turns []turn) error {
	need := 0
	for _, t := range turns {
		for _, a := range t.attacks {
			need = max(need, a.Connections+50) // and what every process has open
		}
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("siege: limit of open files: %w", err)
	}
	if limit.Cur < uint64(need) {
		return fmt.Errorf("siege: an attack opens %d files, the limit is %d: raise it with ulimit -n", need, limit.Cur)
	}
	return nil
}
