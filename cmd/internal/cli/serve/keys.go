package serve

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/secrets/keys"
)

func KeysCommand(env cli.Env) *cobra.Command {
	var out *cli.Output
	var settings *cli.Settings
	c := &cobra.Command{
		Use: "keys DIR...", Short: "Print the admin credentials from a data directory",
		Long: "Print the access key and the secret key as two shell commands, for `eval $(catena keys DIR)`. Given several directories, print the newest keys.\n" +
			"The server may be running. If it has an outside KMS root key, this command needs the same kms settings.",
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usage(errors.New("keys: name a data directory; see catena keys --help"))
			}
			if slices.Contains(args, "") {
				return cli.Usage(errors.New("keys: a directory argument is empty"))
			}
			dirs, err := env.Paths(args)
			if err != nil {
				return err
			}
			k, err := keys.ReadNewest(dirs)
			if err != nil {
				return err
			}
			if k.IsLocked() { // otherwise no mistake in the settings may stand in the way
				l, err := settings.Load(args)
				if err != nil {
					return cli.Usage(err)
				}
				if k, err = cli.OpenKeys(c.Context(), k, l.RootKey); err != nil {
					return err
				}
			}
			if out.AsJSON {
				return cli.PrintJSON(env.Stdout, map[string]string{"access_key": k.Access, "secret_key": k.Secret})
			}
			fmt.Fprint(env.Stdout, cli.ExportKeys(k.Access, k.Secret))
			return nil
		},
	}
	settings, out = cli.AddKeySettings(c, env), cli.AddOutput(c, env)
	return c
}
