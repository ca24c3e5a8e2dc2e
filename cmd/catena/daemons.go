package main

import (
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/identity"
)

// This file has the commands that run a daemon. They differ only in their roles.

// settingsHelp is the last paragraph in the help of each of these commands.
const settingsHelp = "\n\n" +
	"Each flag has an environment variable, shown in brackets, and a key of the same name in the --config file. Flags take\n" +
	"precedence over the environment, and the environment over the file. `catena config` shows the settings in effect."

func serverCommand(env environment) *cobra.Command {
	return daemonCommand(env, chain.AllRoles, &cobra.Command{
		Use: "server DIR...", Short: "Serve S3 from data directories, with a store in each",
		Long: "Serve S3. Objects are replicated across the data directories, each of which should be on its own disk.\n" +
			"The first start creates those that do not exist. Later starts leave out missing ones, and fill empty ones from the others.\n" +
			"With three or more directories at the first start, losing any one of them loses nothing. To get as many copies in a\n" +
			"cluster that started with fewer, use `catena factor`.\n\n" +
			"With --coded 4+2 and six or more directories, large objects take 1.5 times their size, and survive the loss of any two.\n\n" +
			"To use several hosts, start the first one with --listen, run `catena token create` there, and start the others with\n" +
			"--join TOKEN@HOST.",
	})
}

func masterCommand(env environment) *cobra.Command {
	return daemonCommand(env, chain.RoleMaster, &cobra.Command{
		Use: "master DIR", Short: "Run only a master, which assigns chains to stores",
		Long: "Run a master with its log in DIR. With --listen and an empty directory, it founds a cluster, which gets its chains\n" +
			"when three stores have joined. With --join TOKEN@HOST, it joins one.",
	})
}

func objectdCommand(env environment) *cobra.Command {
	return daemonCommand(env, chain.RoleStore, &cobra.Command{
		Use: "objectd DIR...", Short: "Run only stores, one in each data directory",
		Long: "Run a store in each data directory. The first start needs --join TOKEN@HOST. The node does not get the cluster's S3 keys,\n" +
			"so its admin listener serves only health and metrics.",
	})
}

func s3apiCommand(env environment) *cobra.Command {
	return daemonCommand(env, chain.RoleGateway, &cobra.Command{
		Use: "s3api", Short: "Run only a gateway, which serves S3",
		Long: "Serve S3 from the stores of other nodes. The first start needs --join TOKEN@HOST. A gateway has no data. It keeps its\n" +
			"credentials, the keys and the newest map in the folder " + gatewayFolder + " of --state-dir, so each gateway needs its own.",
	})
}

// daemonCommand completes the command of a daemon with the given roles.
func daemonCommand(env environment, roles chain.Roles, c *cobra.Command) *cobra.Command {
	s := addSettings(c, env)
	var overrides identity.Overrides
	if roles != chain.RoleGateway {
		addOverrides(c, &overrides)
	}
	c.Long += settingsHelp
	c.RunE = func(c *cobra.Command, args []string) error {
		l, err := s.load(args)
		l.Roles = roles
		if err := errors.Join(l.CheckServer(), err); err != nil {
			return usage(err)
		}
		signals := make(chan os.Signal, 2)
		signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
		defer signal.Stop(signals)
		// Otherwise, a log line would end the server once the reader of standard error has ended.
		signal.Ignore(syscall.SIGPIPE)
		// SIGHUP reloads or replaces certificates. It must not kill a server that has none.
		signal.Ignore(syscall.SIGHUP)
		return serve(c.Context(), env, l, overrides, signals)
	}
	return c
}

// addOverrides adds the flags for one start. They are not settings, because a setting in a file would apply to every start.
func addOverrides(c *cobra.Command, overrides *identity.Overrides) {
	c.Flags().BoolVar(&overrides.NewCluster, "new-cluster", false, "for one start: create a new cluster in empty directories although the disks of another one are not mounted, or use one that was created in this way")
	c.Flags().StringArrayVar(&overrides.NewStores, "new-store", nil, "for one start: use `DIR` although its disk is not mounted or hides a store; it must be empty, or have a copy of the store on its disk; several allowed")
	c.Flags().StringArrayVar(&overrides.Replace, "replace", nil, "for one start: the store that was in `DIR` is lost for good, and an empty directory at a new path replaces it; several allowed")
	c.Flags().StringArrayVar(&overrides.ReplacedStores, "replaced-store", nil, "for one start: use the store in `DIR` again although another one has replaced it, which stays in use; several allowed")
	c.Flags().BoolVar(&overrides.OlderState, "older-state", false, "for one start: use directories that are older copies; what was written since is lost, revoked keys may work again, and if most are copies, directories that are missing now cannot return with their data")
	c.Flags().BoolVar(&overrides.NewMasterKey, "new-master-key", false, "for one start of a cluster's only node: create a master key if no directory has a readable keys file; "+masterKeyLoss)
	c.Flags().StringArrayVar(&overrides.RebuildIdentity, "rebuild-identity", nil, "for one start: write the damaged or missing identity file of `DIR` again, so that its data can be used; not for an older copy; several allowed")
}
