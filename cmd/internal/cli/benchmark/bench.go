package benchmark

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"catena/bench"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/cli"
)

// benchFlags holds the flags of `catena bench`.
type benchFlags struct {
	set                               bench.Settings
	endpoint, against                 string
	access, secretFile                string
	againstAccess, againstSecretFile  string
	tls, insecure                     bool
	sizes                             []string
	multipartSize, partSize, jsonPath string
	pids, againstPids                 []int
	calibrate, runName                string
	quiet                             bool
	// names has the names of endpoints by address.
	names map[string]string
}

func BenchCommand(env cli.Env) *cobra.Command {
	b := &benchFlags{set: bench.Defaults()}
	c := &cobra.Command{
		Use: "bench --endpoint HOST:PORT", Short: "Benchmark an S3 endpoint, or compare two",
		Long: "Measure rates, latencies and the server's CPU time, with unique, incompressible data that is verified when it is read.\n" +
			"Keys come from CATENA_BENCH_ACCESS_KEY and CATENA_BENCH_SECRET_KEY, or else from AWS_ACCESS_KEY_ID and\n" +
			"AWS_SECRET_ACCESS_KEY (for --against: CATENA_BENCH_AGAINST_..., or else the same keys). With --against, one run\n" +
			"alternates between both endpoints. The exit code is 1 if any operation failed.",
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return b.run(c.Context(), env) },
	}
	b.addFlags(c)
	c.AddCommand(benchCompareCommand(env), benchPlotCommand(env))
	return c
}

func (b *benchFlags) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.SortFlags = false
	f.StringVar(&b.endpoint, "endpoint", "127.0.0.1:9000", "`host:port` or URL of the endpoint")
	f.StringVar(&b.against, "against", "", "`host:port` or URL of a second endpoint; the run alternates between both")
	f.StringToStringVar(&b.names, "name", nil, "`address=name` to show for an endpoint, like 127.0.0.1:9000=Catena; several allowed")
	f.StringVar(&b.access, "access-key", "", "access key of --endpoint")
	f.StringVar(&b.secretFile, "secret-key-file", "", "`file` with the secret key of --endpoint")
	f.StringVar(&b.againstAccess, "against-access-key", "", "access key of --against")
	f.StringVar(&b.againstSecretFile, "against-secret-key-file", "", "`file` with the secret key of --against")
	f.BoolVar(&b.tls, "tls", false, "use https (or give the endpoint as an https:// URL)")
	f.BoolVar(&b.insecure, "insecure", false, "do not verify certificates")
	f.StringVar(&b.set.Bucket, "bucket", b.set.Bucket, "bucket to use; if it does not exist, it is created and deleted afterwards")
	f.StringVar(&b.runName, "run", "", "`name` in the prefix of all keys, to use the key range of an earlier run (default: random)")
	f.StringSliceVar(&b.set.Ops, "ops", b.set.Ops, "`operations` to run, in this order")
	f.StringSliceVar(&b.sizes, "size", []string{"4KiB", "64KiB", "1MiB", "16MiB"}, "object `sizes`")
	f.IntVar(&b.set.Concurrency, "concurrency", b.set.Concurrency, "number of concurrent operations")
	f.DurationVar(&b.set.Duration, "duration", b.set.Duration, "`time` to run each operation and size, per endpoint")
	f.IntVar(&b.set.Objects, "objects", 0, "number of operations of each kind and size, per endpoint, instead of --duration")
	f.DurationVar(&b.set.Warmup, "warmup", b.set.Warmup, "unmeasured `time` before each operation (with --duration)")
	f.DurationVar(&b.set.Slice, "slice", b.set.Slice, "with --against, `time` before switching to the other endpoint")
	f.IntVar(&b.set.Prepare, "prepare", b.set.Prepare, "number of objects of each size to write before reads and deletes")
	f.IntVar(&b.set.ListKeys, "list-keys", b.set.ListKeys, "number of keys to list")
	f.StringVar(&b.multipartSize, "multipart-size", "64MiB", "size of a multipart upload")
	f.StringVar(&b.partSize, "part-size", "8MiB", "size of the parts of a multipart upload")
	f.IntVar(&b.set.Rate, "rate", 0, "target operations per second, limited by --concurrency (0: as many as possible)")
	f.IntVar(&b.set.IdleConnections, "idle-connections", 0, "number of idle connections to hold during the run")
	f.IntVar(&b.set.SlowConnections, "slow-connections", 0, "number of connections that upload 4 KiB/s during the run")
	f.BoolVar(&b.set.UnsignedPayload, "unsigned-payload", false, "do not sign request bodies")
	f.BoolVar(&b.set.ExpectContinue, "expect-continue", false, "send the body of an upload only after 100 Continue, like the aws CLI")
	f.BoolVar(&b.set.SSE, "sse", false, "ask the server to encrypt all objects with SSE-S3")
	f.DurationVar(&b.set.Timeout, "timeout", b.set.Timeout, "`time` limit of one operation")
	f.Uint64Var(&b.set.Seed, "seed", b.set.Seed, "random seed")
	f.BoolVar(&b.set.Keep, "keep", false, "do not delete the objects afterwards")
	f.IntSliceVar(&b.pids, "server-pid", nil, "`pid` of the endpoint's server on this machine, to measure its CPU and memory; several allowed")
	f.IntSliceVar(&b.againstPids, "against-pid", nil, "the same for --against")
	f.StringVar(&b.calibrate, "calibrate", "", "first measure hashes, loopback and the disk of this `directory`")
	f.StringVar(&b.jsonPath, "json", "", "write the report to this `file` (- for standard output, instead of the table)")
	f.BoolVar(&b.quiet, "quiet", false, "do not show progress")
}

func (b *benchFlags) run(ctx context.Context, env cli.Env) error {
	targets, err := b.prepare(env)
	if err != nil {
		return cli.Usage(err)
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // so that a second signal kills the process
	p := &progressLine{env: env, on: env.StderrIsTerminal && !b.quiet}
	rep, runErr := bench.Run(ctx, bench.Config{Settings: b.set, Targets: targets, Run: cmp.Or(b.runName, runName()), Calibrate: b.calibrate, Progress: p.show, Result: p.result})
	p.clear()
	if err := b.report(env, rep); err != nil {
		return errors.Join(runErr, err)
	}
	if n, corrupt := rep.Failures(); runErr == nil && corrupt {
		return fmt.Errorf("the endpoint returned wrong data (%d operations failed)", n)
	} else if runErr == nil && n > 0 {
		return fmt.Errorf("%d operations failed", n)
	}
	return runErr
}

// prepare parses sizes and finds the keys of the endpoints.
func (b *benchFlags) prepare(env cli.Env) ([]bench.Target, error) {
	var errs []error
	size := func(name, text string) int64 {
		s, err := input.ParseSize(text)
		if err != nil {
			errs = append(errs, fmt.Errorf("--%s: %q is not valid: %w", name, text, err))
		}
		return int64(s)
	}
	b.set.Sizes = nil
	for _, text := range b.sizes {
		b.set.Sizes = append(b.set.Sizes, size("size", text))
	}
	b.set.MultipartSize, b.set.PartSize = size("multipart-size", b.multipartSize), size("part-size", b.partSize)
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	first, err := b.target(env, b.endpoint, b.access, b.secretFile, []string{"CATENA_BENCH_", "AWS_"})
	if err != nil {
		return nil, err
	}
	first.Pids = b.pids
	targets := []bench.Target{first}
	if b.against != "" {
		second, err := b.target(env, b.against, b.againstAccess, b.againstSecretFile, []string{"CATENA_BENCH_AGAINST_", "CATENA_BENCH_", "AWS_"})
		if err != nil {
			return nil, err
		}
		second.Pids = b.againstPids
		targets = append(targets, second)
	} else if len(b.againstPids) > 0 {
		return nil, errors.New("--against-pid without --against")
	}
	return targets, errors.Join(b.rename(targets), b.set.Validate())
}

// rename sets the names of the targets to those of --name.
func (b *benchFlags) rename(targets []bench.Target) error {
	for address, name := range b.names {
		i := slices.IndexFunc(targets, func(t bench.Target) bool { return strings.EqualFold(t.Endpoint, address) })
		if i < 0 || name == "" {
			return fmt.Errorf("--name %s=%s: want the host:port of an endpoint and a name", address, name)
		}
		targets[i].Name = name
	}
	return nil
}

// target returns the endpoint at an address. Keys that no flag gives come from the environment
// variables with the first prefix that has them.
func (b *benchFlags) target(env cli.Env, address, access, secretFile string, prefixes []string) (bench.Target, error) {
	a, err := input.ParseAddress(address)
	if err != nil {
		return bench.Target{}, fmt.Errorf("endpoint %q: %w", address, err)
	}
	t := bench.Target{Endpoint: a.String(), TLS: a.Scheme == "https" || a.Scheme == "" && b.tls, Insecure: b.insecure}
	if a.Port == "" && strings.Contains(a.Host, ":") {
		t.Endpoint = "[" + a.Host + "]"
	}
	t.Name = t.Endpoint
	t.AccessKey, t.SecretKey = access, ""
	if secretFile != "" {
		text, err := input.ReadText(secretFile)
		if err != nil {
			return t, err
		}
		t.SecretKey = strings.TrimSpace(text)
	}
	for _, p := range prefixes {
		a, s := env.Environ.Get(p+"ACCESS_KEY"), env.Environ.Get(p+"SECRET_KEY")
		if p == "AWS_" {
			a, s = env.Environ.Get("AWS_ACCESS_KEY_ID"), env.Environ.Get("AWS_SECRET_ACCESS_KEY")
		}
		if t.AccessKey == "" {
			t.AccessKey = a
		}
		if t.SecretKey == "" {
			t.SecretKey = s
		}
	}
	if t.AccessKey == "" || t.SecretKey == "" {
		return t, fmt.Errorf("endpoint %s: no keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (`eval $(catena keys DIR)`)", t.Endpoint)
	}
	return t, nil
}

// report writes the results as JSON, as tables, or both.
func (b *benchFlags) report(env cli.Env, rep bench.Report) error {
	if len(rep.Results) == 0 {
		return nil
	}
	if b.jsonPath == "-" {
		return rep.Write(env.Stdout)
	}
	m := rep.Machine
	fmt.Fprintf(env.Stdout, "%s, %d cores, %s %s, %s; concurrency %d\n", m.CPU, m.Cores, m.OS, m.Kernel, m.Go, rep.Settings.Concurrency)
	for _, t := range rep.Targets {
		if t.IdleRSS > 0 {
			fmt.Fprintf(env.Stdout, "%s: %d MiB before the run\n", t.Name, t.IdleRSS>>20)
		}
		if b := t.Background; b != nil {
			fmt.Fprintf(env.Stdout, "%s: in the background, %d idle connections were closed, %d slow uploads completed and %d failed\n",
				t.Name, b.IdleClosed, b.SlowDone, b.SlowFailed)
		}
	}
	if err := bench.WriteResults(env.Stdout, slices.Concat(rep.Calibration, rep.Results)); err != nil {
		return err
	}
	if len(rep.Targets) == 2 {
		if err := writeComparison(&cli.Output{W: env.Stdout}, rep); err != nil {
			return err
		}
	}
	if b.jsonPath == "" {
		return nil
	}
	f, err := os.Create(b.jsonPath)
	if err != nil {
		return err
	}
	return errors.Join(rep.Write(f), f.Close())
}

// progressLine shows the progress on one line of standard error, which it overwrites. It is
// silent unless standard error is a terminal.
type progressLine struct {
	env cli.Env
	on  bool
	mu  sync.Mutex
	// width is the length of the line on the screen. Guarded by mu.
	width int
}

func (p *progressLine) show(s bench.Progress) {
	if !p.on {
		return
	}
	line := fmt.Sprintf("%s  %s %s %s  %.0fs", s.Target, s.Stage, s.Op, bench.FormatSize(s.Size), s.Elapsed.Seconds())
	if sec := s.Elapsed.Seconds(); sec > 0 && s.Done > 0 {
		line += fmt.Sprintf("  %.0f ops/s  %.1f MiB/s", float64(s.Done)/sec, float64(s.Bytes)/sec/(1<<20))
	}
	if s.Errors > 0 {
		line += fmt.Sprintf("  %d errors", s.Errors)
	}
	p.write(line)
}

// result prints a result on a line of its own, above the progress.
func (p *progressLine) result(r bench.Result) {
	if !p.on {
		return
	}
	p.write(fmt.Sprintf("%s  %s %s  %.1f ops/s  p50 %.2f ms  p99 %.2f ms",
		r.Target, r.Op, bench.FormatSize(r.Size), r.OpsPerSec, r.LatencyMS.P50, r.LatencyMS.P99))
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintln(p.env.Stderr)
	p.width = 0
}

func (p *progressLine) write(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.env.Stderr, "\r%-*s", p.width, line)
	p.width = len(line)
}

func (p *progressLine) clear() {
	if p.on {
		p.write("")
		fmt.Fprint(p.env.Stderr, "\r")
	}
}

// runName returns a random name, which keeps the object keys of concurrent runs apart.
func runName() string {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
