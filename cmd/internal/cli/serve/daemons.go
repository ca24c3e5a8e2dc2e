package serve

import (
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/minio/minioenv"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/logging"
	"catena/cmd/internal/server"
)

// This file has the commands that run a daemon. They differ only in their roles.

// SettingsHelp is the last paragraph in the help of each of these commands.
const SettingsHelp = "\n\n" +
	"Each flag has an environment variable, shown in brackets, and a key of the same name in the --config file. Flags take\n" +
	"precedence over the environment, and the environment over the file. `catena config` shows the settings in effect."

func ServerCommand(env cli.Env) *cobra.Command {
	return daemonCommand(env, chain.AllRoles, &cobra.Command{
		Use: "server DIR...", Short: "Serve S3 from data directories, with a store in each",
		Long: "Serve S3. Objects are spread across the data directories, each of which should be on its own disk.\n" +
			"The first start creates those that do not exist. Later starts leave out missing ones, and fill empty ones from the others.\n" +
			"With three or more directories at the first start, losing any one of them loses nothing. A cluster that started with\n" +
			"fewer gets three copies once it has three hosts, or with `catena factor`.\n\n" +
			"With four or more, a new server or cluster chooses what holds most on its disks and survives the loss of any two, usually\n" +
			"an erasure code. --coded K+M names a code, and --coded off keeps copies. `catena layout` changes that later.\n" +
			"The first start stops if only some directories are mounted; --new-store DIR uses one as it is.\n\n" +
			"To use several hosts, run the same command on each, with --peers h1,h2,h3 and --join-secret-file FILE. Or start the first\n" +
			"one with --listen, run `catena token create` there, and start the others with --join TOKEN@HOST.",
	})
}

func MasterCommand(env cli.Env) *cobra.Command {
	return daemonCommand(env, chain.RoleMaster, &cobra.Command{
		Use: "master DIR", Short: "Run only a master, which assigns chains to stores",
		Long: "Run a master with its log in DIR. With --listen and an empty directory, it founds a cluster, which gets its chains\n" +
			"when three stores have joined. With --join TOKEN@HOST, it joins one.",
	})
}

func ObjectdCommand(env cli.Env) *cobra.Command {
	return daemonCommand(env, chain.RoleStore, &cobra.Command{
		Use: "objectd DIR...", Short: "Run only stores, one in each data directory",
		Long: "Run a store in each data directory. The first start needs --join TOKEN@HOST. The node does not get the admin credentials,\n" +
			"so its admin listener serves only health and metrics.",
	})
}

func S3APICommand(env cli.Env) *cobra.Command {
	return daemonCommand(env, chain.RoleGateway, &cobra.Command{
		Use: "s3api", Short: "Run only a gateway, which serves S3",
		Long: "Serve S3 from the stores of other nodes. The first start needs --join TOKEN@HOST. A gateway has no data. It keeps its\n" +
			"credentials, the keys and the newest map in the folder " + config.GatewayFolder + " of --state-dir, so each gateway needs its own.",
	})
}

// daemonCommand completes the command of a daemon with the given roles.
func daemonCommand(env cli.Env, roles chain.Roles, c *cobra.Command) *cobra.Command {
	s := cli.AddSettings(c, env)
	var overrides datadir.Overrides
	if roles != chain.RoleGateway {
		cli.AddOverrides(c, &overrides)
	}
	if roles == chain.AllRoles {
		s.Adapter = minioenv.AddFlags(c.Flags()).Adapter(env.Environ)
	}
	c.Long += SettingsHelp
	c.RunE = func(c *cobra.Command, args []string) error {
		l, err := s.Load(args)
		l.Roles = roles
		if !l.IsFileUnread { // the file may have what is missing
			err = errors.Join(l.CheckServer(), err)
		}
		if err != nil {
			return cli.Usage(err)
		}
		if err := checkPackageDir(l, env.Probe); err != nil && !overrides.NewCluster {
			return cli.Usage(err)
		}
		signals := make(chan os.Signal, 2)
		signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
		defer signal.Stop(signals)
		// Otherwise, a log line would end the server once the reader of standard error has ended.
		signal.Ignore(syscall.SIGPIPE)
		// SIGHUP reloads or replaces certificates. It must not kill a server that has none.
		signal.Ignore(syscall.SIGHUP)
		log, queue, err := logging.NewQueued(env.Stderr, env.StderrIsTerminal, l.Config)
		if err != nil {
			return cli.Usage(err)
		}
		defer queue.Close()
		p := server.Process{Log: log, LogQueue: queue, Metrics: prometheus.NewRegistry(), Signals: signals, Probe: env.Probe}
		if env.StdoutIsTerminal {
			p.Terminal = env.Stdout
		}
		return server.Run(c.Context(), p, l, overrides)
	}
	return c
}
