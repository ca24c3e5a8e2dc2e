package identities

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
)

func AccountCommand(env cli.Env) *cobra.Command {
	return parentCommand("account", "Manage accounts, which have their own buckets and users",
		accessCommand(env, &cobra.Command{
			Use: "add NAME", Short: "Add an account, and print its ids and the keys of its root", Args: cli.WantArgs(1, 1),
			Long: "That root may do everything within its account through S3 and IAM, but cannot operate the cluster.",
		}, addAccount),
		accessCommand(env, &cobra.Command{Use: "list", Short: "List the accounts", Args: cli.NoArgs}, listAccounts),
		accessCommand(env, &cobra.Command{Use: "show ACCOUNT", Short: "Show the ids and the buckets of an account", Args: cli.WantArgs(1, 1)}, showAccount),
		accessCommand(env, &cobra.Command{
			Use: "disable-keys ACCOUNT", Short: "Disable all access keys, roles and sessions of an account at once", Args: cli.WantArgs(1, 1),
			Long: "The admin credentials, which `catena keys` prints, stay valid. Afterwards, add new keys or enable those that you trust.\n" +
				"A role works again once its trust policy is set again.",
		}, disableAccountKeys),
		accessCommand(env, &cobra.Command{
			Use: "remove ACCOUNT", Short: "Remove an empty account", Args: cli.WantArgs(1, 1),
			Long: "Delete its buckets, users, groups, roles and policies first. The first account cannot be removed.",
		}, removeAccount),
	)
}

// accounts sends a request about accounts. Without an error, it returns at least one.
func (x *iamCall) accounts(ctx context.Context, in adminapi.AccountsRequest) ([]adminapi.Account, error) {
	var out adminapi.AccountsResponse
	err := x.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		if out, err = adminapi.OpAccounts.Call(ctx, cl, in); err == nil && len(out.Accounts) == 0 {
			err = errors.New("the response has no account")
		}
		return err
	})
	return out.Accounts, err
}

// oneAccount sends a request about a single account.
func (x *iamCall) oneAccount(ctx context.Context, in adminapi.AccountsRequest) (adminapi.Account, error) {
	all, err := x.accounts(ctx, in)
	if err != nil {
		return adminapi.Account{}, err
	}
	return all[0], nil
}

// rootARN returns the ARN of the root of the command's account.
func (x *iamCall) rootARN(ctx context.Context) (string, error) {
	a, err := x.oneAccount(ctx, adminapi.AccountsRequest{Action: adminapi.ShowAccount, Account: x.account})
	return iam.RootARN(a.ID), err
}

func addAccount(ctx context.Context, x *iamCall, args []string) error {
	a, err := x.oneAccount(ctx, adminapi.AccountsRequest{Action: adminapi.AddAccount, Account: args[0]})
	if err != nil {
		return err
	}
	return x.printPair(a, fmt.Sprintf("added account %s with id %s and canonical id %s", a.Name, a.ID, a.Canonical), a.AccessKey, a.SecretKey)
}

func disableAccountKeys(ctx context.Context, x *iamCall, args []string) error {
	a, err := x.oneAccount(ctx, adminapi.AccountsRequest{Action: adminapi.DisableAccountKeys, Account: args[0]})
	return x.confirm(err, "disabled all stored keys and all roles of account %s", a.Name)
}

func listAccounts(ctx context.Context, x *iamCall, _ []string) error {
	all, err := x.accounts(ctx, adminapi.AccountsRequest{Action: adminapi.ListAccounts})
	if err != nil {
		return err
	}
	return x.printList("accounts", all, accountRows(all))
}

func showAccount(ctx context.Context, x *iamCall, args []string) error {
	all, err := x.accounts(ctx, adminapi.AccountsRequest{Action: adminapi.ShowAccount, Account: args[0], WithBuckets: true})
	if err != nil {
		return err
	}
	return x.Print(all[0], phrase.FormatTable("", accountRows(all))+"buckets: "+cmp.Or(strings.Join(all[0].Buckets, ", "), "(none)")+"\n")
}

func removeAccount(ctx context.Context, x *iamCall, args []string) error {
	_, err := x.accounts(ctx, adminapi.AccountsRequest{Action: adminapi.RemoveAccount, Account: args[0]})
	return x.confirm(err, "removed account %s", args[0])
}

func accountRows(all []adminapi.Account) [][]string {
	rows := [][]string{{"NAME", "ID", "CANONICAL ID"}}
	for _, a := range all {
		rows = append(rows, []string{a.Name, a.ID, a.Canonical})
	}
	return rows
}
