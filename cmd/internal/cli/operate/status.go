package operate

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/logging"
)

func StatusCommand(env cli.Env) *cobra.Command {
	var flags *cli.AdminFlags
	var asJSON, verbose, all, ignoreDamage bool
	var wait time.Duration
	c := &cobra.Command{
		Use: "status", Short: "Show whether the files are safe, how full the disks are, and what to do about problems",
		Long: "Show each problem with its next step, whether files can be read and written, how full each disk is, and how much more fits.\n" +
			"--verbose adds errors, other ways out, and the facts: masters, nodes, the chains with a problem, and the planned changes.\n\n" +
			"--json prints the complete response to GET /v1/status. findings has the same causes as the text. Fields keep their names and meanings; new ones may be added.\n" +
			"You can remove a disk when factor is at least 2, voters_ready is 3 or 5, no two of them are on that disk,\n" +
			"chains_below_factor is 0, and stores[].space.damaged_reads is 0 for all other disks.\n" +
			"stores[].state is live, absent, failed or replaced. space.free_bytes counts each device once.\n" +
			"docs/reference/admin-api.md in the source describes all fields. The exit code is 0 if the server responded, even if it reports problems, and 1 if not." + cli.AdminHelp,
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := flags.AwaitHealth(c.Context(), wait, ignoreDamage); err != nil {
				return err
			}
			return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error {
				if asJSON {
					return printStatusJSON(ctx, env.Stdout, cl)
				}
				st, err := adminapi.OpStatus.Call(ctx, cl, nil)
				if err != nil {
					return err
				}
				if verbose || all {
					return status.Print(env.Stdout, st, all)
				}
				return status.PrintOverview(env.Stdout, st)
			})
		},
	}
	flags = cli.AddAdminFlags(c, env)
	c.Flags().BoolVar(&asJSON, "json", false, "print the complete status as JSON")
	c.Flags().BoolVarP(&verbose, "verbose", "v", false, "add the details and the facts")
	c.Flags().BoolVar(&all, "chains", false, "like --verbose, and list every chain with a problem, with its replicas")
	c.Flags().DurationVar(&wait, "wait", 0, "first wait up to this long until all hosts and disks work and have room, all copies are in place, and the layout has stopped changing; the exit code is 1 if not")
	c.Flags().BoolVar(&ignoreDamage, "ignore-damaged", false, "with --wait: do not wait for the repair of damaged objects and chunks")
	return c
}

// printStatusJSON prints the server's response. It does not decode it into adminapi.Status, which
// would drop the fields of a newer server.
func printStatusJSON(ctx context.Context, w io.Writer, cl adminapi.Client) error {
	raw, err := adminapi.OpStatusJSON.Call(ctx, cl, nil)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	if err := json.Indent(&b, raw, "", "  "); err != nil {
		return err
	}
	b.WriteByte('\n')
	_, err = b.WriteTo(logging.JSONEscaper{W: w})
	return err
}
