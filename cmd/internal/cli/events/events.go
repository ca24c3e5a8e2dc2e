package events

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// Command returns `catena events`.
func Command(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "events", Short: "Send the changes of buckets to webhooks, brokers and queues",
		Long: "A target is a place to which the server sends events. A rule of a bucket selects the events for a target. An event is stored\n" +
			"with its write, and waits until the target has confirmed it. docs/events.md has the guarantees.",
		Example: "  catena events add thumbnails http://127.0.0.1:8080/hook\n  catena events subscribe photos thumbnails --when created --suffix .jpg",
		Args:    cli.NoSubcommand,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(addCommand(env), setCommand(env), optionsCommand(env), listCommand(env), testCommand(env), removeCommand(env))
	c.AddCommand(subscribeCommand(env), rulesCommand(env), unsubscribeCommand(env))
	c.AddCommand(skipCommand(env), setAsideCommand(env), retryCommand(env), discardCommand(env), acknowledgeCommand(env))
	return c
}

// session has what the commands share.
type session struct {
	env   cli.Env
	flags *cli.AdminFlags
	out   *cli.Output
	// force is set by --yes, or by the answer to a question.
	force bool
}

func newSession(c *cobra.Command, env cli.Env) *session {
	c.Long += cli.AdminHelp
	return &session{env: env, flags: cli.AddAdminFlags(c, env), out: cli.AddOutput(c, env)}
}

// addYes adds the flag --yes to a command that can lose events.
func (s *session) addYes(c *cobra.Command) {
	c.Flags().BoolVarP(&s.force, "yes", "y", false, "do not ask before events or rules are removed")
}

// call sends a request. If the server answers that it would remove events or rules, call asks the operator, and repeats it with force.
func call[In, Out any](ctx context.Context, s *session, op adminapi.Operation[In, Out], request func(force bool) In) (out Out, err error) {
	send := func(ctx context.Context, cl adminapi.Client) (err error) {
		out, err = op.Call(ctx, cl, request(s.force))
		return err
	}
	err = s.flags.CallThroughFailover(ctx, cli.NewProgress(s.env), send)
	reason, needsForce := adminapi.NeedsForce(err)
	if !needsForce {
		return out, err
	}
	fmt.Fprintln(s.env.Stderr, phrase.Printable(reason, ""))
	s.force = s.env.Confirm()
	if !s.force {
		return out, errors.New("nothing was changed: answer yes, or add --yes")
	}
	err = s.flags.CallThroughFailover(ctx, cli.NewProgress(s.env), send)
	return out, err
}
