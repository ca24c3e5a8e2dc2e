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

// LostCommand returns `catena lost` with its subcommands.
func LostCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "lost",
		Short: "Show what is lost with chains that have no copy left, and go on without them",
		Long: "Show the chains that have no usable replica, the coding groups that cannot be decoded, and what is lost with them. It changes nothing.\n" +
			"A tablet's objects are listed by bucket and range of keys, because their names are lost too. After `catena lost accept`, it also checks\n" +
			"every version in all buckets, and lists those that cannot be read by name. Upload these again, or delete them.\n" +
			"docs/reference/lost.md has the details." + cli.AdminHelp,
		Args: cli.NoSubcommand,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return showLost(c.Context(), flags, out, cli.NewProgress(env))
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

// lostReport is the JSON output of `catena lost`.
type lostReport struct {
	adminapi.Lost
	// Objects is null if the objects were not checked.
	Objects []adminapi.LostObject `json:"objects"`
}

func showLost(ctx context.Context, flags *cli.AdminFlags, out *cli.Output, p *cli.Progress) error {
	lost, err := readLost(ctx, flags)
	if err != nil {
		return err
	}
	report := lostReport{Lost: lost}
	if err := out.Text(describeLost(&lost) + describeStores(lost.Stores, lost.Chains)); err != nil {
		return err
	}
	if mayHaveLostObjects(&lost) {
		if report.Objects, err = listLostObjects(ctx, flags, out, p); err != nil {
			return fmt.Errorf("the list of lost objects is incomplete; repeat the command once `catena status --verbose` shows that all chains work: %w", err)
		}
	}
	return out.Print(report, lostAdvice(&lost))
}

// mayHaveLostObjects reports whether objects with rows may be lost, and whether they can be listed now.
func mayHaveLostObjects(lost *adminapi.Lost) bool {
	leavesRows := func(c adminapi.LostChain) bool { return c.System || !c.IsHold() && c.Kind != chain.KindIndex.String() }
	return len(lost.Chains) == 0 && slices.ContainsFunc(lost.GivenUp, leavesRows)
}

// listLostObjects prints the lost objects as it finds them. It returns them only for JSON.
func listLostObjects(ctx context.Context, flags *cli.AdminFlags, out *cli.Output, p *cli.Progress) ([]adminapi.LostObject, error) {
	defer p.Clear()
	all, count, size := []adminapi.LostObject{}, 0, int64(0)
	for at := (&adminapi.LostPosition{}); at != nil; {
		var page adminapi.LostObjects
		err := flags.CallThroughFailover(ctx, p, func(ctx context.Context, cl adminapi.Client) (err error) {
			page, err = adminapi.OpLostObjects.Call(ctx, cl, *at)
			return err
		})
		if err != nil {
			return nil, err
		}
		p.Clear()
		for _, o := range page.Objects {
			text := describeLostObject(&o)
			if count == 0 {
				text = "lost objects that are still listed:\n" + text
			}
			count, size = count+1, size+o.Size
			if err := out.Text(text); err != nil {
				return nil, err
			}
		}
		if out.AsJSON {
			all = append(all, page.Objects...)
		}
		at = page.Next
		if at != nil {
			p.Show("checking bucket " + at.Bucket)
		}
	}
	if count == 0 {
		return all, out.Text("all objects that the buckets list have their data and their keys\n")
	}
	return all, out.Text(fmt.Sprintf("%s (%s) cannot be read: upload them again, or delete them. Tools that compare only names, sizes or dates take them for intact\n"+
		"If this site has a copy elsewhere, `catena replicate copy-back` fetches them first. A standby gets them again from its source, "+
		"and a single replica after `catena replicate resync` there\n",
		phrase.CountOf(count, "object"), phrase.FormatSize(size)))
}

func lostAcceptCommand(env cli.Env) *cobra.Command {
	var in adminapi.AcceptLossRequest
	c := &cobra.Command{
		Use:   "accept [CHAIN...] --reason TEXT --i-accept-data-loss",
		Short: "Give up the lost chains, so that all other objects are served and every key can be written",
		Long: "Give up the chains that `catena lost` shows, or only the named ones. They start again empty. First bring back every disk and host that you can:\n" +
			"a tablet's old replica never serves again, and only `catena export` reads it.\n" +
			"It is refused while a store of these chains is on a host in maintenance, or has closed only because its disk is full.\n" +
			"While the masters still wait for such a store, usually for ten minutes, it also needs --without-waiting.\n" +
			"This deletes nothing. The old replicas, and the data of the objects in lost tablets, stay until `catena lost release`.\n" +
			"It needs `catena upgrade`. After a failure, repeat it. The server keeps a permanent record of who has given up a chain, when, and why." + cli.AdminHelp,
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
	if err := out.Text(describeChains("lost", chosen, lost.KnowsBuckets) + describeStores(lost.Stores, chosen)); err != nil {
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
		Long: "After `catena lost accept` or `catena recover`, the stores keep the data of the objects in lost tablets, and all old replicas of the lost chains. If a lost disk is\n" +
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
