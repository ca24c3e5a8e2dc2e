package grow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
)

// newDirHelp is a paragraph in the help of the commands that take a new directory.
const newDirHelp = "\n\n" +
	"DIR must be empty; the server creates it if its parent exists. A relative path needs a store on the host that runs this command.\n" +
	"The node remembers DIR, and uses it at later starts even if their command line lacks it."

// addOptions has the flags of `store add` and `store replace`.
type addOptions struct {
	flags *cli.AdminFlags
	out   *cli.Output
	in    adminapi.AddStoreRequest
	// apply is set to go on with `catena layout apply`.
	wait, apply bool
}

func newAddOptions(c *cobra.Command, env cli.Env) *addOptions {
	o := &addOptions{flags: cli.AddAdminFlags(c, env), out: cli.AddOutput(c, env)}
	c.Flags().StringVar(&o.in.Class, "class", "", "the `class` of the disk, ssd or hdd; by default what the kernel says")
	c.Flags().BoolVar(&o.in.IgnoreMounts, "ignore-mounts", false, "use DIR although its disk seems not to be mounted, or to hide a store")
	c.Flags().BoolVar(&o.wait, "wait", false, waitHelp)
	return o
}

func storeAddCommand(env cli.Env) *cobra.Command {
	var node string
	c := &cobra.Command{
		Use: "add DIR", Short: "Add an empty directory to a running node",
		Long: "Create a store in DIR, without a restart. The masters then move replicas to it. If DIR is the place of a store that has\n" +
			"failed or is absent, the new store replaces that one. The command ends with what fits now, and with a better layout if there is one." + newDirHelp + cli.NodeNameHelp + cli.AdminHelp,
		Args: cli.WantArgs(1, 1),
	}
	o := newAddOptions(c, env)
	c.Flags().BoolVar(&o.apply, "apply", false, "then move to the best layout for the disks, like \"catena layout apply\"")
	c.Flags().StringVar(&node, "node", "", "the `NODE` that has DIR; by default the one whose admin listener is asked")
	c.RunE = func(c *cobra.Command, args []string) error {
		return o.run(c.Context(), args[0], func(st adminapi.Status) (host string, err error) {
			if node == "" {
				return st.Host, checkKeyDir(st, o.flags.Dir)
			}
			n, err := resolveStoreNode(st, node)
			if err == nil {
				o.in.Node, err = chain.ParseID128(n.ID)
			}
			return n.Host, err
		})
	}
	return c
}

// checkKeyDir returns an error if --dir belongs to a node other than the one that sent st. The operator probably meant that node.
func checkKeyDir(st adminapi.Status, dir string) error {
	stores := slices.DeleteFunc(slices.Clone(st.Stores), func(s adminapi.Store) bool { return !cli.HasDirectory(st, s, dir) })
	if len(stores) == 0 || slices.ContainsFunc(stores, func(s adminapi.Store) bool { return s.Node == st.Node }) {
		return nil
	}
	return cli.Usage(fmt.Errorf("--dir %s belongs to node %.8s on %s, but this command talks to node %.8s on %s; choose one with --node",
		dir, stores[0].Node, stores[0].Host, st.Node, st.Host))
}

// resolveStoreNode is like ResolveNode for a node that can have stores.
func resolveStoreNode(st adminapi.Status, name string) (adminapi.Node, error) {
	n, err := cli.ResolveNode(storeNodes(st), name)
	if other, otherErr := cli.ResolveNode(st, name); err != nil && otherErr == nil {
		return n, cli.Usage(fmt.Errorf("node %s cannot have stores: it lacks the role %s", status.NodeName(other), chain.RoleStore))
	}
	return n, err
}

// storeNodes returns the status without the nodes that cannot have stores. A host name then identifies one node, even if the host
// also runs nodes with other roles.
func storeNodes(st adminapi.Status) adminapi.Status {
	all := st.Nodes
	st.Nodes = nil
	for _, n := range all {
		if slices.Contains(n.Roles, chain.RoleStore.String()) {
			st.Nodes = append(st.Nodes, n)
		}
	}
	if len(st.Nodes) == 0 {
		st.Nodes = all
	}
	return st
}

func storeReplaceCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "replace STORE DIR", Short: "Replace a store by an empty directory on the same node",
		Long: "Create a store in DIR that takes the place of STORE, without a restart. If STORE has failed or is absent, the new one is\n" +
			"filled from the others at once. If it works, the masters first copy its replicas, so no chain has fewer copies meanwhile.\n" +
			"Then they remove it, and its node deletes its files. The command refuses a failed or absent store that may have the\n" +
			"only copy of a chain, and a DIR that is too small." + newDirHelp + cli.StoreNameHelp + cli.AdminHelp,
		Args: cli.WantArgs(2, 2),
	}
	o := newAddOptions(c, env)
	c.RunE = func(c *cobra.Command, args []string) error {
		return o.run(c.Context(), args[1], func(st adminapi.Status) (host string, err error) {
			s, err := cli.ResolveStore(st, args[0])
			if err == nil {
				o.in.Replaces, err = chain.ParseID128(s.ID)
			}
			return cmp.Or(s.Host, st.Host), err
		})
	}
	return c
}

// run adds a directory. resolve completes the request from the status, and returns the host of the directory.
func (o *addOptions) run(ctx context.Context, dir string, resolve func(adminapi.Status) (host string, err error)) error {
	var before adminapi.Status
	var added adminapi.AddStoreResponse
	err := o.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		if before, err = adminapi.OpStatus.Call(ctx, cl, nil); err != nil {
			return err
		}
		host, err := resolve(before)
		if err != nil {
			return err
		}
		if o.in.Dir, err = absoluteDir(o.flags.Env, dir, host == before.Host && config.IsLoopback(cl.Addr)); err != nil {
			return cli.Usage(err)
		}
		if err := o.in.Validate(); err != nil {
			return cli.Usage(err)
		}
		added, err = adminapi.OpAddStore.Call(ctx, cl, o.in)
		return err
	})
	if err != nil {
		return err
	}
	result, text := addResult{AddStoreResponse: added}, status.AddedText(before, added)
	var applyErr error
	switch {
	case o.apply:
		result.Applied, applyErr = o.applyLayout(ctx)
	case added.Layout == nil:
		text += "`catena layout` shows how much fits, and the best way to use the disks.\n"
	default:
		text += status.BetterText(added.Layout)
	}
	if result.Applied != nil {
		text = appliedText(before, added, *result.Applied)
	}
	if !o.wait {
		text += "`catena plan wait` shows the progress.\n"
	}
	if err := cmp.Or(o.out.Print(result, text), applyErr); err != nil || !o.wait {
		return err
	}
	_, err = o.flags.Await(ctx, o.out, additionFinished(before, added, !o.in.Replaces.IsZero()))
	return err
}

// appliedText describes a new disk and the result of --apply. A layout that the move ends must not be called "Afterwards".
func appliedText(before adminapi.Status, added adminapi.AddStoreResponse, l adminapi.Layout) string {
	var present string
	if l.IsBetter {
		added.Layout, present = nil, presentText(adminapi.Status{}, l)
	}
	return status.AddedText(before, added) + present + bestText(adminapi.Status{}, l, "", true)
}

// addResult is the JSON output. Applied is the result of --apply.
type addResult struct {
	adminapi.AddStoreResponse
	Applied *adminapi.Layout `json:"applied,omitempty"`
}

func (o *addOptions) applyLayout(ctx context.Context) (*adminapi.Layout, error) {
	var res adminapi.Layout
	err := o.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		res, err = adminapi.OpLayout.Call(ctx, cl, adminapi.LayoutRequest{Apply: true})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("the disk was added, but `catena layout apply` has failed: %w", err)
	}
	return &res, nil
}

// additionFinished returns a goal that is reached once the masters use a new store and have nothing left to move. If the
// store replaces one that works, that one must have been removed too.
func additionFinished(before adminapi.Status, added adminapi.AddStoreResponse, replaces bool) cli.Goal {
	return func(st adminapi.Status) (cli.Outcome, error) {
		if replaces && added.Replaced.IsZero() && added.Removing.IsZero() {
			return cli.Outcome{}, errors.New("the old disk stays in use, so do not unplug it")
		}
		if !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.ID == added.Store.String() && s.Serves() && s.Capacity > 0 }) {
			return cli.Outcome{Pending: "the new disk is not in use yet"}, nil
		}
		out, err := planFinished(st)
		if err != nil || out.Pending != "" || added.Removing.IsZero() {
			return out, err
		}
		old, err := storesSubject(before, []string{added.Removing.String()})
		if err != nil {
			return cli.Outcome{}, err
		}
		return old.storesOutcome(before, st, true)
	}
}

// absoluteDir returns the absolute path of a directory. isLocal is set if it is on this machine.
func absoluteDir(env cli.Env, dir string, isLocal bool) (string, error) {
	path, err := env.Path(dir)
	switch {
	case err != nil:
		return "", err
	case dir == "":
		return "", errors.New("DIR is empty")
	case !isLocal && (!filepath.IsAbs(dir) || path != dir):
		return "", fmt.Errorf("directory %s may be on another host: give its absolute path there", dir)
	}
	return filepath.Abs(path)
}
