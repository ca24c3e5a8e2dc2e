package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/users"
)

func keyCommand(env environment) *cobra.Command {
	const delay = "Gateways that reach the system tablet notice the change within 5 seconds."
	const sessions = "This also stops the sessions and presigned URLs that were made with it.\n" + delay
	return parentCommand("key", "Manage the access keys of users, and of the roots of further accounts",
		ownerCommand(env, 1, &cobra.Command{
			Use: "add USER", Short: "Add an access key, and print the pair", Long: "A user can have two, so that clients can switch without an outage.",
		}, addKey),
		ownerCommand(env, 1, &cobra.Command{Use: "list USER", Short: "List the access keys of a user"}, listKeys),
		ownerCommand(env, 2, &cobra.Command{Use: "disable USER KEY", Short: "Disable an access key", Long: sessions},
			changeKey(users.Client.DisableKey, "disabled")),
		ownerCommand(env, 2, &cobra.Command{Use: "enable USER KEY", Short: "Enable an access key again", Long: delay},
			changeKey(users.Client.EnableKey, "enabled")),
		ownerCommand(env, 2, &cobra.Command{Use: "remove USER KEY", Short: "Remove an access key", Long: sessions},
			changeKey(users.Client.RemoveKey, "removed")),
	)
}

// ownerCommand completes a command with n arguments. The first is the owner of a key, and --root replaces it.
func ownerCommand(env environment, n int, c *cobra.Command, run iamFunc) *cobra.Command {
	root := c.Flags().Bool("root", false, "instead of USER, the root of the account given with --account")
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		if *root {
			args = append([]string{users.Root}, args...)
		}
		if len(args) != n {
			return wrongArgs(c)
		}
		return run(ctx, x, args)
	})
}

func addKey(ctx context.Context, x *iamCall, args []string) error {
	k, err := x.users.AddKey(ctx, args[0])
	if err != nil {
		return err
	}
	return x.printPair(k, "added key "+k.ID, k.ID, k.Secret)
}

func listKeys(ctx context.Context, x *iamCall, args []string) error {
	all, err := x.users.Keys(ctx, args[0])
	if err != nil {
		return err
	}
	rows := [][]string{{"KEY", "STATUS", "CREATED"}}
	for _, k := range all {
		rows = append(rows, []string{k.ID, k.Status, k.Created.Format(time.RFC3339)})
	}
	return x.printList("keys", all, rows)
}

func changeKey(change func(c users.Client, ctx context.Context, owner, id string) error, done string) iamFunc {
	return func(ctx context.Context, x *iamCall, args []string) error {
		return x.confirm(change(x.users, ctx, args[0], args[1]), "%s key %s", done, args[1])
	}
}
