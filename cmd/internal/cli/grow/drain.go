package grow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// This file has the commands that drain and remove stores and nodes.

const (
	drainHelp = "The masters copy each replica to another store before they delete it here, and move a voter away. Reads and writes\n" +
		"continue. If the disk or host is lost, they stop waiting for it and repair its chains at once. The command refuses if the\n" +
		"other disks are too few or too small; `catena layout apply --without` then changes the layout to suit them.\n\n" +
		"The command returns at once, and the cluster does the work. --wait follows it, and says when the hardware may go."
	removeHelp = "\n\nA removal is a drain, after which the masters take the stores out of the cluster for good, and their node deletes\n" +
		"their files. Until then, `catena plan revert` or `drain --cancel` undoes it. If fewer working hosts than the factor\n" +
		"would remain, finish a drain first, or use --accept-host-risk."
)

func storeDrainCommand(env cli.Env) *cobra.Command {
	return intentCommand(env, adminapi.ActionDrain, storesSubject, &cobra.Command{
		Use: "drain STORE...", Short: "Move all data off stores, and keep them in the cluster", Args: cli.WantArgs(1, cli.AnyNumber),
		Long: drainHelp + cli.StoreNameHelp,
	})
}

func storeRemoveCommand(env cli.Env) *cobra.Command {
	return intentCommand(env, adminapi.ActionRemove, storesSubject, &cobra.Command{
		Use: "remove STORE...", Short: "Move all data off stores, then take them out of the cluster", Args: cli.WantArgs(1, cli.AnyNumber),
		Long: drainHelp + removeHelp + cli.StoreNameHelp,
	})
}

func nodeDrainCommand(env cli.Env) *cobra.Command {
	return intentCommand(env, adminapi.ActionDrain, nodeSubject, &cobra.Command{
		Use: "drain NODE", Short: "Move all data and the voter off a node, and keep it in the cluster", Args: cli.WantArgs(1, 1),
		Long: drainHelp + cli.NodeNameHelp,
	})
}

func nodeRemoveCommand(env cli.Env) *cobra.Command {
	return intentCommand(env, adminapi.ActionRemove, nodeSubject, &cobra.Command{
		Use: "remove NODE", Short: "Move all data and the voter off a node, then take it out of the cluster", Args: cli.WantArgs(1, 1),
		Long: drainHelp + removeHelp + cli.NodeNameHelp,
	})
}

// intentCommand adds flags and RunE to c. The command drains or removes the subject that resolve returns for its arguments.
func intentCommand(env cli.Env, action string, resolve func(adminapi.Status, []string) (subject, error), c *cobra.Command) *cobra.Command {
	f := addPlanFlags(c, env)
	f.addChangeFlags(c)
	var cancel, accept, acceptHostRisk bool
	cli.AddHostRiskFlag(c, &acceptHostRisk)
	if action == adminapi.ActionDrain {
		c.Flags().BoolVar(&cancel, "cancel", false, "end a drain or an unfinished removal, so that replicas return")
	} else {
		c.Flags().BoolVar(&accept, "i-accept-data-loss", false, "required if a store may have the only copies of writes that a forced start gave up")
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		return f.run(c.Context(), func(_ context.Context, _ adminapi.Client, st adminapi.Status) (planChange, error) {
			s, err := resolve(st, args)
			if cancel {
				return s.change(st, adminapi.ActionCancel), err
			}
			change := s.change(st, action)
			if acceptHostRisk {
				change.command += " --accept-host-risk"
			}
			change.request.AcceptDataLoss, change.request.AcceptHostRisk = accept, acceptHostRisk
			return change, err
		})
	}
	return c
}

// subject is what a command drains or removes: some stores, or a node.
type subject struct {
	stores []adminapi.Store
	node   *adminapi.Node
}

func storesSubject(st adminapi.Status, names []string) (s subject, err error) {
	for _, name := range names {
		store, err := cli.ResolveStore(st, name)
		if err != nil {
			return subject{}, err
		}
		if !s.has(store) {
			s.stores = append(s.stores, store)
		}
	}
	return s, nil
}

func nodeSubject(st adminapi.Status, names []string) (subject, error) {
	n, err := cli.ResolveNode(st, names[0])
	return subject{node: &n}, err
}

// has reports whether a store belongs to the subject.
func (s subject) has(store adminapi.Store) bool {
	return s.node != nil && store.Node == s.node.ID || slices.ContainsFunc(s.stores, func(o adminapi.Store) bool { return o.ID == store.ID })
}

// hasIntent reports whether a part of the subject is drained or being removed.
func (s subject) hasIntent(st adminapi.Status) bool {
	return s.node != nil && s.node.Intent != "" || slices.ContainsFunc(st.Stores, func(o adminapi.Store) bool { return s.has(o) && o.Intent != "" })
}

// change returns the change that applies an action to the subject.
func (s subject) change(st adminapi.Status, action string) planChange {
	c := planChange{request: adminapi.PlanRequest{Action: action}, goal: planFinished}
	c.isLost = (s.node == nil || !s.node.Alive) && !slices.ContainsFunc(s.stores, func(o adminapi.Store) bool { return o.Serves() })
	var names []string
	noun, args := "store", ""
	for _, store := range s.stores {
		c.request.Stores = append(c.request.Stores, store.ID)
		names, args = append(names, status.DiskArgument(st, store)), fmt.Sprintf("%s %.8s", args, store.ID)
	}
	name := "disk " + strings.Join(names, ", ")
	if s.node != nil {
		c.request.Node = s.node.ID
		noun, name, args = "node", hostName(*s.node), fmt.Sprintf(" %.8s", s.node.ID)
	}
	switch action {
	case adminapi.ActionCancel:
		c.title, c.command = "using "+name+" again", "catena "+noun+" drain --cancel"+args
		if !s.hasIntent(st) {
			c.title = "cancelling nothing: " + name + " is not being drained or removed"
		}
	case adminapi.ActionDrain:
		c.title, c.command, c.goal = "draining "+name, "catena "+noun+" drain"+args, s.goal(st, false)
	case adminapi.ActionRemove:
		c.title, c.command, c.goal = "removing "+name, "catena "+noun+" remove"+args, s.goal(st, true)
	}
	return c
}

func diskName(st adminapi.Status, s adminapi.Store) string {
	return "disk " + status.DiskArgument(st, s)
}

// hostName includes the id of the node, because a host can run several.
func hostName(n adminapi.Node) string { return fmt.Sprintf("host %s (%.8s)", n.Host, n.ID) }

// errCancelled ends the wait for a drain or removal that was cancelled or reverted.
var errCancelled = errors.New("somebody has cancelled or reverted the change; the hardware is still in use")

// goal returns a goal that is reached once the subject is drained or, if remove is set, removed. before is the
// status before the change.
func (s subject) goal(before adminapi.Status, remove bool) cli.Goal {
	return func(st adminapi.Status) (cli.Outcome, error) {
		if s.node != nil {
			return nodeOutcome(*s.node, st, remove)
		}
		return s.storesOutcome(before, st, remove)
	}
}

func (s subject) storesOutcome(before, st adminapi.Status, remove bool) (out cli.Outcome, err error) {
	var undeleted []error
	for _, old := range s.stores {
		i := slices.IndexFunc(st.Stores, func(o adminapi.Store) bool { return o.ID == old.ID })
		name := diskName(before, old) // the node forgets the directory of a removed store
		switch {
		case i < 0:
			out.Pending = name + " is unknown to the masters"
		case deletionPending(st, st.Stores[i]) != "":
			out.Pending = deletionPending(st, st.Stores[i])
		case deletionProblem(st.Stores[i]) != "":
			undeleted = append(undeleted, fmt.Errorf("%s %s", name, deletionProblem(st.Stores[i])))
		case st.Stores[i].Removed:
			out.Result += fmt.Sprintf("%s is removed: %s\n", name, status.UnplugAdvice(st, old))
			if !old.Serves() { // its node cannot tell a deleted store from one on an unmounted disk
				out.Result += "  it was not in use, so its files may still exist: delete them before you give their disk away\n"
			}
		case st.Stores[i].Intent == "":
			return out, errCancelled
		case st.Stores[i].Drained && !remove:
			out.Result += name + " " + status.DrainedText(st, old)
		case out.Pending == "":
			out.Pending = name + " " + cmp.Or(status.StoreNeededFor(st, st.Stores[i]), "is about to be removed")
		}
	}
	if out.Pending != "" {
		return out, nil
	}
	return out, errors.Join(undeleted...)
}

// deletionPending returns why to keep waiting for the deletion of a removed store, or "". A live node that has missed
// one status poll may answer the next.
func deletionPending(st adminapi.Status, s adminapi.Store) string {
	switch {
	case s.Deleting:
		return diskName(st, s) + " is removed, but its files are still being deleted"
	case s.DeleteUnconfirmed && slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.ID == s.Node && n.Alive }):
		return diskName(st, s) + " is removed, but its host has not confirmed that its files are deleted"
	}
	return ""
}

// deletionProblem returns why the files of a removed store may still exist, as the end of a sentence, or "".
func deletionProblem(s adminapi.Store) string {
	const advice = "; the cluster no longer needs them, but delete them before you give their disk away"
	switch {
	case s.DeleteError != "":
		return "is removed, but its files were not deleted: " + s.DeleteError + advice
	case s.DeleteUnconfirmed:
		return "is removed, but its files may not be deleted, because its host does not respond" + advice
	}
	return ""
}

func nodeOutcome(old adminapi.Node, st adminapi.Status, remove bool) (out cli.Outcome, err error) {
	i := slices.IndexFunc(st.Nodes, func(n adminapi.Node) bool { return n.ID == old.ID })
	switch {
	case i < 0:
		out.Result = removedNodeText(st, old)
	case st.Nodes[i].Intent == "":
		return out, errCancelled
	case st.Nodes[i].Drained && !remove:
		out.Result = fmt.Sprintf("%s is drained: %s\n  to take it out of the cluster: catena node remove %.8s\n", hostName(old), status.SwitchOffAdvice(st, old), old.ID)
	default:
		out.Pending = hostName(old) + " " + cmp.Or(status.NodeNeededFor(st, st.Nodes[i]), "is about to be removed")
	}
	return out, nil
}

func removedNodeText(st adminapi.Status, n adminapi.Node) string {
	n.Alive = false // it stops by itself
	text := fmt.Sprintf("%s is removed: %s\n", hostName(n), status.SwitchOffAdvice(st, n))
	if slices.ContainsFunc(st.Nodes, func(o adminapi.Node) bool { return o.ID != n.ID && o.Alive && o.Address == n.Address }) {
		return text // its service now runs the new node
	}
	return text + "  if it runs, it deletes its data and stops; disable its service\n"
}
