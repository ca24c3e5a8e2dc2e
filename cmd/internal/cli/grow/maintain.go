package grow

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func nodeMaintainCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "maintain HOST", Short: "Check that a host can stop, and hold off its replacement", Args: cli.WantArgs(1, 1),
		Long: "Check that the chains, the coding groups, the masters and a gateway keep working without the host. Other hosts in\n" +
			"maintenance count as stopped. If so, the masters replace neither its copies nor its voters for the given time, and you\n" +
			"can stop it. If not, the command changes nothing, says why, and exits with 4.\n\n" +
			"The maintenance outlasts restarts of the host. Run the command again to change its length. Copies that are lost on\n" +
			"other hosts are replaced as usual, and a chain that accepts no writes waits only as long as a copy would take.\n\n" +
			"HOST is a host from `catena node list`, or the id of one of its nodes." + cli.AdminHelp,
		Example: "  catena node maintain h2 --for 2h && ssh h2 reboot\n  catena node maintain h2 --end",
	}
	var in adminapi.MaintenanceRequest
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	length := c.Flags().Duration("for", time.Hour, "hold off the replacement for this long from now, at most 30d")
	c.Flags().BoolVar(&in.End, "end", false, "end the maintenance now")
	c.Flags().BoolVar(&in.DryRun, "dry-run", false, "only check whether the host can stop")
	c.Flags().BoolVar(&in.AcceptOutage, "accept-outage", false, "begin the maintenance even if requests will fail without the host")
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case in.End && (c.Flags().Changed("for") || in.DryRun || in.AcceptOutage):
			return cli.Usage(errors.New("--end cannot be combined with --for, --dry-run or --accept-outage"))
		case *length < time.Second:
			return cli.Usage(errors.New("--for must be at least 1s; --end ends a maintenance"))
		case !in.End:
			in.Seconds = uint32(min(*length/time.Second, math.MaxUint32))
		}
		return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) (err error) {
			if in.Host, err = resolveHost(ctx, cl, args[0]); err != nil {
				return err
			}
			m, err := adminapi.OpMaintain.Call(ctx, cl, in)
			if err != nil {
				return err
			}
			if err := out.Print(m, maintenanceText(in, m)); err != nil || m.Safe || m.Changed || in.End {
				return err
			}
			return cli.ErrDenied
		})
	}
	return c
}

// resolveHost returns the host with a name, which may have several nodes, or else that of the node with this id.
func resolveHost(ctx context.Context, cl adminapi.Client, name string) (string, error) {
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	if err != nil || slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.Host == name }) {
		return name, err
	}
	n, err := cli.ResolveNode(st, name)
	return n.Host, err
}

func maintenanceText(in adminapi.MaintenanceRequest, m adminapi.Maintenance) string {
	switch {
	case in.End && m.Changed:
		return fmt.Sprintf("the maintenance of host %s has ended\n", m.Host)
	case in.End:
		return fmt.Sprintf("host %s is not in maintenance\n", m.Host)
	}
	text := fmt.Sprintf("it is safe to stop host %s\n", m.Host)
	if !m.Safe {
		text = fmt.Sprintf("it is NOT SAFE to stop host %s\n", m.Host)
	}
	for _, line := range slices.Concat(m.Risks, m.Notes) {
		text += "  " + line + "\n"
	}
	switch {
	case m.Changed:
		return text + fmt.Sprintf("it is in maintenance until %s; send its S3 clients elsewhere before you stop it\n"+
			"  when it is back: catena node maintain %s --end\n", m.Until.Format(time.RFC3339), phrase.ShellQuote(m.Host))
	case m.Safe:
		return text + "nothing was changed\n"
	}
	return text + "nothing was changed; try again when the other hosts have enough copies and voters, or confirm with --accept-outage\n"
}
