package identities

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

func KeyCommand(env cli.Env) *cobra.Command {
	const delay = "Gateways that reach the system tablet notice the change within 5 seconds."
	const sessions = "This also stops the sessions and presigned URLs that were made with it.\n" + delay
	return parentCommand("key", "Manage the access keys of users and roots",
		addKeyCommand(env),
		updateKeyCommand(env),
		ownerCommand(env, &cobra.Command{Use: "list USER", Short: "List the access keys of a user"}, listKeys),
		changeKeyCommand(env, &cobra.Command{Use: "disable [USER] KEY", Short: "Disable an access key", Long: sessions},
			iamclient.Client.DisableKey, "disabled"),
		ownerCommand(env, &cobra.Command{
			Use: "disable-all USER", Short: "Disable all access keys of a user at once",
			Long: "This also stops their sessions and presigned URLs. USER is a name, or an id from `catena user list --json`.\n" +
				"If the user may manage other users or roles, run `catena account disable-keys` instead.\n" + delay,
		}, disableOwnerKeys),
		changeKeyCommand(env, &cobra.Command{Use: "enable [USER] KEY", Short: "Enable an access key again", Long: "Its earlier sessions stay invalid.\n" + delay},
			iamclient.Client.EnableKey, "enabled"),
		changeKeyCommand(env, &cobra.Command{Use: "remove [USER] KEY", Short: "Remove an access key", Long: sessions},
			iamclient.Client.RemoveKey, "removed"),
	)
}

// ownerCommand completes a command whose argument is the owner of keys. --root replaces the argument.
func ownerCommand(env cli.Env, c *cobra.Command, run func(ctx context.Context, x *iamCall, owner string) error) *cobra.Command {
	root := c.Flags().Bool("root", false, "instead of USER, the root of the account given with --account")
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		if *root {
			args = append(args, iamclient.Root)
		}
		if len(args) != 1 {
			return cli.WrongArgs(c)
		}
		return run(ctx, x, args[0])
	})
}

func addKey(ctx context.Context, x *iamCall, owner string, spec iamclient.KeySpec) error {
	if owner == iamclient.Root && x.account == "" {
		return cli.Usage(errors.New("--root needs --account; a key of the first root (--account root) stays valid when you replace the admin credentials"))
	}
	e, err := x.findOwner(ctx, owner)
	if err != nil {
		return err
	}
	k, err := x.users.CreateKey(ctx, owner, spec)
	if err != nil {
		return err
	}
	result := struct {
		iamclient.Key
		Owner string `json:"owner"`
	}{k, e.ARN}
	return x.printPair(result, "added key "+k.ID+" to "+e.ARN+newKeyNote(e, k), k.ID, k.Secret)
}

func disableOwnerKeys(ctx context.Context, x *iamCall, owner string) error {
	if owner == iamclient.Root && x.account == "" {
		return cli.Usage(errors.New("--root needs --account"))
	}
	arn, err := x.disableKeys(ctx, owner)
	return x.confirm(err, "disabled all stored keys of %s", arn)
}

func (x *iamCall) findOwner(ctx context.Context, owner string) (iamclient.Entry, error) {
	if owner == iamclient.Root {
		arn, err := x.rootARN(ctx)
		return iamclient.Entry{ARN: arn}, err
	}
	return x.users.Find(ctx, iamclient.Identity{Kind: iamclient.User, Name: owner})
}

func listKeys(ctx context.Context, x *iamCall, owner string) error {
	client, err := x.flags.Client()
	if err != nil {
		return err
	}
	all, err := x.users.Keys(ctx, owner)
	if err != nil {
		return err
	}
	rows := [][]string{{"KEY", "STATUS", "CREATED", "NOTES"}}
	for i, k := range all {
		created := k.Created.Format(time.RFC3339)
		// The admin API accepts only the configured key. It has no record, so IAM reports a placeholder for its date.
		if k.ID == client.Access {
			all[i].Created, created = time.Time{}, "(configured)"
		}
		notes := keyNotes(k)
		if strings.EqualFold(k.ID, owner) {
			notes = append(notes, "its secret is the user's password")
		}
		rows = append(rows, []string{k.ID, k.Status, created, strings.Join(notes, ", ")})
	}
	return x.printList("keys", all, rows)
}

// changeKeyCommand completes a command that changes one key.
func changeKeyCommand(env cli.Env, c *cobra.Command, change func(c iamclient.Client, ctx context.Context, id string) error, done string) *cobra.Command {
	return oneKeyCommand(env, c, func(ctx context.Context, x *iamCall, id string) error { return change(x.users, ctx, id) }, done)
}

// oneKeyCommand completes a command that finds a key, and calls change in its account.
func oneKeyCommand(env cli.Env, c *cobra.Command, change func(ctx context.Context, x *iamCall, id string) error, done string) *cobra.Command {
	c.Args = cli.WantArgs(1, 2)
	c.Long += "\nThe command finds the key in any account. If you give USER or --account, the key must belong to them."
	c.Flags().String("account", "", "the `account` that must have the key, by name or id")
	return accessCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		key := args[len(args)-1]
		a, err := x.oneAccount(ctx, adminapi.AccountsRequest{Action: adminapi.FindKey, AccessKey: key})
		if err != nil {
			return err
		}
		owner := iamclient.Root
		if e := iam.ParseARN(a.KeyOwner); e != nil && e.Kind == iam.KindUser {
			owner = e.Name
		}
		if len(args) == 2 && !strings.EqualFold(args[0], owner) {
			return fmt.Errorf("key %s belongs to %s, not to %s; omit the name to change it anyway", key, a.KeyOwner, args[0])
		}
		x.account = cmp.Or(x.account, a.ID)
		return x.confirm(change(ctx, x, key), "%s key %s of %s in account %s", done, key, a.KeyOwner, a.Name)
	})
}
