package identities

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// KMSCommand returns `catena kms`.
func KMSCommand(env cli.Env) *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List the named keys", Args: cli.NoArgs}
	list.Flags().String("account", "", "only the keys of this `account`, by name or id")
	return parentCommand("kms", "Manage the keys of encrypted objects, and encrypt existing objects",
		accessCommand(env, &cobra.Command{
			Use: "status", Short: "Show where the KMS root key is, and try it on every node", Args: cli.NoArgs,
			Long: "It fails if a node is down or cannot use the key, or if a change of the KMS root key is not complete.",
		}, func(ctx context.Context, x *iamCall, _ []string) error {
			out, err := x.callKMS(ctx, adminapi.KMSRequest{Action: adminapi.KMSStatus})
			if err != nil {
				return err
			}
			return x.printRootKey(out.Status, false)
		}),
		accessCommand(env, list, func(ctx context.Context, x *iamCall, _ []string) error {
			return x.runKMS(ctx, adminapi.KMSRequest{Action: adminapi.KMSList, Account: x.account})
		}),
		namedKeyCommand(env, adminapi.KMSCreate, "Create a named key for SSE-KMS", "Clients of the account give its name or its ARN as the key id."),
		namedKeyCommand(env, adminapi.KMSRotate, "Add a version to a named key", "New objects use it within 5 s. Existing objects keep their version, and stay readable."),
		namedKeyCommand(env, adminapi.KMSDisable, "Refuse all reads and writes that need a named key", "It takes effect within 5 s. The objects can still be listed and deleted."),
		namedKeyCommand(env, adminapi.KMSEnable, "Allow a disabled key again", ""),
		rewrapCommand(env), encryptCommand(env),
	)
}

func namedKeyCommand(env cli.Env, action, short, long string) *cobra.Command {
	c := &cobra.Command{Use: action + " NAME", Short: short, Long: long, Args: cli.WantArgs(1, 1)}
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		return x.runKMS(ctx, adminapi.KMSRequest{Action: action, Account: x.account, Name: args[0]})
	})
}

func (x *iamCall) callKMS(ctx context.Context, in adminapi.KMSRequest) (out adminapi.KMSResponse, err error) {
	err = x.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		out, err = adminapi.OpKMS.Call(ctx, cl, in)
		return err
	})
	return out, err
}

// runKMS sends a request about named keys, and prints the response.
func (x *iamCall) runKMS(ctx context.Context, in adminapi.KMSRequest) error {
	out, err := x.callKMS(ctx, in)
	if err != nil {
		return err
	}
	rows := [][]string{{"ACCOUNT", "NAME", "ENABLED", "VERSIONS", "NEWEST", "ARN"}}
	for _, k := range out.Keys {
		newest := k.Created
		if !k.Rotated.IsZero() {
			newest = k.Rotated
		}
		rows = append(rows, []string{k.Account, k.Name, phrase.YesNo(!k.Disabled), strconv.Itoa(k.Versions), newest.Format(time.RFC3339), k.ARN})
	}
	return x.printList("keys", out.Keys, rows)
}

func rewrapCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "rewrap", Short: "Seal all keys again with the configured KMS root key", Args: cli.NoArgs,
		Long: "Run it after you have rotated the KMS root key inside Vault. It also rotates each named key, and rewrites no object.\n" +
			"Once it has succeeded, the running nodes need no earlier KMS root key or version.",
	}
	in := adminapi.KMSRequest{Action: adminapi.KMSRewrap}
	c.Flags().BoolVar(&in.SkipAbsent, "skip-absent", false, "proceed although nodes are down; they need the old and the new KMS root key when they return")
	c.Flags().BoolVar(&in.AcceptDataLoss, "i-accept-data-loss", false, "proceed although the previous KMS root key is lost; its objects stay unreadable")
	return accessCommand(env, c, func(ctx context.Context, x *iamCall, _ []string) error {
		progress := cli.NewProgress(env)
		out, err := x.callKMS(ctx, in)
		for err == nil && out.Status.Pending > 0 && len(out.Status.Problems) == 0 {
			progress.Show(phrase.CountOf(out.Status.Pending, "record") + " left")
			if err = awaitNextPoll(ctx); err == nil {
				out, err = x.callKMS(ctx, adminapi.KMSRequest{Action: adminapi.KMSStatus})
			}
		}
		if progress.Clear(); err != nil {
			return err
		}
		return x.printRootKey(out.Status, in.SkipAbsent)
	})
}

// printRootKey returns an error unless the root key works everywhere, so that a script does not retire a key too early.
func (x *iamCall) printRootKey(e *adminapi.Encryption, skipAbsent bool) error {
	switch err := x.Print(e, status.EncryptionText(e)+encryptJobsText(e)); {
	case err != nil:
		return err
	case len(e.Problems) > 0:
		return errors.New("not all nodes can use the encryption keys")
	case len(e.Absent) > 0 && !skipAbsent:
		return errors.New("not all nodes have responded")
	case len(e.Notes) > 0:
		return errors.New("the change of the KMS root key is not complete")
	}
	return nil
}

func awaitNextPoll(ctx context.Context) error {
	select {
	case <-time.After(time.Second):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stopped waiting, but the work continues: %w", ctx.Err())
	}
}
