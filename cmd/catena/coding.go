package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin"
)

func codingCommand(env environment) *cobra.Command {
	c := &cobra.Command{
		Use: "coding", Short: "Show or enable erasure coding",
		Long: "Show the settings of erasure coding, and the state of its groups. With the code 4+2, an object takes 1.5 times its size,\n" +
			"and survives the loss of any two stores. Objects below 1 MiB stay replicated." + adminHelp,
		Args: noSubcommand,
	}
	flags, out := addAdminFlags(c, env), addOutput(c, env)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return flags.call(c.Context(), func(ctx context.Context, cl admin.Client) error { return showCoding(ctx, out, cl) })
	}
	c.AddCommand(codingEnableCommand(env))
	return c
}

func showCoding(ctx context.Context, out *output, cl admin.Client) error {
	st, err := cl.Status(ctx)
	switch {
	case err != nil:
		return err
	case st.Coding == nil && st.Leader == "":
		return admin.ErrUnavailable
	case st.Coding == nil:
		return out.print(nil, "erasure coding is off: all objects are replicated; see `catena coding enable --help`\n")
	}
	var b strings.Builder
	printCoding(&b, st)
	return out.print(st.Coding, b.String())
}

func codingEnableCommand(env environment) *cobra.Command {
	c := &cobra.Command{
		Use: "enable [K+M]", Short: "Enable a code with K data shards and M parity shards",
		Long: "Describe the effects of a code, and make it the cluster's. Without K+M, keep the cluster's code, or use 4+2 if it has none.\n" +
			"Objects of the class STANDARD_IA are then coded. With --default, so are those without a class.\n\n" +
			"A code needs K+M stores, and a factor above M. Tablets get M+2 copies, and the masters get 2M+1 voters.\n" +
			"A code cannot be disabled again, but --default=false makes replication the default." + adminHelp,
		Args: wantArgs(0, 1),
	}
	var in admin.CodingRequest
	flags, out := addAdminFlags(c, env), addOutput(c, env)
	isDefault := c.Flags().Bool("default", false, "code the objects that name no storage class; without this flag, the default class stays as it is")
	addCodingFlags(c, &in)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if in.Code, err = optionalCode(args); err != nil {
			return err
		}
		if c.Flags().Changed("default") {
			in.IsDefault = isDefault
		}
		return flags.call(c.Context(), func(ctx context.Context, cl admin.Client) error { return setCoding(ctx, out, cl, in) })
	}
	return c
}

// addCodingFlags adds the flags of every command that may enable a code.
func addCodingFlags(c *cobra.Command, in *admin.CodingRequest) {
	c.Flags().BoolVar(&in.DryRun, "dry-run", false, "only print the effects")
	c.Flags().BoolVar(&in.AcceptHostRisk, "accept-host-risk", false, "allow more than M positions of a group on one host, whose loss then makes objects unreadable")
}

// optionalCode parses the first argument, if there is one.
func optionalCode(args []string) (chain.Code, error) {
	if len(args) == 0 {
		return chain.Code{}, nil
	}
	code, err := chain.ParseCode(args[0])
	return code, usage(err)
}

func setCoding(ctx context.Context, out *output, cl admin.Client, in admin.CodingRequest) error {
	res, err := cl.Coding(ctx, in)
	if err != nil {
		return err
	}
	text := strings.Join(res.Effects, "\n") + "\n"
	if res.Changed {
		text += "coding changed; `catena status` shows when all groups, copies and voters are in place\n"
	}
	return out.print(res, text)
}
