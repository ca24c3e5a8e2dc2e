package grow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/cli/secrets"
	"catena/cmd/internal/manage/adminapi"
)

// This file has the command `catena node`, and the lists of stores and nodes.

func NodeCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "node", Short: "List, maintain, drain, remove or lock out hosts",
		Long: "A node is a running daemon with its stores, usually one for each host. `catena token` lets new ones join." + cli.NodeNameHelp,
		Args: cli.NoSubcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(nodeListCommand(env), nodeMaintainCommand(env), nodeGuardCommand(env), nodeDrainCommand(env), nodeRemoveCommand(env), secrets.LockCommand(env), secrets.UnlockCommand(env))
	return c
}

func storeListCommand(env cli.Env) *cobra.Command {
	var all bool
	c := listCommand(env, &cobra.Command{
		Use: "list", Short: "List the stores with their place, size and state",
		Long: "List the stores. \"data\" is the size of a store's replicas, and \"use\" is that as a part of its capacity. The masters keep\n" +
			"the use of all stores about equal. \"capacity\" is the store's share of its disk. `catena status` shows larger\n" +
			"sizes: all files of a store, and the whole file system. --json prints an object with the field stores of GET /v1/status.",
	}, func(st adminapi.Status) (any, string) {
		stores := slices.Clone(st.Stores)
		if !all {
			stores = slices.DeleteFunc(stores, func(s adminapi.Store) bool { return s.State == "replaced" && s.OnlyCopy == 0 })
		}
		return map[string]any{"stores": stores}, storeList(st, stores)
	})
	c.Flags().BoolVar(&all, "all", false, "also list stores that were removed or replaced")
	return c
}

func nodeListCommand(env cli.Env) *cobra.Command {
	return listCommand(env, &cobra.Command{
		Use: "list", Short: "List the nodes with their roles, data and state",
		Long: "List the nodes. --json prints an object with the field nodes of GET /v1/status.",
	}, func(st adminapi.Status) (any, string) {
		return map[string]any{"nodes": append([]adminapi.Node{}, st.Nodes...)}, nodeList(st)
	})
}

// listCommand adds flags and RunE to c. The command prints a part of the status.
func listCommand(env cli.Env, c *cobra.Command, list func(adminapi.Status) (v any, text string)) *cobra.Command {
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Long, c.Args = c.Long+cli.AdminHelp, cli.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error {
			st, err := adminapi.OpStatus.Call(ctx, cl, nil)
			if err != nil {
				return err
			}
			return out.Print(list(st))
		})
	}
	return c
}

// leaderlessNote ends a list whose figures are unknown.
const leaderlessNote = "the masters have no leader, so this list is incomplete; `catena status` says what to do\n"

func storeList(st adminapi.Status, stores []adminapi.Store) string {
	rows := [][]string{{"id", "zone", "rack", "disk", "class", "capacity", "data", "use", "voter", "state"}}
	for _, s := range byLocation(st, stores) {
		figures := []string{capacityText(s.Capacity), phrase.FormatSize(s.ReplicaBytes), useText(s.ReplicaBytes, s.Capacity)}
		if st.Leader == "" || !s.Serves() && s.Replicas == 0 { // "0B" would suggest that its disk is empty
			figures = []string{"", "", ""}
		}
		rows = append(rows, slices.Concat([]string{s.ID[:8], s.Zone, s.Rack, status.Location(st, s), s.Class}, figures, []string{phrase.YesNo(status.HasVoter(st, s)), status.StateText(s)}))
	}
	text := phrase.FormatTable("", rows)
	for _, s := range stores {
		if s.Drained {
			text += diskName(st, s) + " " + status.DrainedText(st, s)
		}
	}
	return text + listFooter(st)
}

func nodeList(st adminapi.Status) string {
	if len(st.Nodes) == 0 {
		return "this server runs alone: other hosts can join once it runs with --listen. `catena store list` shows its disks\n"
	}
	rows := [][]string{{"id", "host", "address", "roles", "disks", "data", "voter", "state"}}
	notes := ""
	for _, n := range slices.SortedStableFunc(slices.Values(st.Nodes), func(a, b adminapi.Node) int { return cmp.Compare(a.Host, b.Host) }) {
		_, bytes := status.NodeLoad(st, n)
		figures := []string{fmt.Sprint(len(status.StoresOfNode(st, n))), phrase.FormatSize(bytes)}
		if st.Leader == "" {
			figures = []string{"", ""}
		}
		rows = append(rows, slices.Concat([]string{n.ID[:8], n.Host, n.Address, strings.Join(n.Roles, ",")}, figures, []string{phrase.YesNo(n.Voter), status.NodeState(n)}))
		if n.Drained {
			notes += fmt.Sprintf("%s is drained: %s\n", hostName(n), status.SwitchOffAdvice(st, n))
		}
	}
	return phrase.FormatTable("", rows) + notes + listFooter(st)
}

// listFooter returns a line if the figures of a list are unknown or about to change.
func listFooter(st adminapi.Status) string {
	switch {
	case st.Leader == "":
		return leaderlessNote
	case st.Paused:
		return status.PausedNote
	case status.MovesLeft(st) > 0:
		return phrase.CountOf(status.MovesLeft(st), "move") + " planned; see `catena plan`\n"
	}
	return ""
}

// byLocation returns the stores sorted by zone, rack, host and directory.
func byLocation(st adminapi.Status, stores []adminapi.Store) []adminapi.Store {
	return slices.SortedStableFunc(slices.Values(stores), func(a, b adminapi.Store) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Rack, b.Rack), cmp.Compare(status.Location(st, a), status.Location(st, b)))
	})
}

// capacityText formats the capacity of a store, which is 0 if it is unknown.
func capacityText(capacity int64) string {
	if capacity <= 0 {
		return "?"
	}
	return phrase.FormatSize(capacity)
}

// useText formats bytes as a percentage of a capacity.
func useText(bytes, capacity int64) string {
	if capacity <= 0 {
		return "?"
	}
	return fmt.Sprintf("%.0f%%", 100*float64(bytes)/float64(capacity))
}
