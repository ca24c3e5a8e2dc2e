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

// The help and the reference list commands in the order in which they are added.
func init() { cobra.EnableCommandSorting = false }

func main() {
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
		Long: "Catena is an S3-compatible object store. On four disks or more, it loses nothing if any two of them fail.",
		Example: "  catena server d1 d2 d3 d4    # serve S3 on 127.0.0.1:9000, from a directory on each disk\n" +
			"  eval \"$(catena keys d1)\"     # set the keys for catena, aws and other clients\n" +
			"  catena bucket create photos\n" +
			"  catena status                # show the disks, and what to do about problems",
		Args: cli.NoSubcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.SetVersionTemplate("{{.Version}}\n")
	cli.ShortenHelp(root,
		addGroup(root, "Daily work:", operate.StatusCommand(env), buckets.BucketCommand(env), buckets.DuCommand(env), identities.QuotaCommand(env)),
		addGroup(root, "Access:", identities.UserCommand(env), identities.GroupCommand(env), identities.PolicyCommand(env), identities.KeyCommand(env)),
		addGroup(root, "Run a server:", serve.ServerCommand(env), serve.KeysCommand(env), serve.ConfigCommand(env)),
		addGroup(root, "Disks and hosts:", grow.StoreCommand(env), grow.NodeCommand(env), grow.LayoutCommand(env)),
		addGroup(root, "Other stores and programs:", migration.MigrateCommand(env), replication.Command(env), events.Command(env)),
		addGroup(root, "Damage and loss:", check.ScrubCommand(env), rescue.RecoverCommand(env), offline.ExportCommand(env)),
	)
	addGroup(root, "More on buckets:", buckets.ApplyCommand(env), buckets.ObjectCommand(env), events.WatchCommand(env), operate.TraceCommand(env), mcclient.Command(env))
	addGroup(root, "More on access:", identities.AccountCommand(env), identities.SignInCommand(env), identities.KMSCommand(env), secrets.Command(env))
	addGroup(root, "More on servers:", serve.HealthcheckCommand(env), operate.UpgradeCommand(env), serve.MasterCommand(env), serve.ObjectdCommand(env), serve.S3APICommand(env))
	addGroup(root, "More on disks and hosts:", operate.TokenCommand(env), grow.PlanCommand(env), operate.FactorCommand(env), operate.CodingCommand(env), operate.RepairCommand(env), operate.QuarantineCommand(env))
	addGroup(root, "More on damage and loss:", check.FsckCommand(env), rescue.BackupCommand(env), operate.LostCommand(env), rescue.RestoreCommand(env), operate.ForceCommand(env))
	root.AddCommand(benchmark.BenchCommand(env), serve.VersionCommand(env), serve.ProbeCommand(), cli.ManCommand())
	return root
}

// addGroup adds commands that the full help lists below a title. It returns them as a section for the short help.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) cli.Section {
	section := cli.Section{Title: title}
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
		section.Commands = append(section.Commands, c.Name())
	}
	return section
}
