package rescue

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// giveUpCommand returns `catena restore give-up`, an older form of `catena recover --gone`.
func giveUpCommand(env cli.Env) *cobra.Command {
	var flags *cli.AdminFlags
	var in adminapi.GiveUpRequest
	var asJSON bool
	c := &cobra.Command{
		Use: "give-up NAME... --i-accept-data-loss", Hidden: true,
		Short: "Let a restore go on without hosts, nodes or stores that are lost for good; an older form of `catena recover --gone`",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usage(fmt.Errorf("give-up: want a host, a node or a store; see %s --help", c.CommandPath()))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error {
				st, err := adminapi.OpStatus.Call(ctx, cl, nil)
				if err != nil {
					return err
				}
				if in.Stores, err = resolveAwaited(st.Restore, args); err != nil {
					return err
				}
				out, err := adminapi.OpGiveUp.Call(ctx, cl, in)
				if err != nil {
					return err
				}
				if asJSON {
					return json.NewEncoder(env.Stdout).Encode(out)
				}
				fmt.Fprintf(env.Stdout, "stores given up: %d; still awaited: %d\n", len(out.Stores), len(st.Restore.Awaited)-len(out.Stores))
				return nil
			})
		},
	}
	flags = cli.AddAdminFlags(c, env)
	c.Flags().BoolVar(&in.AcceptDataLoss, "i-accept-data-loss", false, "confirm that acknowledged writes may be lost")
	c.Flags().BoolVar(&asJSON, "json", false, "print the stores that were given up as JSON")
	return c
}

// resolveAwaited returns the awaited stores that names refer to. r may be nil.
func resolveAwaited(r *adminapi.Restore, names []string) (stores []chain.StoreID, err error) {
	if r == nil {
		return nil, &adminapi.Refusal{Reason: operator.NoRestore}
	}
	for _, name := range names {
		meanings := map[string]bool{}
		for _, a := range r.Awaited {
			meaning := awaitedMeaning(a, name)
			if meaning == "" {
				continue
			}
			meanings[meaning] = true
			if id, err := chain.ParseID128(a.Store); err == nil && !slices.Contains(stores, id) {
				stores = append(stores, id)
			}
		}
		if len(meanings) == 0 {
			return nil, cli.Usage(fmt.Errorf("the restore does not wait for %q; see `catena status`", name))
		}
		if len(meanings) > 1 {
			return nil, cli.Usage(fmt.Errorf("%q matches several hosts, nodes or stores: give a complete id", name))
		}
	}
	return stores, nil
}

// awaitedMeaning returns the host, node or store id that a name refers to, or "" if there is none.
func awaitedMeaning(a adminapi.AwaitedStore, name string) string {
	switch {
	case name != "" && name == a.Host:
		return a.Host
	case cli.HasIDPrefix(a.Node, name):
		return a.Node
	case cli.HasIDPrefix(a.Store, name):
		return a.Store
	}
	return ""
}
