package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"catena/cmd/internal/base/buildinfo"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/cli/benchmark"
	"catena/cmd/internal/cli/buckets"
	"catena/cmd/internal/cli/check"
	"catena/cmd/internal/cli/events"
	"catena/cmd/internal/cli/grow"
	"catena/cmd/internal/cli/identities"
	"catena/cmd/internal/cli/mcclient"
	"catena/cmd/internal/cli/migration"
	"catena/cmd/internal/cli/offline"
	"catena/cmd/internal/cli/operate"
	"catena/cmd/internal/cli/replication"
	"catena/cmd/internal/cli/rescue"
	"catena/cmd/internal/cli/secrets"
	"catena/cmd/internal/cli/serve"
	"catena/cmd/internal/minio/minioenv"
	"catena/cmd/internal/server"
)

func main() {
	cobra.EnableCommandSorting = false // list commands in the order in which they are added
	env := cli.Env{
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Environ: os.Environ(),
		StdoutIsTerminal: term.IsTerminal(int(os.Stdout.Fd())), StderrIsTerminal: term.IsTerminal(int(os.Stderr.Fd())),
		Probe: new(server.Prober).ProbeDisk,
	}
	os.Exit(cli.Run(context.Background(), newRoot, env, minioenv.TrimProgram(mcclient.Arguments(os.Args))))
}

func newRoot(env cli.Env) *cobra.Command {
	root := &cobra.Command{
		Use: "catena", Short: "An S3-compatible object store", DisableFlagsInUseLine: true, Version: buildinfo.Line(),
		Long: "Catena is an S3-compatible object store. It keeps several copies of every object, each on its own disk.",
		Example: "  catena server d1 d2 d3      # serve S3 on 127.0.0.1:9000, with a copy of every object in each directory\n" +
			"  eval \"$(catena keys d1)\"    # set the keys for aws and other clients\n" +
			"  catena status --dir d1      # show the stores, and what to do about problems",
		Args: cli.NoSubcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.SetVersionTemplate("{{.Version}}\n")
	addGroup(root, "Run a server:", serve.ServerCommand(env), serve.ConfigCommand(env), serve.KeysCommand(env), serve.HealthcheckCommand(env))
	addGroup(root, "Run a single role in a cluster:", serve.MasterCommand(env), serve.ObjectdCommand(env), serve.S3APICommand(env))
	addGroup(root, "Operate a running server:", operate.StatusCommand(env), operate.TraceCommand(env), operate.TokenCommand(env), operate.FactorCommand(env), operate.CodingCommand(env), operate.UpgradeCommand(env), operate.QuarantineCommand(env), operate.ForceCommand(env), operate.LostCommand(env))
	addGroup(root, "Find and repair damage:", check.ScrubCommand(env), check.FsckCommand(env), operate.RepairCommand(env), offline.ExportCommand(env))
	addGroup(root, "Grow and shrink a cluster:", grow.LayoutCommand(env), grow.StoreCommand(env), grow.NodeCommand(env), grow.PlanCommand(env))
	addGroup(root, "Recover from a loss:", rescue.RecoverCommand(env), rescue.BackupCommand(env), rescue.RestoreCommand(env))
	addGroup(root, "Work with buckets:", buckets.ApplyCommand(env), buckets.DuCommand(env), identities.QuotaCommand(env), buckets.BucketCommand(env), buckets.ObjectCommand(env), migration.MigrateCommand(env), replication.Command(env), mcclient.Command(env))
	addGroup(root, "Follow changes:", events.Command(env), events.WatchCommand(env))
	addGroup(root, "Control access:", identities.AccountCommand(env), identities.UserCommand(env), identities.GroupCommand(env), identities.PolicyCommand(env), identities.KeyCommand(env), identities.SignInCommand(env), identities.KMSCommand(env), secrets.Command(env))
	root.AddCommand(benchmark.BenchCommand(env), serve.VersionCommand(env), serve.ProbeCommand(), cli.ManCommand())
	return root
}

// addGroup adds commands that the help lists below a title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}
