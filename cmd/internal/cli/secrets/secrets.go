package secrets

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// kinds has a subcommand of `catena secrets replace` for each kind of secret.
var kinds = []func(cli.Env) *cobra.Command{
	rootKeysCommand, clusterSecretCommand,
	replaceTokens.command, replaceJoinSecret.command, replaceCertificate.command, replaceCA.command, replaceGossipKey.command,
}

// section is a part of the output of `catena secrets`.
type section struct {
	// field is its name in JSON.
	field string
	fetch func(context.Context, adminapi.Client) (value any, text string, err error)
}

var sections = []section{{"keys", keysSection}, {"trust", fetchTrust}}

// Command returns `catena secrets`.
func Command(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "secrets", Short: "Show and replace the secrets of a running cluster", Args: cli.NoSubcommand,
		Long: "Show when the cluster's secrets were replaced, and which nodes have the current ones. The output has no secret." + cli.AdminHelp,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) (err error) {
			values, texts := map[string]any{}, make([]string, len(sections))
			for i, s := range sections {
				if values[s.field], texts[i], err = s.fetch(ctx, cl); err != nil {
					return err
				}
			}
			return out.Print(values, strings.Join(texts, "\n"))
		})
	}
	replace := &cobra.Command{
		Use: "replace", Short: "Replace a secret on all nodes",
		Args: cli.NoSubcommand, RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	for _, kind := range kinds {
		replace.AddCommand(kind(env))
	}
	c.AddCommand(replace)
	return c
}
