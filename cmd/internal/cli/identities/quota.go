package identities

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func QuotaCommand(env cli.Env) *cobra.Command {
	return parentCommand("quota", "Limit the space that a bucket or an account may take",
		quotaChangeCommand(env, adminapi.SetQuota, &cobra.Command{
			Use: "set SIZE (--bucket NAME | --account NAME)", Short: "Set the quota of a bucket, or of all buckets of an account", Args: cli.WantArgs(1, 1),
			Long: "SIZE is like 500GiB or 1.5TB, and counts one copy. All versions and unfinished uploads count, with 24 KiB more for each object and part.\n" +
				"A new quota takes effect within 5 s. Writes above it get 403 QuotaExceeded. Nothing is deleted, and reads and deletes continue.\n" +
				"Only the quota of an account limits a client that may create buckets.",
		}),
		quotaChangeCommand(env, adminapi.RemoveQuota, &cobra.Command{
			Use: "remove (--bucket NAME | --account NAME)", Short: "Remove a quota", Args: cli.NoArgs,
		}),
		accessCommand(env, &cobra.Command{
			Use: "list", Short: "List the quotas, and how much of each is used", Args: cli.NoArgs,
			Long: "It counts unfinished multipart uploads too. `catena du` shows them for each bucket.",
		},
			func(ctx context.Context, x *iamCall, _ []string) error {
				return x.runQuotas(ctx, adminapi.QuotasRequest{Action: adminapi.ListQuotas})
			}),
	)
}

// quotaChangeCommand completes a command that sets or removes a quota.
func quotaChangeCommand(env cli.Env, action string, c *cobra.Command) *cobra.Command {
	bucket := c.Flags().String("bucket", "", "the `name` of the bucket")
	c.Flags().String("account", "", "the `account`, by name or id")
	return accessCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		var limit input.Size
		if action == adminapi.SetQuota {
			// A forgotten unit would stop all writes.
			var err error
			if limit, err = input.ParseSize(args[0]); err != nil || !input.HasUnit(args[0]) {
				return cli.Usage(fmt.Errorf("quota %.30q: want a size with its unit, like 20GiB or 1.5TB, and at most 1 EiB", args[0]))
			}
		}
		in := adminapi.QuotasRequest{Action: action, Account: x.account, Bucket: *bucket, Limit: int64(limit)}
		if err := in.Validate(); err != nil {
			return cli.Usage(err)
		}
		return x.runQuotas(ctx, in)
	})
}

// runQuotas sends a request about quotas, and prints the response.
func (x *iamCall) runQuotas(ctx context.Context, in adminapi.QuotasRequest) error {
	var out adminapi.QuotasResponse
	err := x.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		out, err = adminapi.OpQuotas.Call(ctx, cl, in)
		return err
	})
	if err != nil {
		return err
	}
	if in.Action == adminapi.RemoveQuota {
		return x.confirm(nil, "removed the quota of %s", cmp.Or(in.Bucket, in.Account))
	}
	return x.printList("quotas", out.Quotas, quotaRows(out.Quotas))
}

func quotaRows(all []adminapi.Quota) [][]string {
	rows := [][]string{{"ACCOUNT", "BUCKET", "QUOTA", "USED"}}
	for _, q := range all {
		used := "? (" + q.Error + ")"
		if q.Used != nil {
			used = fmt.Sprintf("%s (%d %%)", phrase.FormatSize(*q.Used), int64(100*float64(*q.Used)/float64(q.Limit)))
		}
		if q.Uploads > 0 {
			used += fmt.Sprintf(", including %s of unfinished uploads", phrase.FormatSize(q.Uploads))
		}
		rows = append(rows, []string{q.Account, cmp.Or(q.Bucket, "(all)"), phrase.FormatSize(q.Limit), used})
	}
	return rows
}
