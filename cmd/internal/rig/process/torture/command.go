package torture

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"catena/chain"
	"catena/cmd/internal/rig/process/harness"
)

// Mode is a kind of run.
type Mode struct {
	// Name is the value of -mode.
	Name string
	// Rounds is the default number of rounds.
	Rounds int
	// CanCode is set if the mode supports Config.Code, and CanRepair if it supports Config.Repairs.
	CanCode, CanRepair bool
	// CanNotify is set if it supports Config.Events. Of the modes with Launch, only these support Config.Splits.
	CanNotify bool
	Run       func(ctx context.Context, cfg Config, rounds int) (Result, error)
	// Launch is set if Run needs a process of its own. Main calls it first, with the command line. If it
	// reports that it has done the run, Main returns its exit code.
	Launch func(ctx context.Context, cfg Config, args []string, errOut io.Writer) (code int, done bool)
}

// options holds the command line. The flags that need no conversion are in cfg.
type options struct {
	cfg                                  Config
	mode, log, pairs, scenarios, attacks string
	rounds                               int
	limit                                time.Duration
	data, disk                           int64
	minutes                              float64
}

// flagSet returns the flags that set o.
func (o *options) flagSet(modes []Mode) *flag.FlagSet {
	fs := flag.NewFlagSet("torture", flag.ContinueOnError)
	fs.StringVar(&o.mode, "mode", modes[0].Name, "kind of run: "+names(modes))
	fs.IntVar(&o.rounds, "rounds", 0, "number of rounds (0: the default of the mode)")
	fs.DurationVar(&o.limit, "limit", 0, "start no new round after this time (0: no limit)")
	fs.StringVar(&o.cfg.Work, "work", "", "directory for the data, on a real disk (default: a new temporary one)")
	fs.Uint64Var(&o.cfg.Seed, "seed", uint64(time.Now().UnixNano()), "seed of the writers and the faults")
	fs.BoolVar(&o.cfg.Splits, "splits", false, "aim the kills or power cuts of a single process at splits and moves of tablets; with -mode cluster*, let tablets split during the faults")
	fs.BoolVar(&o.cfg.Events, "events", false, "with -mode kill, cut, cut-one or cluster*: compare the events at a webhook with the writes")
	fs.BoolVar(&o.cfg.Repairs, "repairs", false, "with -mode kill or cut: aim the faults at the refill of a store, and change its share and cap")
	fs.TextVar(&o.cfg.Code, "coded", chain.Code{}, "with -mode kill*, cut*, cluster*, rolling or changes: code large objects with `K+M`, such as 4+2")
	fs.BoolVar(&o.cfg.DefaultCode, "default-code", false, "with -mode kill* or cut*: use four directories, and the code that the first start chooses")
	fs.BoolVar(&o.cfg.Scrub, "scrub", false, "with -mode cut or cut-one: keep scrubs running, which must find nothing, and end with fsck")
	fs.StringVar(&o.log, "log", "", "file for the server's output")
	fs.StringVar(&o.cfg.Mutant, "mutant", "", "seeded bug of the server, from "+harness.ServerBugs+"; the run must detect it")
	fs.StringVar(&o.cfg.Binary, "binary", "", "path of the catena binary (default: build it)")
	fs.StringVar(&o.pairs, "pairs", "", "pairs for -mode cluster, separated by commas, like leader-flapping+kill (default: all)")
	fs.StringVar(&o.scenarios, "scenarios", "", "scenarios for -mode rolling, grow, changes, shards and fill, separated by commas (default: all)")
	fs.Int64Var(&o.data, "data", 1024, "`MiB` of objects that -mode grow, changes and shards store first")
	fs.Int64Var(&o.disk, "disk", 0, "`MiB` of each file system for -mode fill and churn (0: the default of the mode)")
	fs.DurationVar(&o.cfg.Grace, "grace", 0, "the server's --release-grace (0: 2s for -mode fill, the server's default for churn)")
	fs.StringVar(&o.cfg.OldBinary, "old-binary", "", "catena binary of an earlier release, from which -mode rolling or soak upgrades")
	fs.StringVar(&o.cfg.DiskCommand, "disk-command", "", "`program` that provides the disks of -mode soak, such as bench/model/disk (default: plain loop devices)")
	fs.Float64Var(&o.minutes, "minutes", 10, "duration of a siege, of churn, of a soak's rounds, of full CPU load, or of an outage of the masters")
	fs.IntVar(&o.cfg.Descriptors, "descriptors", 4096, "the server's hard limit of open files in a siege")
	fs.IntVar(&o.cfg.MaxRequests, "max-requests", siegeRequests, "the server's --max-requests in a siege (0: the server's default)")
	fs.StringVar(&o.attacks, "attacks", "", "turns of a siege, separated by commas; each is an attack, several joined by +, or a set: exhaust, slow, fast, all or none (default: "+twoNetworks+", each attack alone, then the sets)")
	return fs
}

// validate returns an error if a flag is out of range, or excludes another one.
func (o *options) validate(m Mode) error {
	switch {
	case !o.cfg.Code.IsZero() && !m.CanCode:
		return fmt.Errorf("torture: -mode %s does not take -coded", m.Name)
	case o.cfg.DefaultCode && (!m.CanCode || m.Launch != nil):
		return fmt.Errorf("torture: -mode %s does not take -default-code", m.Name)
	case o.cfg.DefaultCode && (!o.cfg.Code.IsZero() || o.cfg.Splits):
		return errors.New("torture: -default-code excludes -coded, and -splits, which needs five directories")
	case o.cfg.Repairs && !m.CanRepair:
		return fmt.Errorf("torture: -mode %s does not take -repairs", m.Name)
	case o.cfg.Events && !m.CanNotify:
		return fmt.Errorf("torture: -mode %s does not take -events", m.Name)
	case o.cfg.Splits && m.Launch != nil && !m.CanNotify:
		return fmt.Errorf("torture: -mode %s does not take -splits", m.Name)
	case o.cfg.DiskCommand != "" && m.Name != "soak":
		return fmt.Errorf("torture: -mode %s does not take -disk-command", m.Name)
	case o.rounds < 0:
		return fmt.Errorf("torture: -rounds %d is negative", o.rounds)
	case o.data < 1:
		return fmt.Errorf("torture: -data %d is not above 0", o.data)
	case o.disk != 0 && o.disk < 512:
		return fmt.Errorf("torture: -disk %d is below 512", o.disk)
	}
	return nil
}

// mutantAliases has the names that released commands take for seeded bugs.
var mutantAliases = map[string]string{"mutant_ack_before_sync": "AckBeforeSync", "mutant_joiner_copies_nothing": "JoinerCopiesNothing"}

// config returns the configuration of a run that prints to out.
func (o *options) config(out io.Writer) Config {
	cfg := o.cfg
	cfg.Mutant = cmp.Or(mutantAliases[cfg.Mutant], cfg.Mutant)
	if cfg.DefaultCode {
		cfg.Code = codeOfFourDisks
	}
	cfg.Writers, cfg.Keys, cfg.Out, cfg.ServerLog = 8, 40, out, io.Discard
	cfg.Length, cfg.Data, cfg.Disk = time.Duration(o.minutes*float64(time.Minute)), o.data<<20, o.disk<<20
	cfg.Scenarios, cfg.Pairs, cfg.Turns = splitList(o.scenarios), splitList(o.pairs), splitList(o.attacks)
	return cfg
}

// splitList splits a list at its commas. It returns nil for "".
func splitList(list string) []string {
	if list == "" {
		return nil
	}
	return strings.Split(list, ",")
}

// Main implements the torture commands. It parses the flags, performs a run, prints its result, and
// returns the exit code.
func Main(args []string, out, errOut io.Writer, modes []Mode) int {
	var o options
	fs := o.flagSet(modes)
	fs.SetOutput(errOut)
	if err := fs.Parse(args); err != nil {
		return 2
	}
	m, err := find(modes, o.mode)
	if err = cmp.Or(err, o.validate(m)); err != nil {
		fmt.Fprintln(errOut, err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg := o.config(out)
	if m.Launch != nil {
		if code, done := m.Launch(ctx, cfg, args, errOut); done {
			return code
		}
	}
	return o.run(ctx, m, cfg, errOut)
}

// run performs a run in this process, prints its result, and returns the exit code.
func (o *options) run(ctx context.Context, m Mode, cfg Config, errOut io.Writer) int {
	if o.log != "" {
		f, err := os.OpenFile(o.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			fmt.Fprintln(errOut, err)
			return 2
		}
		defer f.Close()
		cfg.ServerLog = f
	}
	res, err := buildAndRun(ctx, m, cfg, cmp.Or(o.rounds, m.Rounds), o.limit)
	if cfg.Mutant != "" {
		return mutantExitCode(m.Name, cfg.Mutant, err, cfg.Out, errOut)
	}
	if err = errors.Join(err, res.printFigures(cfg.Out)); err != nil {
		fmt.Fprintf(errOut, "%s: seed %d: %v\n", m.Name, cfg.Seed, err)
		return 1
	}
	fmt.Fprintf(cfg.Out, "%s: %d rounds, %d acknowledged, %d refused or unknown, %s, seed %d: pass\n",
		m.Name, res.Rounds, res.Acked, res.Unacked, res.summary(), cfg.Seed)
	return 0
}

// buildAndRun builds the server and runs the mode.
func buildAndRun(ctx context.Context, m Mode, cfg Config, rounds int, limit time.Duration) (res Result, err error) {
	if cfg.Work == "" {
		if cfg.Work, err = os.MkdirTemp("", "catena-torture"); err != nil {
			return Result{}, err
		}
		defer os.RemoveAll(cfg.Work)
	}
	if cfg.Binary == "" {
		if cfg.Binary, err = harness.BuildWith(ctx, cfg.Work, cfg.Mutant); err != nil {
			return Result{}, err
		}
	}
	if limit > 0 {
		cfg.Until = time.Now().Add(limit)
	}
	res, err = m.Run(ctx, cfg, rounds)
	if err == nil {
		err = res.checkTested()
	}
	if err == nil && cfg.Splits && m.Launch == nil && min(res.Splits, res.Moves) == 0 {
		err = errNoSplit
	}
	if err == nil && cfg.Repairs && min(res.TabletCopies, res.ChunkCopies) == 0 {
		err = errNoRepair
	}
	if err == nil && !cfg.Code.IsZero() && res.Coded == 0 {
		err = errNotCoded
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
