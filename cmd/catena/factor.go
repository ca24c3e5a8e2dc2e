package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin"
)

func factorCommand(env environment) *cobra.Command {
	f := &factorFlags{env: env}
	c := &cobra.Command{
		Use: "factor [N]", Short: "Show or change the number of copies",
		Long: "Without N, print the replication factor. With N, describe the effects and change it. The chains then gain or lose\n" +
			"members one at a time, while reads and writes continue. N must be between 1 and the number of live stores, and at\n" +
			"most 9. The factor is kept in the masters' log; a new cluster starts with min(3, number of directories)." + adminHelp,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usage(fmt.Errorf("factor: want one number; see %s --help", c.CommandPath()))
			}
			return nil
		},
		RunE: f.run,
	}
	f.flags = addAdminFlags(c, env)
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only print the effects")
	c.Flags().BoolVar(&f.accept, "i-accept-data-loss", false, "required for a factor of 1, and for a lower one while a disk has returned damaged data")
	c.Flags().DurationVar(&f.wait, "wait", 0, "wait up to this long until all chains have the new factor; the exit code is 1 if they do not")
	return c
}

type factorFlags struct {
	env            environment
	flags          *adminFlags
	dryRun, accept bool
	wait           time.Duration
}

func (f *factorFlags) run(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return f.flags.call(c.Context(), func(ctx context.Context, cl admin.Client) error {
			st, err := cl.Status(ctx)
			if err == nil {
				fmt.Fprintln(f.env.stdout, st.Factor)
			}
			return err
		})
	}
	to, err := strconv.Atoi(args[0])
	if err != nil || to < 1 {
		return usage(fmt.Errorf("factor: %q is not a number of copies (1 or more)", args[0]))
	}
	err = f.flags.call(c.Context(), func(ctx context.Context, cl admin.Client) error { return f.change(ctx, cl, to) })
	if err != nil || f.dryRun || f.wait <= 0 {
		return err
	}
	return f.follow(c.Context(), to)
}

// change prints the effects of the new factor, then sets it. The server refuses the change if
// the factor is no longer the one that the effects were computed for.
func (f *factorFlags) change(ctx context.Context, cl admin.Client, to int) error {
	st, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	in := admin.FactorRequest{From: st.Factor, To: to, DryRun: true, AcceptDataLoss: f.accept}
	preview, err := cl.Factor(ctx, in)
	if err != nil {
		return err
	}
	fmt.Fprintf(f.env.stdout, "factor %d to %d\n", preview.From, preview.To)
	for _, line := range preview.Effects {
		fmt.Fprintln(f.env.stdout, line)
	}
	if f.dryRun || preview.From == preview.To {
		return nil
	}
	in.DryRun = false
	if _, err := cl.Factor(ctx, in); err != nil {
		return err
	}
	fmt.Fprintln(f.env.stdout, "factor changed; `catena status` shows when the chains have it")
	return nil
}

// follow waits until every chain has as many members as the factor.
func (f *factorFlags) follow(ctx context.Context, to int) error {
	ctx, cancel := context.WithTimeout(ctx, f.wait)
	defer cancel()
	t := time.NewTicker(500 * time.Millisecond)
	defer t.Stop()
	var unfinished error // why the change is not complete
	for {
		var st admin.Status
		err := f.flags.call(ctx, func(ctx context.Context, cl admin.Client) (err error) { st, err = cl.Status(ctx); return err })
		switch {
		case err != nil && ctx.Err() != nil: // the end of the wait has interrupted the call
			return cmp.Or(unfinished, err)
		case err != nil:
			unfinished = err
		case st.Factor != to:
			return fmt.Errorf("the factor was changed again meanwhile, to %d", st.Factor)
		case st.Below+st.Above == 0:
			fmt.Fprintf(f.env.stdout, "all %d chains have %d members\n", st.Chains, to)
			return nil
		default:
			unfinished = fmt.Errorf("after %s, %d chains still have too few members and %d too many; the change continues", f.wait, st.Below, st.Above)
		}
		select {
		case <-ctx.Done():
			return unfinished
		case <-t.C:
		}
	}
}
