package migration

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/migrate"
)

// task is what a command does with its engine.
type task = func(context.Context, *migrate.Engine) (result, error)

// addSourceDirs adds --source-dir, and returns a function that makes a task use it.
func (s *session) addSourceDirs(c *cobra.Command) func(task) task {
	args := c.Flags().StringArray("source-dir", nil, "a `drive` of MinIO, from which the names of objects are read, so that hidden ones move too; may be repeated")
	return func(t task) task {
		return func(ctx context.Context, e *migrate.Engine) (result, error) {
			if err := s.readDirs(e, *args); err != nil {
				return result{}, err
			}
			r, err := t(ctx, e)
			countHere(ctx, s.destination, r.Buckets, ofReport)
			return r, err
		}
	}
}

// readDirs passes the directories to the engine. Without any, it takes those of the source's earlier migrations.
func (s *session) readDirs(e *migrate.Engine, args []string) error {
	dirs, err := s.env.Paths(args)
	if err != nil {
		return err
	}
	if len(dirs) > 0 {
		if err := e.ReadDirs(dirs); err != nil {
			return cli.Usage(fmt.Errorf("--source-dir: %w", err))
		}
		return nil
	}
	i := slices.IndexFunc(s.records, func(r migrate.Record) bool { return r.Source == e.SourceName && len(r.Progress.SourceDirs) > 0 })
	if i < 0 {
		return nil
	}
	if err := e.ReadDirs(s.records[i].Progress.SourceDirs); err != nil {
		s.env.Warn(fmt.Sprintf("going on without the --source-dir of the earlier command: %v", err))
	}
	return nil
}
