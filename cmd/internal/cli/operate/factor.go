package operate

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func FactorCommand(env cli.Env) *cobra.Command {
	f := &factorFlags{}
	c := &cobra.Command{
		Use: "factor [N]", Short: "Show or change the number of copies",
		Long: "Without N, print the replication factor. With N, describe the effects and change it. The chains then gain or lose\n" +
			"members one at a time, while reads and writes continue. N must be between 1 and the number of live stores, and at\n" +
			"most 9. The factor is kept in the masters' log; a new cluster starts with min(3, number of directories).\n" +
			"A lower factor rises to 3 by itself once three hosts have room, unless you have set N, even to the same number.\n" +
			"Coded objects keep their shards. With a code of M parity shards, N must be above M.\n" +
			"The command refuses a higher factor whose copies would not fit. `catena layout` chooses the factor and the code together.\n" +
			"If the first code was enabled below feature level 23, tablets keep at least M+2 copies." + cli.AdminHelp,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return cli.Usage(fmt.Errorf("factor: want one number; see %s --help", c.CommandPath()))
			}
			return nil
		},
		RunE: f.run,
	}
	f.flags, f.out = cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only print the effects")
	c.Flags().BoolVar(&f.accept, "i-accept-data-loss", false, "required for a factor of 1, and for a lower one while a disk has returned damaged data")
	c.Flags().DurationVar(&f.wait, "wait", 0, "wait up to this long until all chains have the new factor; the exit code is 1 if they do not")
	return c
}

type factorFlags struct {
	out            *cli.Output
	flags          *cli.AdminFlags
	dryRun, accept bool
	wait           time.Duration
}

func (f *factorFlags) run(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return f.flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error {
			st, err := adminapi.OpStatus.Call(ctx, cl, nil)
			if err != nil {
				return err
			}
			return f.out.Print(map[string]int{"factor": st.Factor}, fmt.Sprintln(st.Factor))
		})
	}
	to, err := strconv.Atoi(args[0])
	if err != nil || to < 1 {
		return cli.Usage(fmt.Errorf("factor: %q is not a number of copies (1 or more)", args[0]))
	}
	err = f.flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error { return f.change(ctx, cl, to) })
	if err != nil || f.dryRun || f.wait <= 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context(), f.wait)
	defer cancel()
	_, err = f.flags.Await(ctx, f.out, hasFactor(to))
	return err
}

// change prints the effects of the new factor, then sets it. The server refuses the change if
// the factor is no longer the one that the effects were computed for.
func (f *factorFlags) change(ctx context.Context, cl adminapi.Client, to int) error {
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	if err != nil {
		return err
	}
	in := adminapi.FactorRequest{From: st.Factor, To: to, DryRun: true, AcceptDataLoss: f.accept}
	preview, err := adminapi.OpFactor.Call(ctx, cl, in)
	if err != nil {
		return err
	}
	if st.Coding != nil && preview.From != preview.To {
		preview.Effects = append(preview.Effects, "Coded files keep their shards, and the index keeps the copies that the codes need.")
	}
	effects := fmt.Sprintf("factor %d to %d\n%s\n", preview.From, preview.To, strings.Join(preview.Effects, "\n"))
	if f.dryRun || preview.From == preview.To && !preview.EndsGrowth {
		return f.out.Print(preview, effects)
	}
	if err := f.out.Text(effects); err != nil {
		return err
	}
	in.DryRun = false
	done, err := adminapi.OpFactor.Call(ctx, cl, in)
	if err != nil {
		return err
	}
	if !done.Changed {
		return f.out.Print(done, fmt.Sprintf("the factor stays %d\n", to))
	}
	return f.out.Print(done, "factor changed; `catena plan wait` waits until all files have it\n")
}

// hasFactor returns a goal that is reached once every chain has as many members as the factor.
func hasFactor(to int) cli.Goal {
	return func(st adminapi.Status) (cli.Outcome, error) {
		switch {
		case st.Factor != to:
			return cli.Outcome{}, fmt.Errorf("the factor was changed again meanwhile, to %d", st.Factor)
		case st.Below+st.Above > 0:
			return cli.Outcome{Pending: "some files still have too few or too many copies"}, nil
		}
		return cli.Outcome{Result: fmt.Sprintf("all files that are not coded have %s\n", phrase.CountText(int64(to), "copy", "copies"))}, nil
	}
}
