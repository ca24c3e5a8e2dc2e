package operate

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func CodingCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "coding", Short: "Show or enable erasure coding",
		Long: "Show the settings of erasure coding, and the state of its groups. With the code 4+2, an object takes 1.5 times its size,\n" +
			"and survives the loss of any two stores. Small objects stay replicated: see --min-size of `catena coding enable`." + cli.AdminHelp,
		Args: cli.NoSubcommand,
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error { return showCoding(ctx, out, cl) })
	}
	c.AddCommand(codingEnableCommand(env), codingBucketCommand(env), codingConvertCommand(env))
	return c
}

func showCoding(ctx context.Context, out *cli.Output, cl adminapi.Client) error {
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	switch {
	case err != nil:
		return err
	case st.Coding == nil && st.Leader == "":
		return adminapi.ErrUnavailable
	case st.Coding == nil:
		return out.Print(nil, "erasure coding is off: all files have copies; `catena layout` says whether a code would hold more\n")
	}
	var b strings.Builder
	status.PrintCoding(&b, st)
	return out.Print(st.Coding, b.String())
}

func codingEnableCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "enable [K+M]", Short: "Enable a code with K data shards and M parity shards",
		Long: "Describe the effects of a code, and make it the cluster's. Without K+M, keep the cluster's code, or use 4+2 if it has none.\n" +
			"Objects of the class STANDARD_IA are then coded. With --default, so are those without a class.\n\n" +
			"--convert moves a cluster that has gained disks to a wider code while it serves. Without K+M, it chooses the code. It implies\n" +
			"--default, raises a factor that is too low, and converts the existing objects of all buckets that follow the cluster's code.\n" +
			"The servers do that in the background, also after a restart. It is safe to repeat.\n\n" +
			"M is 1 to 4, and at most K. A code needs K+M stores, and a factor above M. The masters get 2M+1 voters, but at most five.\n" +
			"--default=false makes replication the default. `catena layout apply` chooses a code for the disks, and leaves the others." + cli.AdminHelp,
		Args: cli.WantArgs(0, 1),
	}
	var in adminapi.CodingRequest
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	isDefault := c.Flags().Bool("default", false, "code the objects that name no storage class; without this flag, the default class stays as it is")
	c.Flags().BoolVar(&in.AcceptWeakerCode, "accept-weaker-code", false, "allow a code with fewer parity shards than the cluster's")
	c.Flags().BoolVar(&in.Convert, "convert", false, "also convert the existing objects; without K+M, choose the code that suits the disks")
	minSize := c.Flags().String("min-size", "", "code new objects and parts of at least this `size`, 128KiB to 4MiB; the first code gets 256KiB, and later the size stays as it is")
	addCodingFlags(c, &in.DryRun, &in.AcceptHostRisk)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if in.Code, err = optionalCode(args); err != nil {
			return err
		}
		if c.Flags().Changed("default") {
			in.IsDefault = isDefault
		}
		if c.Flags().Changed("min-size") {
			if in.MinSize, err = parseMinSize(*minSize); err != nil {
				return cli.Usage(fmt.Errorf("--min-size %q: %w", *minSize, err))
			}
		}
		if err := in.Validate(); err != nil {
			return cli.Usage(err)
		}
		return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error { return setCoding(ctx, out, cl, in) })
	}
	return c
}

func codingBucketCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "bucket NAME [K+M|cluster]", Short: "Show or change the code and the default class of a bucket",
		Long: "Give a bucket its own code, which is enabled if necessary, or make it use the cluster's again. Without a code or --default,\n" +
			"show its settings and its coded objects. The settings apply to new objects; existing ones keep their code until\n" +
			"`catena coding convert`." + cli.AdminHelp,
		Args: cli.WantArgs(1, 2),
	}
	var in adminapi.BucketCodingRequest
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Flags().StringVar(&in.Default, "default", "", "`class` of the objects that name none: coded, replicated, or cluster to follow the cluster's default")
	addCodingFlags(c, &in.DryRun, &in.AcceptHostRisk)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		in.Bucket, in.UseClusterCode = args[0], len(args) > 1 && args[1] == "cluster"
		if !in.UseClusterCode {
			in.Code, err = optionalCode(args[1:])
		}
		if err := cmp.Or(err, cli.Usage(in.Validate())); err != nil {
			return err
		}
		return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error { return setBucketCoding(ctx, out, cl, in) })
	}
	return c
}

func setBucketCoding(ctx context.Context, out *cli.Output, cl adminapi.Client, in adminapi.BucketCodingRequest) error {
	res, err := adminapi.OpBucketCoding.Call(ctx, cl, in)
	if err != nil {
		return err
	}
	text := strings.Join(res.Effects, "\n") + "\n"
	if res.Objects != nil {
		text += status.CodedObjectsText(res.Objects) + "\n"
	}
	if res.Changed {
		text += "settings changed; existing files keep their code\n"
	}
	return out.Print(res, text)
}

// addCodingFlags adds the flags of every command that may enable a code.
func addCodingFlags(c *cobra.Command, dryRun, acceptHostRisk *bool) {
	c.Flags().BoolVar(dryRun, "dry-run", false, "only print the effects")
	cli.AddHostRiskFlag(c, acceptHostRisk)
}

// optionalCode parses the first argument, if there is one.
func optionalCode(args []string) (chain.Code, error) {
	if len(args) == 0 {
		return chain.Code{}, nil
	}
	code, err := chain.ParseCode(args[0])
	return code, cli.Usage(err)
}

// parseMinSize also refuses 0, which a request would read as no change.
func parseMinSize(text string) (int64, error) {
	size, err := input.ParseSize(text)
	if err != nil {
		return 0, err
	}
	if size < chain.LowestBound || size > chain.HighestBound {
		return 0, fmt.Errorf("want %s to %s", input.Size(chain.LowestBound), input.Size(chain.HighestBound))
	}
	return int64(size), nil
}

func setCoding(ctx context.Context, out *cli.Output, cl adminapi.Client, in adminapi.CodingRequest) error {
	res, err := adminapi.OpCoding.Call(ctx, cl, in)
	if err != nil {
		return err
	}
	text := strings.Join(res.Effects, "\n") + "\n"
	if res.Changed {
		text += "coding changed; `catena plan wait` waits until the disks are ready for it\n"
	}
	if res.Converts {
		text += "the conversion has begun; `catena layout` shows what is left, and what it waits for\n"
	}
	return out.Print(res, text)
}
