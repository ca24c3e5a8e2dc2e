package serve

import (
	"github.com/spf13/cobra"

	"catena/cmd/internal/node/datadir"
)

// ProbeCommand returns the command that ProbeDisk runs. It ends once the disk has responded.
func ProbeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "probe DIR", Short: "Wait until the disk of a directory responds", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return datadir.Touch(args[0]) },
	}
}
