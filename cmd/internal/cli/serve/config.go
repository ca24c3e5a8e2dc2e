package serve

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/minio/minioenv"
	"catena/cmd/internal/node/config"
)

func ConfigCommand(env cli.Env) *cobra.Command {
	var s *cli.Settings
	c := &cobra.Command{
		Use: "config [DIR...]", Short: "Print the settings in effect and their sources",
		Long: "Print the settings that `catena server` would use with the same flags, environment and file.\n" +
			"The output is a YAML file for --config, with the source of each setting in a comment and secrets masked.\n" +
			"If there are problems, all of them go to standard error and the exit code is 2.",
		RunE: func(_ *cobra.Command, args []string) error {
			l, err := s.Load(args)
			if perr := s.Show(l); perr != nil {
				return perr
			}
			return cli.Usage(err)
		},
	}
	s = cli.AddSettings(c, env)
	cli.ShortenHelp(c, cli.Section{Title: "Common flags:", Flags: []string{"config", "json"}})
	out := cli.AddOutput(c, env)
	s.Adapter = minioenv.AddFlags(c.Flags()).Adapter(env.Environ)
	s.Show = func(l config.Loaded) error {
		for _, w := range l.Warnings {
			env.Warn(w)
		}
		for i, d := range l.Dirs { // the file may be used from elsewhere
			if abs, err := filepath.Abs(d); err == nil && d != "" {
				l.Dirs[i] = abs
			}
		}
		if out.AsJSON {
			return cli.PrintJSON(env.Stdout, l.Effective())
		}
		return l.Print(env.Stdout)
	}
	return c
}
