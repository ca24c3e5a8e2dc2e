package operate

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/logging"
)

// TraceCommand returns `catena trace`.
func TraceCommand(env cli.Env) *cobra.Command {
	t := &tracer{env: env, poll: adminapi.Poll{ID: rand.Text(), Limit: adminapi.MaxTraceLimit}}
	c := &cobra.Command{
		Use: "trace", Short: "Show the requests of all gateways as they end",
		Long: "Print a line for each S3, IAM and STS request until you interrupt the command: its start, status, duration, bytes, gateway,\n" +
			"client, user, operation and resource, and why it failed. Headers, bodies and secrets never appear.\n\n" +
			"Standard error names the gateways that do not answer. It also counts the requests that are skipped because a gateway serves\n" +
			"more than about 4,000 matching ones a second. For a complete record, use --audit-log on the server." + cli.AdminHelp,
		Example: "  catena trace --bucket photos\n  catena trace --user backup --status 403   # why is it denied?",
		Args:    cli.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return t.run(c.Context()) },
	}
	t.flags = cli.AddAdminFlags(c, env)
	c.Flags().StringVar(&t.poll.Bucket, "bucket", "", "show only requests for this `bucket`")
	c.Flags().StringVar(&t.poll.User, "user", "", "show only requests of this `user`: a name, role, ARN or access key, or root, anonymous or unknown")
	c.Flags().StringVar(&t.poll.Status, "status", "", "show only this `status`: a code such as 404, a class such as 5xx, or errors")
	c.Flags().BoolVar(&t.asJSON, "json", false, "print a line of JSON for each request")
	return c
}

type tracer struct {
	env    cli.Env
	flags  *cli.AdminFlags
	poll   adminapi.Poll
	asJSON bool
	// state is the coverage or the error that was reported last. It is empty before the first response.
	state string
}

// run polls until an interrupt. Only a failure of the first poll ends it, so a trace outlasts a restart of the server.
func (t *tracer) run(ctx context.Context) error {
	if err := t.poll.Validate(); err != nil {
		return cli.Usage(err)
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	for ticks := time.Tick(adminapi.PollEvery); ; {
		var got adminapi.Trace
		err := t.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
			got, err = adminapi.OpTrace.Call(ctx, cl, t.poll)
			return err
		})
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && t.state == "":
			return err
		case err != nil:
			t.report("retrying: " + phrase.FirstLine(err))
		default:
			if err := t.print(got); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
		case <-ticks:
		}
	}
}

func (t *tracer) report(state string) {
	if state != t.state {
		t.state = state
		fmt.Fprintln(t.env.Stderr, phrase.Printable(state, ""))
	}
}

func (t *tracer) print(got adminapi.Trace) (err error) {
	if got.Began && t.state != "" {
		fmt.Fprintln(t.env.Stderr, "a gateway has only now begun to trace, so requests may be missing")
	}
	t.report("tracing " + got.Describe())
	if got.Skipped > 0 {
		fmt.Fprintf(t.env.Stderr, "skipped %s: select fewer with --bucket, --user or --status\n", phrase.CountOf(got.Skipped, "request"))
	}
	for _, r := range got.Requests {
		if t.asJSON {
			err = json.NewEncoder(logging.JSONEscaper{W: t.env.Stdout}).Encode(r)
		} else {
			_, err = fmt.Fprintln(t.env.Stdout, traceLine(r))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func traceLine(r *adminapi.TracedRequest) string {
	line := fmt.Sprintf("%s  %d  %7s  %8s  %s  %s  %-10s  %-13s  %s  %s", r.Time.Local().Format("15:04:05.000"), r.Status,
		phrase.Latency(r.Duration), phrase.FormatSize(r.Received+r.Sent), r.Gateway, r.Remote, r.User(), r.Operation, r.Path(), r.Problem())
	line = strings.TrimRight(line, " ")
	if r.Via != "" {
		line += "  (" + r.Via + ")"
	}
	return phrase.Printable(line, "")
}
