package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

const lostHelp = "Show what is lost since `catena recover`, or would be lost with the disks that are absent now.\n" +
	"A lost tablet takes the names of its objects with it, so these are shown by bucket and range of keys. Other lost objects stay in the listings,\n" +
	"and `aws s3 sync` takes them for intact. The command checks every version in all buckets, and names those that cannot be read.\n\n" +
	"--keys prints only their keys, one a line, for a new upload. --delete deletes them, so that a sync uploads them again. It bypasses no lock,\n" +
	"and in a bucket with versions it leaves a delete marker, so that no older version takes the place of a lost one."

// LostCommand returns `catena lost` with its subcommands.
func LostCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "lost", Short: "List the lost objects for a new upload, or delete them", Long: lostHelp + cli.AdminHelp, Args: cli.NoSubcommand,
		Example: "  catena lost --bucket photos --keys > lost.txt\n" +
			"  rclone copy --files-from-raw lost.txt --ignore-times /srv/photos catena:photos\n" +
			"  catena lost --delete --i-accept-data-loss",
	}
	l := &lostObjects{env: env, flags: cli.AddAdminFlags(c, env), out: cli.AddOutput(c, env)}
	c.Flags().StringVar(&l.bucket, "bucket", "", "check only the objects of the bucket `NAME`")
	onlyKeys := c.Flags().Bool("keys", false, "print only the keys whose current version is lost; needs --bucket")
	deletes := c.Flags().Bool("delete", false, "delete the lost versions")
	accept := c.Flags().Bool("i-accept-data-loss", false, "with --delete, confirm that no disk or replica may heal them any more")
	c.RunE = func(c *cobra.Command, _ []string) error {
		switch {
		case *onlyKeys && (l.bucket == "" || *deletes || l.out.AsJSON):
			return cli.Usage(errors.New("lost: --keys needs --bucket, and takes neither --delete nor --json"))
		case *accept && !*deletes:
			return cli.Usage(errors.New("lost: --i-accept-data-loss applies only to --delete; `catena recover` goes on without lost disks"))
		}
		lost, err := readLost(c.Context(), l.flags)
		switch {
		case err != nil:
			return err
		case *onlyKeys:
			return l.printKeys(c.Context(), &lost)
		case *deletes:
			return l.delete(c.Context(), &lost, *accept)
		}
		return l.show(c.Context(), &lost)
	}
	c.AddCommand(lostAcceptCommand(env), lostReleaseCommand(env))
	return c
}

func readLost(ctx context.Context, flags *cli.AdminFlags) (lost adminapi.Lost, err error) {
	err = flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		lost, err = adminapi.OpLost.Call(ctx, cl, nil)
		return err
	})
	return lost, err
}

// lostAcceptCommand returns `catena lost accept`, an older form of `catena recover`.
func lostAcceptCommand(env cli.Env) *cobra.Command {
	var in adminapi.AcceptLossRequest
	c := &cobra.Command{
		Use:    "accept [CHAIN...] --reason TEXT --i-accept-data-loss",
		Short:  "Give up the lost chains, which then start empty; an older form of `catena recover`",
		Hidden: true,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Flags().StringVar(&in.Reason, "reason", "", "why this is necessary; kept permanently")
	c.Flags().BoolVar(&in.AcceptDataLoss, "i-accept-data-loss", false, "confirm that the data of these chains is lost")
	c.Flags().BoolVar(&in.WithoutWaiting, "without-waiting", false, "confirm that stores which have only just gone away are lost for good")
	c.RunE = func(c *cobra.Command, args []string) error {
		for _, arg := range args {
			id, err := strconv.ParseUint(arg, 10, 64)
			if err != nil {
				return cli.Usage(fmt.Errorf("lost accept: %q is not a chain number", arg))
			}
			in.Chains = append(in.Chains, chain.ChainID(id))
		}
		return acceptLoss(c.Context(), flags, out, in)
	}
	return c
}

func acceptLoss(ctx context.Context, flags *cli.AdminFlags, out *cli.Output, in adminapi.AcceptLossRequest) error {
	lost, err := readLost(ctx, flags)
	if err != nil {
		return err
	}
	if len(in.Chains) == 0 {
		for _, c := range lost.Chains {
			in.Chains = append(in.Chains, c.Chain)
		}
	}
	if len(in.Chains) == 0 {
		return out.Print(lost, "no chain is lost, so nothing was given up\n")
	}
	chosen := slices.DeleteFunc(slices.Clone(lost.Chains), func(c adminapi.LostChain) bool { return !slices.Contains(in.Chains, c.Chain) })
	if err := out.Text(DescribeChains("lost", chosen, lost.KnowsBuckets) + describeStores(lost.Stores, chosen)); err != nil {
		return err
	}
	if !in.AcceptDataLoss || strings.TrimSpace(in.Reason) == "" {
		return cli.Usage(errors.New("lost accept: nothing was given up; confirm with --reason TEXT --i-accept-data-loss"))
	}
	err = flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		lost, err = adminapi.OpAcceptLoss.Call(ctx, cl, in)
		return err
	})
	if err != nil {
		return err
	}
	return out.Print(lost, fmt.Sprintf("gave up %s. They serve again as soon as enough stores have a copy; `catena status --verbose` shows what they need.\n"+
		"Then `catena lost` lists the lost objects. Keep the lost disks if they may still be repaired\n", phrase.CountOf(len(in.Chains), "chain")))
}

func lostReleaseCommand(env cli.Env) *cobra.Command {
	var in adminapi.ReleaseLossRequest
	c := &cobra.Command{
		Use:   "release --i-accept-data-loss",
		Short: "Free the space that is kept in case the lost disks are found",
		Long: "After `catena recover`, the stores keep the data of the objects in lost tablets, and all old replicas of the lost chains. If a lost disk is\n" +
			"found, `catena export` can then still read these objects. This command ends that, for all chains that were given up.\n" +
			"The stores delete the old replicas, and the chunks without a row that are older than a day. The lost stores and hosts can then be removed." + cli.AdminHelp,
		Args: cli.NoArgs,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Flags().BoolVar(&in.AcceptDataLoss, "i-accept-data-loss", false, "confirm that the lost objects can never be exported")
	c.RunE = func(c *cobra.Command, _ []string) error {
		lost, err := readLost(c.Context(), flags)
		if err != nil {
			return err
		}
		if !isKept(&lost) {
			return out.Print(lost, "nothing is kept for lost chains\n")
		}
		in.GivenUp = len(lost.GivenUp)
		err = flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) (err error) {
			lost, err = adminapi.OpReleaseLoss.Call(ctx, cl, in)
			return err
		})
		if err != nil {
			return err
		}
		return out.Print(lost, "released. The stores now delete what they have kept; chunks of the last day follow within 30 hours\n")
	}
	return c
}

func isKept(lost *adminapi.Lost) bool {
	return slices.ContainsFunc(lost.GivenUp, func(c adminapi.LostChain) bool { return !c.Released })
}
