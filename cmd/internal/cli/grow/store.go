package grow

import (
	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/cli/check"
)

func StoreCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "store", Short: "List, add, drain, replace, remove or check disks",
		Long: "A store is a data directory, usually a whole disk. These commands change the stores of a running cluster.\nThe command check needs a stopped server." + cli.StoreNameHelp,
		Args: cli.NoSubcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(storeListCommand(env), storeAddCommand(env), storeDrainCommand(env), storeReplaceCommand(env), storeRemoveCommand(env))
	c.AddCommand(check.StoreCheckCommand(env), check.StoreRebuildCommand(env))
	return c
}
