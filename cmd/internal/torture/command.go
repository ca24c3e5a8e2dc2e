package torture

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"catena/cmd/internal/campaign"
	"catena/cmd/internal/harness"
)

// Mode is a kind of run.
type Mode struct {
	// Name is the value of -mode. Campaign is the name under which runs are recorded.
	Name, Campaign string
	// Rounds is the default number of rounds.
	Rounds int
	Run    func(ctx context.Context, cfg Config, rounds int) (Result, error)
	// Launch is set if Run needs a process of its own. Main calls it first, with the command line. If it
	// reports that it has done the run, Main returns its exit code.
	Launch func(ctx context.Context, cfg Config, args []string, errOut io.Writer) (code int, done bool)
}

// underTest has the directories under test. A change in them invalidates earlier slices.
var underTest = []string{
	"chain", "master", "objectd", "s3api", "cmd/catena", "cmd/internal/dirfile", "cmd/internal/identity", "cmd/internal/wiring",
	"cmd/internal/network", "cmd/internal/pki", "cmd/internal/clock", "cmd/internal/keys",
}

// Main implements the torture commands. It parses the flags, performs a run, records it, and
// returns the exit code.
func Main(args []string, out, errOut io.Writer, modes []Mode) int {
	fs := flag.NewFlagSet("torture", flag.ContinueOnError)
	fs.SetOutput(errOut)
	mode := fs.String("mode", modes[0].Name, "kind of run: "+names(modes))
	rounds := fs.Int("rounds", 0, "number of rounds (0: the default of the mode)")
	limit := fs.Duration("limit", 0, "start no new round after this time (0: no limit)")
	work := fs.String("work", "", "directory for the data, on a real disk (default: a new temporary one)")
	seed := fs.Uint64("seed", uint64(time.Now().UnixNano()), "seed of the writers and the faults")
	record := fs.Bool("record", false, "append a line to "+campaign.File)
	log := fs.String("log", "", "file for the server's output")
	mutant := fs.String("mutant", "", "build tag that disables a rule in the server; the run must detect this")
	binary := fs.String("binary", "", "path of the catena binary (default: build it)")
	pairs := fs.String("pairs", "", "pairs for -mode cluster, separated by commas, like leader-flapping+kill (default: all)")
	scenarios := fs.String("scenarios", "", "scenarios for -mode rolling, grow and changes, separated by commas (default: all that are not recorded)")
	data := fs.Int64("data", 1024, "`MiB` of objects that -mode grow and changes store first")
	oldBinary := fs.String("old-binary", "", "catena binary of an earlier release, from which -mode rolling upgrades")
	within := fs.Duration("restart-within", 3*time.Second, "maximum duration of a restart")
	minutes := fs.Float64("minutes", 10, "duration of a siege, of full CPU load, or of an outage of the masters")
	descriptors := fs.Int("descriptors", 4096, "the server's hard limit of open files in a siege")
	attacks := fs.String("attacks", "", "turns of a siege, separated by commas; each is an attack, several joined by +, or a set: slow, fast, all or none (default: "+twoNetworks+", each attack alone, then slow, fast and all)")
	if err := fs.Parse(args); err != nil {
		return 2
	}
	m, err := find(modes, *mode)
	if err != nil {
		fmt.Fprintln(errOut, err)
		return 2
	}
	if *rounds < 0 {
		fmt.Fprintf(errOut, "torture: -rounds %d is negative\n", *rounds)
		return 2
	}
	if *data < 1 {
		fmt.Fprintf(errOut, "torture: -data %d is not above 0\n", *data)
		return 2
	}
	if *record && *binary != "" && !harness.IsIsolated() {
		fmt.Fprintln(errOut, "torture: -record names the code in this tree, so it excludes -binary")
		return 2
	}
	if *rounds == 0 {
		*rounds = m.Rounds
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg := Config{Seed: *seed, Writers: 8, Keys: 40, RestartWithin: *within, Out: out, ServerLog: io.Discard, Work: *work, Mutant: *mutant,
		Length: time.Duration(*minutes * float64(time.Minute)), Descriptors: *descriptors, Binary: *binary, Data: *data << 20, OldBinary: *oldBinary}
	if *scenarios != "" {
		cfg.Scenarios = strings.Split(*scenarios, ",")
	}
	if *pairs != "" {
		cfg.Pairs = strings.Split(*pairs, ",")
	}
	if m.Launch != nil {
		if code, done := m.Launch(ctx, cfg, args, errOut); done {
			return code
		}
	}
	if *attacks != "" {
		cfg.Turns = strings.Split(*attacks, ",")
	}
	if *log != "" {
		f, err := os.OpenFile(*log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			fmt.Fprintln(errOut, err)
			return 2
		}
		defer f.Close()
		cfg.ServerLog = f
	}
	res, err := runSlice(ctx, m, cfg, *rounds, *limit, *record && *mutant == "")
	if *mutant != "" {
		return mutantExitCode(m.Name, *mutant, err, out, errOut)
	}
	if err != nil {
		fmt.Fprintf(errOut, "%s: seed %d: %v\n", m.Name, *seed, err)
		return 1
	}
	fmt.Fprintf(out, "%s: %d rounds, %d acknowledged, %d refused or unknown, %s, seed %d: pass\n",
		m.Name, res.Rounds, res.Acked, res.Unacked, res.summary(), *seed)
	return 0
}

// runSlice builds the server and runs one slice of a campaign. If record is set, it appends the
// result to campaign.File.
func runSlice(ctx context.Context, m Mode, cfg Config, rounds int, limit time.Duration, record bool) (Result, error) {
	root, err := harness.Root()
	if err != nil {
		return Result{}, err
	}
	if cfg.Work == "" {
		if cfg.Work, err = os.MkdirTemp("", "catena-torture"); err != nil {
			return Result{}, err
		}
		defer os.RemoveAll(cfg.Work)
	}
	if cfg.Binary == "" {
		if cfg.Binary, err = harness.Build(ctx, cfg.Work, cfg.Mutant); err != nil {
			return Result{}, err
		}
	}
	s, err := campaign.Begin(root, m.Campaign, underTest...)
	if err != nil {
		return Result{}, err
	}
	if cfg.Recorded, err = s.Earlier(); err != nil {
		return Result{}, err
	}
	if limit > 0 {
		cfg.Until = time.Now().Add(limit)
	}
	res, err := m.Run(ctx, cfg, rounds)
	if err == nil {
		err = res.checkTested()
	}
	// Do not record an interrupted run.
	if record && ctx.Err() == nil {
		if rerr := s.End(res.Rounds, res.Detail(), err); rerr != nil {
			return res, rerr
		}
	}
	return res, err
}

func names(modes []Mode) string {
	out := ""
	for i, m := range modes {
		if i > 0 {
			out += ", "
		}
		out += m.Name
	}
	return out
}

func find(modes []Mode, name string) (Mode, error) {
	for _, m := range modes {
		if m.Name == name {
			return m, nil
		}
	}
	return Mode{}, fmt.Errorf("torture: no mode %q; there are: %s", name, names(modes))
}
