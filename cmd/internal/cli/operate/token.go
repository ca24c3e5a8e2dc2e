package operate

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func TokenCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "token", Short: "Create a token with which other hosts join the cluster",
		Args: cli.NoSubcommand, RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(tokenCreateCommand(env))
	return c
}

func tokenCreateCommand(env cli.Env) *cobra.Command {
	var flags *cli.AdminFlags
	var out *cli.Output
	var ttl, wait time.Duration
	var roles, file string
	c := &cobra.Command{
		Use: "create", Short: "Print a token for --join TOKEN@HOST",
		Long: "Print a token for --join TOKEN@HOST. It admits any number of nodes until it expires or is revoked. Keep it secret:\n" +
			"a node that joins as master or s3api gets the admin credentials and the cluster secret. `catena server` needs all three roles.\n" +
			"The server must run a voter of the masters; `catena status --verbose` shows which do." + cli.AdminHelp,
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			in := adminapi.TokenRequest{Seconds: int64(ttl / time.Second), Roles: strings.Split(roles, ",")}
			if _, _, err := in.Parse(); err != nil {
				return cli.Usage(fmt.Errorf("token: %w", err))
			}
			return flags.Retry(c.Context(), wait, func(ctx context.Context, cl adminapi.Client) error {
				res, err := adminapi.OpToken.Call(ctx, cl, in)
				switch {
				case err != nil:
					return err
				case file != "":
					return writeToken(file, res.Token)
				}
				return out.Print(res, res.Token+"\n")
			})
		},
	}
	flags, out = cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Flags().DurationVar(&ttl, "ttl", time.Hour, fmt.Sprintf("how long the token admits nodes, at most %.0fh", adminapi.MaxTokenTTL.Hours()))
	c.Flags().StringVar(&roles, "roles", chain.AllRoles.String(), "the `roles` that a node may have, separated by commas")
	c.Flags().StringVar(&file, "out", "", "write the token to a `file` for --join-token-file, which only this user can read, instead of printing it")
	c.Flags().DurationVar(&wait, "wait", 0, "retry up to this long, for a server that is still starting")
	c.MarkFlagsMutuallyExclusive("out", "json")
	return c
}

// writeToken replaces a file with one that has the token. A failure is a mistake in the command line, so it is not retried.
func writeToken(file, token string) error {
	if err := dirfile.Replace(dirfile.OS{}, filepath.Dir(file), filepath.Base(file), []byte(token+"\n"), 0o600); err != nil {
		return cli.Usage(fmt.Errorf("out: %w", err))
	}
	return nil
}
