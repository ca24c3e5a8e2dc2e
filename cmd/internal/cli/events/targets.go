package events

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func listCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the targets with their backlogs", Args: cli.NoArgs,
		Long: "List the targets, and what to do about their problems. --json adds their options, without secrets.",
	}
	s := newSession(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		all, err := call(c.Context(), s, adminapi.OpListTargets, func(bool) adminapi.ListTargetsRequest { return adminapi.ListTargetsRequest{} })
		if err != nil {
			return err
		}
		if len(all.Targets) == 0 && all.Problem != "" {
			return fmt.Errorf("the targets cannot be read now; see `catena status`: %s", all.Problem)
		}
		if len(all.Targets) == 0 {
			return s.out.Print(all, "no targets; `catena events add` adds one\n")
		}
		return s.out.Print(all, status.TargetsText(&all, "", true))
	}
	return c
}

func testCommand(env cli.Env) *cobra.Command {
	return targetCommand(env, adminapi.TestTarget, &cobra.Command{
		Short: "Check that a target can be reached",
		Long: "Connect to the target from the server, and send it the event s3:TestEvent. A target with MinIO's form gets no message,\n" +
			"because its consumers expect none. The exit code is 1 if the test fails.",
	})
}

func removeCommand(env cli.Env) *cobra.Command {
	return targetCommand(env, adminapi.RemoveTarget, &cobra.Command{
		Short: "Remove a target with its rules and its backlog",
		Long:  "Remove a target. If buckets have rules for it, or events wait for it, the command counts them and asks first.",
	})
}

func skipCommand(env cli.Env) *cobra.Command {
	return targetCommand(env, adminapi.SkipKey, &cobra.Command{
		Short: "Set the waiting events of a key aside",
		Long: "Set aside all events of one key that wait for the target, because it keeps failing on them. They stay until `retry` or `discard`.\n" +
			"Later events of the key go on within about a minute. The key is not URL-encoded.",
	})
}

func setAsideCommand(env cli.Env) *cobra.Command {
	return targetCommand(env, adminapi.ListSetAside, &cobra.Command{
		Short: "List the events that a target has refused",
		Long:  "List up to 1,000 events that the target has refused for good, or that were skipped, with the reasons. They stay until `retry` or `discard`.",
	})
}

func retryCommand(env cli.Env) *cobra.Command {
	return targetCommand(env, adminapi.RetrySetAside, &cobra.Command{
		Short: "Send the events that were set aside again",
		Long:  "Return the events that the target has refused to its backlog. They can arrive after later events of their keys.",
	})
}

func discardCommand(env cli.Env) *cobra.Command {
	return targetCommand(env, adminapi.DiscardSetAside, &cobra.Command{
		Short: "Delete the events that were set aside",
		Long:  "Delete the events that the target has refused. The command counts them and asks first.",
	})
}

func acknowledgeCommand(env cli.Env) *cobra.Command {
	return targetCommand(env, adminapi.AcknowledgeDrops, &cobra.Command{
		Short: "Reset the count of dropped events",
		Long: "Reset the count of the events that were dropped at the bound of the backlog, so that the status and the alert clear.\n" +
			"These events are lost. Let the consumer catch up from a listing of its buckets first.",
	})
}

// targetCommand completes a command for an action of adminapi.TargetRequest, which is also its name.
func targetCommand(env cli.Env, action string, c *cobra.Command) *cobra.Command {
	c.Use, c.Args = action+" TARGET", cli.WantArgs(1, 1)
	if action == adminapi.SkipKey {
		c.Use, c.Args = c.Use+" BUCKET/KEY", cli.WantArgs(2, 2)
	}
	s := newSession(c, env)
	if action == adminapi.RemoveTarget || action == adminapi.DiscardSetAside {
		s.addYes(c)
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		in := adminapi.TargetRequest{Action: action, Target: args[0]}
		if action == adminapi.SkipKey {
			in.Bucket, in.Key, _ = strings.Cut(args[1], "/")
		}
		if err := in.Validate(); err != nil {
			return cli.Usage(err)
		}
		out, err := call(c.Context(), s, adminapi.OpActOnTarget, func(force bool) adminapi.TargetRequest {
			in.Force = force
			return in
		})
		if err != nil {
			return err
		}
		if len(out.SetAside) == 0 {
			return s.out.Print(out, out.Summary+"\n")
		}
		next := fmt.Sprintf("next: `catena events retry %s` sends them again, and `catena events discard %[1]s` deletes them\n", in.Target)
		return s.out.Print(out, setAsideTable(out.SetAside)+out.Summary+"\n"+next)
	}
	return c
}

func setAsideTable(all []adminapi.SetAsideEvent) string {
	rows := [][]string{{"TIME", "EVENT", "OBJECT", "VERSION", "REASON"}}
	for _, e := range all {
		rows = append(rows, []string{e.Time.UTC().Format(time.RFC3339), e.Event, e.Bucket + "/" + e.Key, e.VersionID, e.Reason})
	}
	return phrase.FormatTable("", rows)
}
