package operate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func RepairCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "repair", Short: "Show or change when and how fast lost copies are replaced",
		Long: "Show the settings of repair. Repairs start by themselves, and `catena status` shows their progress." + cli.AdminHelp,
		Args: cli.NoSubcommand,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error {
			switch st, err := adminapi.OpStatus.Call(ctx, cl, nil); {
			case err != nil:
				return err
			case st.Repair.Share > 0:
				return printRepair(out, st.Repair)
			case st.Leader == "":
				return adminapi.ErrUnavailable
			}
			return errors.New("the server or the leading master runs an older release; upgrade all nodes, and run `catena upgrade`")
		})
	}
	c.AddCommand(repairSetCommand(env))
	return c
}

func repairSetCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "set", Short: "Change the settings of repair",
		Long: "Change the given settings for the whole cluster, also for copies that are running. The value `default` resets one.\n\n" +
			"Repairs take all of a disk's time that clients leave, and the share when they compete. Chains that are one failure from\n" +
			"losing data get more. Drains and rebalancing get half the share. The cap does not apply to chains that accept no writes." + cli.AdminHelp,
		Example: "  catena repair set --share 60 --cap 100MiB --replace-after 30m\n  catena repair set --share default --cap none",
		Args:    cli.NoArgs,
	}
	var in adminapi.RepairRequest
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Flags().Func("share", fmt.Sprintf("`percent` of a disk's time for repairs while clients compete, from 1 to 100; initially %d", chain.DefaultRepairShare),
		setting(&in.Share, parseShare))
	c.Flags().Func("cap", "`size` that each disk may receive per second for repairs and moves; initially none", setting(&in.Cap, parseCap))
	c.Flags().Func("replace-after", "`duration` of an absence after which copies and voters are replaced, from 10s to 30d; initially 10m",
		setting(&in.ReplaceAfter, parseSeconds))
	c.RunE = func(c *cobra.Command, _ []string) error {
		if in == (adminapi.RepairRequest{}) {
			return cli.Usage(fmt.Errorf("want --share, --cap or --replace-after; see %s --help", c.CommandPath()))
		}
		if err := in.Command().Validate(); err != nil {
			return cli.Usage(err)
		}
		return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error {
			s, err := adminapi.OpRepair.Call(ctx, cl, in)
			if err != nil {
				return err
			}
			return printRepair(out, s)
		})
	}
	return c
}

// setting returns the parser of a flag that also accepts "default", for which it stores zero.
func setting[T any](field **T, parse func(string) (T, error)) func(string) error {
	return func(text string) (err error) {
		*field = new(T)
		if text = strings.TrimSpace(text); !strings.EqualFold(text, "default") {
			**field, err = parse(text)
		}
		return err
	}
}

func parseShare(text string) (uint8, error) {
	n, err := strconv.ParseUint(strings.TrimSpace(strings.TrimSuffix(text, "%")), 10, 8)
	if err != nil || n == 0 {
		return 0, errors.New("want a whole percentage from 1 to 100, or default")
	}
	return uint8(n), nil
}

// parseCap refuses 0, which could mean no repairs as well as no limit.
func parseCap(text string) (int64, error) {
	if strings.EqualFold(text, "none") {
		return 0, nil
	}
	n, err := input.ParseRate(text)
	if err != nil || n <= 0 {
		return 0, errors.New("want a size per second such as 100MiB, or none")
	}
	return n, nil
}

func parseSeconds(text string) (uint32, error) {
	d, err := input.ParseDuration(text)
	if err != nil || d < time.Second {
		return 0, errors.New("want a duration from 10s to 30d, or default")
	}
	return uint32(min(d/time.Second, math.MaxUint32)), nil
}

func printRepair(out *cli.Output, s adminapi.RepairSettings) error {
	limit := "none"
	if s.Cap > 0 {
		limit = input.Size(s.Cap).String() + "/s"
	}
	return out.Print(s, phrase.FormatTable("", [][]string{
		{"share", fmt.Sprintf("%d%%", s.Share), "the part of a disk's time that repairs get while clients compete"},
		{"cap", limit, "the most that each disk receives for repairs and moves"},
		{"replace-after", (time.Duration(s.ReplaceAfter) * time.Second).String(), "how long an absent store or voter is awaited"},
	}))
}
