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
	"Each flag is also a variable, such as CATENA_TLS_CERT for --tls-cert, and a key in the --config file. Flags win over\n" +
	"variables, and variables over the file. `catena config` shows the settings in effect."

// The sections of the short helps.
var (
	addressFlags = cli.Section{Title: "Addresses:", Flags: []string{"s3", "admin", "console-address", "domain"}}
	tlsFlags     = cli.Section{Title: "TLS:", Flags: []string{"tls-cert", "tls-key", "tls-self-signed"}}
	storageFlags = cli.Section{Title: "Storage and buckets:", Flags: []string{"coded", "buckets", "provision"}}
	secretFlags  = cli.Section{Title: "Keys and encryption:", Flags: []string{"access-key-file", "secret-key-file", "encrypt-all", "kms-key-file"}}
	clusterFlags = cli.Section{Title: "Several hosts:", Flags: []string{"peers", "join-secret-file", "listen", "join"}}
	generalFlags = cli.Section{Title: "Settings and logs:", Flags: []string{"config", "log-level", "audit-log"}}
	roleFlags    = cli.Section{Title: "Common flags:", Flags: []string{"join", "listen", "admin", "state-dir", "config", "log-level"}}
	serverFlags  = []cli.Section{addressFlags, tlsFlags, storageFlags, secretFlags, clusterFlags, generalFlags}
)

func ServerCommand(env cli.Env) *cobra.Command {
	return daemonCommand(env, chain.AllRoles, serverFlags, &cobra.Command{
		Use: "server DIR...", Short: "Serve S3 from data directories",
		Long: "Serve S3 from data directories. Give each its own disk. The first start creates them, and decides how objects are stored:\n" +
			"four or more survive the loss of any two, usually with an erasure code. Up to three each get a copy of every object.\n" +
			"`catena layout` changes that later. Later starts leave out missing directories, and fill empty ones from the others.",
		Example: "  catena server /data/disk{1..4}\n" +
			"  catena server /data/disk{1..4} --s3 :9000 --tls-self-signed                  # serve other machines\n" +
			"  catena server /data/disk{1..4} --peers h1,h2,h3 --join-secret-file secret    # on each host of a cluster",
	})
}

func MasterCommand(env cli.Env) *cobra.Command {
	return daemonCommand(env, chain.RoleMaster, []cli.Section{roleFlags}, &cobra.Command{
		Use: "master DIR", Short: "Run only a master, which assigns chains to stores",
		Long: "Run a master with its log in DIR. With --listen and an empty directory, it founds a cluster, which gets its chains\n" +
			"when three stores have joined. With --join TOKEN@HOST, it joins one.",
	})
}

func ObjectdCommand(env cli.Env) *cobra.Command {
	return daemonCommand(env, chain.RoleStore, []cli.Section{roleFlags}, &cobra.Command{
		Use: "objectd DIR...", Short: "Run only stores, one in each data directory",
		Long: "Run a store in each data directory. The first start needs --join TOKEN@HOST. The node does not get the admin credentials,\n" +
			"so its admin listener serves only health and metrics.",
	})
}

func S3APICommand(env cli.Env) *cobra.Command {
	return daemonCommand(env, chain.RoleGateway, []cli.Section{roleFlags, {Title: "S3:", Flags: []string{"s3", "domain"}}, tlsFlags}, &cobra.Command{
		Use: "s3api", Short: "Run only a gateway, which serves S3",
		Long: "Serve S3 from the stores of other nodes. The first start needs --join TOKEN@HOST. A gateway has no data. It keeps its\n" +
			"credentials, the keys and the newest map in the folder " + config.GatewayFolder + " of --state-dir, so each gateway needs its own.",
	})
}

// daemonCommand completes the command of a daemon with the given roles.
func daemonCommand(env cli.Env, roles chain.Roles, help []cli.Section, c *cobra.Command) *cobra.Command {
	s := cli.AddSettings(c, env)
	var overrides datadir.Overrides
	if roles != chain.RoleGateway {
		cli.AddOverrides(c, &overrides)
	}
	if roles == chain.AllRoles {
		s.Adapter = minioenv.AddFlags(c.Flags()).Adapter(env.Environ)
	}
	c.Long += SettingsHelp
	cli.ShortenHelp(c, help...)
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
		// Somebody who has chosen a level or a format wants to see the log.
		if env.StdoutIsTerminal && env.StderrIsTerminal && !l.IsSet("log-level") && !l.IsSet("log-format") {
			p.Log, p.HeldLog = logging.NewHold(log)
		}
		return server.Run(c.Context(), p, l, overrides)
	}
	return c
}
