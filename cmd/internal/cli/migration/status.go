package migration

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/chain/transport/retry"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/migrate"
)

func statusCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "status [BUCKET...]", Short: "Show the state of migrations",
		Long: "Show what each migration has last reported. The command does not ask the source.",
	}
	d := newDestination(c, env)
	c.RunE = func(c *cobra.Command, buckets []string) error {
		if err := d.connect(c.Context()); err != nil {
			return err
		}
		records, err := d.named(buckets)
		if err != nil {
			return err
		}
		countHere(c.Context(), d, records, ofRecord)
		var text strings.Builder
		for i, r := range records {
			records[i].Progress.Phase = r.Progress.PhaseAt(time.Now())
			summary := r.Progress.Summary(time.Now())
			if r.State == protocol.Abandoned {
				summary = "partly deleted; repeat `catena migrate abandon`"
			}
			fmt.Fprintf(&text, "%s from %s, %s\n", r.Bucket, r.Source, summary)
			if r.Here != nil && *r.Here != r.Progress.Arrived {
				fmt.Fprintf(&text, "  the bucket here has %s\n", r.Here)
			}
			for _, line := range leftoverLines(r.Progress.Leftovers, r.Progress.LeftoverCount) {
				fmt.Fprintf(&text, "  %s\n", line)
			}
		}
		if len(records) == 0 {
			text.WriteString("no migrations\n")
		}
		return d.out.Print(map[string][]migrate.Record{"migrations": records}, text.String())
	}
	return c
}

func abandonCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "abandon BUCKET...", Short: "Delete the unfinished copy of a bucket", Args: cli.WantArgs(1, cli.AnyNumber),
		Long: "End a migration, and delete its bucket here with all versions, even locked ones. The command refuses a finished bucket.\n" +
			"The source stays as it is, and so do the users that have come from it.",
	}
	d := newDestination(c, env)
	yes := c.Flags().Bool("yes", false, "confirm the deletion")
	c.RunE = func(c *cobra.Command, buckets []string) error {
		ctx := c.Context()
		if err := d.connect(ctx); err != nil {
			return err
		}
		records, err := d.named(buckets)
		if err != nil {
			return err
		}
		for _, r := range records {
			if r.IsFinished() {
				return fmt.Errorf("the migration of bucket %s has finished, so it cannot be abandoned", r.Bucket)
			}
		}
		names := strings.Join(buckets, ", ")
		if !*yes {
			return cli.Usage(fmt.Errorf("this deletes the copy of %s; confirm it with --yes", names))
		}
		for _, r := range records {
			isBusy := func(err error) bool { return errors.Is(err, imports.ErrRetry) }
			if err := retry.Do(ctx, time.Minute, isBusy, func() error { return d.client.Abandon(ctx, r.Bucket) }); err != nil {
				return fmt.Errorf("bucket %s: %w", r.Bucket, err)
			}
		}
		return d.out.Print(map[string][]string{"abandoned": buckets}, "deleted the copy of "+names+"\n")
	}
	return c
}
