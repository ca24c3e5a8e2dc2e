package migration

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/migrate"
)

const sourceHelp = "\n\nThe source's keys are in CATENA_SOURCE_ACCESS_KEY and CATENA_SOURCE_SECRET_KEY, or in the files that\n" +
	"CATENA_SOURCE_ACCESS_KEY_FILE and CATENA_SOURCE_SECRET_KEY_FILE name. Nothing is written to the source."

// MigrateCommand returns `catena migrate`.
func MigrateCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "migrate --from URL [BUCKET...]", Short: "Move buckets here from MinIO or another S3 server", Args: cobra.ArbitraryArgs,
		Long: "Copy the named buckets, or all, with their versions, dates, ETags and settings. From MinIO or Catena, users and policies come along.\n" +
			"The buckets refuse other writers until a whole pass has found no change. With --follow, they do until `catena migrate finish`.\n\n" +
			"Repeat the command to resume. The exit code is 0 only if everything has arrived. See docs/migrate.md.",
		Example: "  catena migrate --from http://minio:9000 --dry-run\n  catena migrate --from http://minio:9000 --follow\n" +
			"  catena migrate finish    # after the writers have stopped",
	}
	s := newSession(c, env)
	s.addIgnoreETags(c)
	withDirs := s.addSourceDirs(c)
	follow := c.Flags().Bool("follow", false, "keep up with a source that is in use")
	dryRun := c.Flags().Bool("dry-run", false, "only report what would move, whether it fits, and what cannot move")
	c.RunE = func(c *cobra.Command, buckets []string) error {
		if s.from == "" {
			return cli.Usage(errors.New("name the source with --from URL, or a subcommand; see catena migrate --help"))
		}
		return s.run(c.Context(), buckets, nil, withDirs(func(ctx context.Context, e *migrate.Engine) (r result, err error) {
			switch {
			case *dryRun:
				if r.Report, err = e.DryRun(ctx); err == nil {
					err = r.judgeDryRun(s.status)
				}
			case *follow:
				r.Report, err = e.Follow(ctx)
			default:
				r.Report, err = e.Migrate(ctx)
			}
			return r, err
		}))
	}
	c.AddCommand(finishCommand(env), verifyCommand(env), statusCommand(env), abandonCommand(env))
	return c
}

func finishCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "finish [BUCKET...]", Short: "Copy the last changes, and open the buckets for writing",
		Long: "Stop the source's writers first. The command takes over from `catena migrate --follow`, compares every version, copies what\n" +
			"differs, and opens the buckets. That cannot be undone. If anything has not arrived, it is listed, and the buckets stay closed.\n" +
			"If the source is gone for good, --without-source opens the buckets as they are.",
	}
	s := newSession(c, env)
	s.addIgnoreETags(c)
	accept := c.Flags().Bool("accept-leftovers", false, "open the buckets even if something has not arrived; the exit code is then still 1")
	withoutSource := c.Flags().Bool("without-source", false, "open the buckets as they are, and do not ask the source")
	yes := c.Flags().Bool("yes", false, "confirm --without-source")
	withDirs := s.addSourceDirs(c)
	c.RunE = func(c *cobra.Command, buckets []string) error {
		if *withoutSource {
			return s.finishWithoutSource(c.Context(), buckets, *yes)
		}
		isUnfinished := func(r migrate.Record) bool { return !r.IsFinished() }
		err := s.run(c.Context(), buckets, isUnfinished, withDirs(func(ctx context.Context, e *migrate.Engine) (r result, err error) {
			r.Report, err = e.Finish(ctx, *accept)
			return r, err
		}))
		return s.offerWithoutSource(err)
	}
	return c
}

func verifyCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "verify [BUCKET...]", Short: "Compare migrated buckets with their source",
		Long: "Compare listings, metadata, settings and users, and change nothing. The exit code is 1 if anything differs.\n" +
			"What clients have written to either side since the last pass is a difference too.",
	}
	s := newSession(c, env)
	data := c.Flags().Bool("data", false, "also read and compare all bytes")
	withDirs := s.addSourceDirs(c)
	c.RunE = func(c *cobra.Command, buckets []string) error {
		return s.run(c.Context(), buckets, func(migrate.Record) bool { return true }, withDirs(func(ctx context.Context, e *migrate.Engine) (r result, err error) {
			if r.Report, err = e.Verify(ctx, *data); err == nil && r.LeftoverCount > 0 {
				err = fmt.Errorf("found %s", phrase.CountText(r.LeftoverCount, "difference", "differences"))
			}
			if r.heading = "Differences"; err == nil {
				r.verdict = "Both sides are the same.\n"
			}
			if err == nil && len(r.Unknown)+len(r.KeepSource) > 0 {
				r.verdict = "Both sides are the same, as far as that could be checked.\n"
			}
			return r, err
		}))
	}
	return c
}
