package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin"
)

func tokenCommand(env environment) *cobra.Command {
	c := &cobra.Command{
		Use: "token", Short: "Create a token with which other hosts join the cluster",
		Args: noSubcommand, RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(tokenCreateCommand(env))
	return c
}

func tokenCreateCommand(env environment) *cobra.Command {
	var flags *adminFlags
	var out *output
	var ttl time.Duration
	var roles string
	c := &cobra.Command{
		Use: "create", Short: "Print a token for --join TOKEN@HOST",
		Long: "Print a token for --join TOKEN@HOST. It admits any number of nodes until it expires, and cannot be revoked. Keep it secret:\n" +
			"a node that joins as master or s3api gets the cluster's keys. `catena server` needs all three roles.\n" +
			"The server must run a voter of the masters; `catena status` shows which do." + adminHelp,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			in := admin.TokenRequest{Seconds: int64(ttl / time.Second), Roles: strings.Split(roles, ",")}
			if _, _, err := in.Parse(); err != nil {
				return usage(fmt.Errorf("token: %w", err))
			}
			return flags.call(c.Context(), func(ctx context.Context, cl admin.Client) error {
				res, err := cl.Token(ctx, in)
				if err != nil {
					return err
				}
				return out.print(res, res.Token+"\n")
			})
		},
	}
	flags, out = addAdminFlags(c, env), addOutput(c, env)
	c.Flags().DurationVar(&ttl, "ttl", time.Hour, fmt.Sprintf("how long the token admits nodes, at most %.0fh", admin.MaxTokenTTL.Hours()))
	c.Flags().StringVar(&roles, "roles", chain.AllRoles.String(), "the `roles` that a node may have, separated by commas")
	return c
}
