package serve

import (
	"github.com/spf13/cobra"

	"catena/cmd/internal/base/buildinfo"
	"catena/cmd/internal/cli"
)

func VersionCommand(env cli.Env) *cobra.Command {
	var out *cli.Output
	c := &cobra.Command{
		Use: "version", Short: "Print the version of this binary", Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return out.Print(buildinfo.Get(), buildinfo.Line()+"\n")
		},
	}
	out = cli.AddOutput(c, env)
	return c
}
