package buckets

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/eventadmin"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/provision"
	"catena/cmd/internal/replicate"
)

// ApplyCommand returns `catena apply`.
func ApplyCommand(env cli.Env) *cobra.Command {
	return changeCommand(env, &cobra.Command{
		Use: "apply FILE", Short: "Create the buckets, policies, groups, users, keys and targets that a YAML file declares", Args: cli.WantArgs(1, 1),
		Long: "Create what FILE declares, and change the settings that differ from it. The command can be repeated. It deletes no bucket,\n" +
			"user, key, policy or target, and never enables a disabled key. `catena server --provision FILE` does the same at each start.\n\n" +
			"If the file exceeds a limit on users, keys or policies, nothing is applied. If the server refuses an entry for another reason,\n" +
			"the command applies the others. In both cases the exit code is 1. docs/provisioning.md has all fields.",
		Example: "  cat >store.yaml <<'END'\n" +
			"  buckets:\n    - {name: site, public: true}\n    - {name: backups, versioned: true, quota: 500GiB}\n" +
			"  users:\n    - name: backup\n      readwrite: [backups]\n      keys: [{access-key: backup, secret-key-file: backup.secret}]\n" +
			"  END\n  catena apply store.yaml --dry-run",
	}, func(ctx context.Context, a provision.Applier, args []string) error {
		path, err := env.Path(args[0])
		if err != nil {
			return err
		}
		f, err := provision.Read(path, env.Environ)
		if err != nil {
			return cli.Usage(err)
		}
		if err := errors.Join(f.CheckTargets(eventadmin.CheckSpec), f.CheckReplications(replicate.CheckRequest)); err != nil {
			return cli.Usage(err)
		}
		if err := a.Check(ctx, f); err != nil {
			return err
		}
		a.CheckFilters(ctx, f)
		err = a.Apply(ctx, f)
		if errors.Is(err, provision.ErrStopped) {
			return err
		}
		return errors.Join(err, a.Replicate(ctx, f))
	})
}

// changeList is the result of a command that changes buckets or users.
type changeList struct {
	DryRun  bool               `json:"dry_run"`
	Changes []provision.Change `json:"changes"`
}

func (l changeList) summary() string {
	switch {
	case len(l.Changes) == 0:
		return "nothing to change\n"
	case l.DryRun:
		return "dry run: nothing was changed\n"
	}
	return "done\n"
}

// changeCommand adds flags and RunE to a command that uses an applier. It prints each change when it is made.
func changeCommand(env cli.Env, c *cobra.Command, run func(context.Context, provision.Applier, []string) error) *cobra.Command {
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	result := changeList{Changes: []provision.Change{}}
	account := c.Flags().String("account", "", "the `account` to act in, by name or id (default: the first one)")
	c.Flags().BoolVar(&result.DryRun, "dry-run", false, "only print what would change")
	c.Long += cli.AdminHelp
	c.RunE = func(c *cobra.Command, args []string) error {
		if c.Flags().Changed("account") && *account == "" { // an unset shell variable must not select the first account
			return cli.Usage(errors.New("--account is empty"))
		}
		err := run(c.Context(), provision.Applier{
			Account: *account, DryRun: result.DryRun, Warn: env.Warn,
			Note: func(message string) { env.Note(out, message) },
			Call: func(ctx context.Context, request func(context.Context, adminapi.Client) error) error {
				return flags.CallThroughFailover(ctx, cli.NewProgress(env), request)
			},
			Changed: func(change provision.Change) {
				result.Changes = append(result.Changes, change)
				_ = out.Text(fmt.Sprintf("%s %s: %s\n", change.Kind, change.Name, change.Action)) // the summary fails too
			},
		}, args)
		if err == nil {
			return out.Print(result, result.summary())
		}
		if len(result.Changes) > 0 {
			err = errors.Join(err, out.Print(result, ""))
		}
		return err
	}
	return c
}
