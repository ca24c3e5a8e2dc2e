package identities

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
)

// This file contains helpers for the account, user, group, policy and key commands.

const iamHelp = cli.AdminHelp + " The server must have the role s3api."

// iamCall is one run of such a command.
type iamCall struct {
	*cli.Output
	env   cli.Env
	flags *cli.AdminFlags
	// account is empty for the first account.
	account string
	users   iamclient.Client
}

type iamFunc func(ctx context.Context, x *iamCall, args []string) error

// parentCommand returns a command that has only subcommands.
func parentCommand(name, short string, children ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: name, Short: short, Args: cli.NoSubcommand, RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
	c.AddCommand(children...)
	return c
}

// iamCommand completes a command that acts within an account.
func iamCommand(env cli.Env, c *cobra.Command, run iamFunc) *cobra.Command {
	c.Flags().String("account", "", "the `account` to act in, by name or id (default: the first one)")
	return accessCommand(env, c, run)
}

// accessCommand adds the common flags, help and RunE to c. c.Long continues c.Short.
func accessCommand(env cli.Env, c *cobra.Command, run iamFunc) *cobra.Command {
	x := &iamCall{Output: cli.AddOutput(c, env), env: env, flags: cli.AddAdminFlags(c, env)}
	x.users = iamclient.Client{Send: x.send, CanonicalID: x.canonicalID, DisableKeys: x.disableKeys}
	c.Long = strings.TrimSpace(c.Short+".\n"+c.Long) + iamHelp
	c.RunE = func(c *cobra.Command, args []string) error {
		if f := c.Flag("account"); f != nil {
			x.account = f.Value.String()
		}
		// An unset shell variable must not select the root or the first account.
		if slices.Contains(args, "") || c.Flags().Changed("account") && x.account == "" {
			return cli.Usage(errors.New("an argument is empty"))
		}
		return run(c.Context(), x, args)
	}
	return c
}

// send implements iamclient.Client.Send.
func (x *iamCall) send(ctx context.Context, action string, params map[string]string) (string, error) {
	var out adminapi.IAMResponse
	err := x.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		out, err = adminapi.OpIAM.Call(ctx, cl, adminapi.IAMRequest{Account: x.account, Action: action, Params: params})
		return err
	})
	return out.XML, err
}

// canonicalID implements iamclient.Client.CanonicalID.
func (x *iamCall) canonicalID(ctx context.Context) (string, error) {
	a, err := x.oneAccount(ctx, adminapi.AccountsRequest{Action: adminapi.ShowAccount, Account: x.account})
	return a.Canonical, err
}

// disableKeys implements iamclient.Client.DisableKeys.
func (x *iamCall) disableKeys(ctx context.Context, owner string) (string, error) {
	a, err := x.oneAccount(ctx, adminapi.AccountsRequest{Action: adminapi.DisableOwnerKeys, Account: x.account, User: owner})
	return a.KeyOwner, err
}

// confirm prints a confirmation if a change succeeded, and returns its error otherwise.
func (x *iamCall) confirm(err error, format string, args ...any) error {
	if err != nil {
		return err
	}
	text := fmt.Sprintf(format, args...)
	return x.Print(map[string]string{"done": text}, text+"\n")
}

// printPair prints a result with a new pair of keys. The note goes to standard error, so that a shell can evaluate the rest.
func (x *iamCall) printPair(v any, note, access, secret string) error {
	err := x.Print(v, cli.ExportKeys(access, secret))
	if err == nil && !x.AsJSON {
		fmt.Fprintf(x.env.Stderr, "%s\nThe secret key is shown only this once.\n", phrase.Printable(note, "\n"))
	}
	return err
}

// printList prints a list: as a table whose first row is the header, or as a JSON object with the field noun.
func (x *iamCall) printList(noun string, list any, rows [][]string) error {
	text := "no " + noun + "\n"
	if len(rows) > 1 {
		text = phrase.FormatTable("", rows)
	}
	return x.Print(map[string]any{noun: list}, text)
}

func entryRows(all []iamclient.Entry) [][]string {
	rows := [][]string{{"NAME", "CREATED", "ARN"}}
	for _, e := range all {
		rows = append(rows, []string{e.Name, e.Created.Format(time.RFC3339), e.ARN})
	}
	return rows
}

// identityFlags are flags such as --user, of which a command takes one.
type identityFlags map[iamclient.Kind]*[]string

func addIdentityFlags(c *cobra.Command, kinds ...iamclient.Kind) identityFlags {
	f := identityFlags{}
	for _, k := range kinds {
		f[k] = c.Flags().StringArray(k.String(), nil, "the `name` of the "+k.String())
	}
	return f
}

// given returns the identities that the command line names.
func (f identityFlags) given() (all []iamclient.Identity, err error) {
	for kind, names := range f {
		for _, name := range *names {
			if name == "" {
				return nil, cli.Usage(fmt.Errorf("--%s is empty", kind))
			}
			all = append(all, iamclient.Identity{Kind: kind, Name: name})
		}
	}
	return all, nil
}
